/** A correct test suite for `bench/chaos.ts`. Without faults it takes about 1.5 s. */
import { strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { connectTxn } from "../client/index.ts";

const TESTS = 5;
const DEPOSITS = 6;
/** The time that a test spends outside the database. */
const OTHER_WORK_MS = 150;

const { client, close } = connectTxn(process.env["RUTILE_PD"] ?? "");

async function retried<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch {
      await sleep(100);
    }
  }
}

/** The receipt makes it safe to repeat a deposit whose outcome is unknown. */
const deposit = (account: string, receipt: string): Promise<void> =>
  client.transaction(async (txn) => {
    if ((await txn.get(receipt)) !== undefined) return;
    await txn.put(receipt, "1");
    await txn.put(account, Uint8Array.of(((await txn.get(account))?.[0] ?? 0) + 1));
  });

for (let test = 0; test < TESTS; test++) {
  const account = `app/account/${test}`;
  for (let i = 0; i < DEPOSITS; i++)
    await retried(() => deposit(account, `app/receipt/${test}/${i}`));
  strictEqual((await retried(() => client.get(account)))?.[0], DEPOSITS);
  await sleep(OTHER_WORK_MS);
}
close();
