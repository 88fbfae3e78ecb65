import { setTimeout as sleep } from "node:timers/promises";
import { credit, payments, queue, transact } from "./db.js";

const BANK_URL = process.env.BANK_URL ?? "http://127.0.0.1:4001";
const LEASE_MS = Number(process.env.LEASE_MS ?? 10_000);

/** A claim moves the payout into the future, so it becomes due again if its worker dies. */
async function claim(t) {
  for await (const { key, value } of queue.scan(t, { end: [Date.now() + 1], limit: 1 })) {
    const payment = { ...value, dueMs: Date.now() + LEASE_MS };
    await payments.put(t, key, payment);
    return payment;
  }
}

async function pay({ dueMs, ...payment }) {
  const { from, id } = payment;
  const reference = `${from}:${id}`;
  const response = await fetch(`${BANK_URL}/payouts`, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": reference },
    body: JSON.stringify({ reference, to: payment.to, amount: payment.amount }),
    signal: AbortSignal.timeout(5000),
  });
  await response.body?.cancel();
  if (!response.ok && response.status !== 422)
    throw new Error(`the bank answered ${response.status}`);

  await transact(async (t) => {
    if ((await payments.get(t, [from, id])).dueMs !== dueMs) return;
    await payments.put(t, [from, id], { ...payment, status: response.ok ? "paid" : "rejected" });
    if (!response.ok) await credit(t, from, payment.cost);
  });
}

export async function runWorker({ signal } = {}) {
  while (!signal?.aborted) {
    try {
      const job = await transact(claim);
      await (job ? pay(job) : sleep(250));
    } catch (error) {
      console.error(error);
      await sleep(1000);
    }
  }
}
