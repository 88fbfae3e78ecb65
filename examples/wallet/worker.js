import { setTimeout as sleep } from "node:timers/promises";
import { credit, payments, queue, transact } from "./db.js";

const BANK_URL = process.env.BANK_URL ?? "http://127.0.0.1:4001";
const LEASE_MS = Number(process.env.LEASE_MS ?? 10_000);

async function claim(t) {
  for await (const { key } of queue.scan(t, { end: [Date.now() + 1], limit: 1 })) {
    const [, from, id] = key;
    const lease = [Date.now() + LEASE_MS, from, id];
    await queue.delete(t, key);
    await queue.put(t, lease, true);
    return { lease, from, payment: await payments.get(t, [from, id]) };
  }
}

async function pay({ lease, from, payment }) {
  const reference = `${from}:${payment.id}`;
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
    if (!(await queue.get(t, lease))) return;
    await queue.delete(t, lease);
    await payments.put(t, [from, payment.id], {
      ...payment,
      status: response.ok ? "paid" : "rejected",
    });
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
