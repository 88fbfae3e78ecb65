/** Transfers between accounts, each with a receipt, so that a lost or partial one shows. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { ClientError } from "../../../client/core/errors.ts";
import { connectTxn } from "../../../client/index.ts";
import { eventually } from "../runtime/eventually.ts";

const ACCOUNTS = 7;
const PATIENCE = { timeoutMs: 60_000 };

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();
const accountsOf = (id: number): readonly (readonly [string, number])[] => [
  [`account/${id % ACCOUNTS}`, -id],
  [`account/${(id + 3) % ACCOUNTS}`, id],
];

/** Runs the load during `body`. Its argument waits for more transfers and audits a snapshot. */
export async function withBank(
  endpoints: readonly string[],
  body: (audit: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { client, close } = connectTxn(endpoints);
  const acknowledged: number[] = [];
  const stop = new AbortController();
  let next = 0;
  const work = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      const id = ++next;
      try {
        await client.transaction(
          async (txn) => {
            for (const [key, change] of accountsOf(id)) {
              await txn.put(
                key,
                String(
                  Number(text(await (id % 4 === 0 ? txn.getForUpdate(key) : txn.get(key)))) +
                    change,
                ),
              );
            }
            await txn.put(`receipt/${id}`, String(id));
          },
          { pessimistic: id % 2 === 0, asyncCommit: id % 3 === 0, lockTtlMs: 1000 },
        );
        acknowledged.push(id);
      } catch (error) {
        if (!(error instanceof ClientError) || error.reason === "misuse") throw error;
      }
      await sleep(50);
    }
  };
  const audit = async (): Promise<void> => {
    const wanted = acknowledged.length + 5;
    await eventually("transfers are acknowledged", () => acknowledged.length >= wanted);
    const expected = [...acknowledged];
    const rows = new Map<string, number>();
    const snapshot = await client.snapshot(undefined, PATIENCE);
    for await (const { key, value } of snapshot.scan(PATIENCE))
      rows.set(text(key), Number(text(value)));
    assert.equal(
      expected.filter((id) => !rows.has(`receipt/${id}`)),
      [],
      "acknowledged transfers are lost",
    );
    const changes = [...rows].flatMap(([key, id]) =>
      key.startsWith("receipt") ? accountsOf(id) : [],
    );
    for (let i = 0; i < ACCOUNTS; i++) {
      const own = changes.filter(([key]) => key === `account/${i}`);
      assert.is(
        rows.get(`account/${i}`) ?? 0,
        own.reduce((sum, [, change]) => sum + change, 0),
      );
    }
  };
  const workers = Promise.all([work(), work()]);
  try {
    await Promise.race([body(audit), workers]);
  } finally {
    stop.abort();
    close();
    await workers;
  }
}
