/** A light bank load that checks the total, and that every acknowledged transfer is stored. */
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../engine/base/assert.ts";
import { ClientError, type Transaction, type TxnClient } from "../../runtime/client/index.ts";

const BALANCE = 1000;
const THINK_MS = 100;

const read = async (t: Transaction, key: string): Promise<number> =>
  Number(new TextDecoder().decode(await t.get(key)));

export const openAccounts = (client: TxnClient, accounts: readonly string[]): Promise<unknown> =>
  client.transaction(async (t) => {
    for (const account of accounts) await t.put(account, String(BALANCE));
  });

export interface Outcomes {
  /** The key in which the worker counts its transfers. */
  readonly counter: string;
  committed: number;
  failed: number;
}

export async function transfer(
  client: TxnClient,
  accounts: readonly string[],
  counter: string,
  stop: AbortSignal,
): Promise<Outcomes> {
  const outcomes = { counter, committed: 0, failed: 0 };
  const anyAccount = (): string => accounts[Math.floor(Math.random() * accounts.length)]!;
  while (!stop.aborted) {
    try {
      await client.transaction(async (t) => {
        for (const [key, amount] of [
          [anyAccount(), -1],
          [anyAccount(), 1],
          [counter, 1],
        ] as const) {
          await t.put(key, String((await read(t, key)) + amount));
        }
      });
      outcomes.committed += 1;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      outcomes.failed += 1;
    }
    await sleep(THINK_MS);
  }
  return outcomes;
}

export async function audit(
  client: TxnClient,
  accounts: readonly string[],
  workers: readonly Outcomes[],
): Promise<void> {
  await client.transaction(async (t) => {
    const balances = await Promise.all(accounts.map((account) => read(t, account)));
    assert(
      balances.reduce((sum, one) => sum + one) === accounts.length * BALANCE,
      "the total is unchanged",
    );
    for (const { counter, committed, failed } of workers) {
      const stored = await read(t, counter);
      assert(
        stored >= committed && stored <= committed + failed,
        "every acknowledged transfer is stored",
      );
    }
  });
  const total = (field: "committed" | "failed"): number =>
    workers.reduce((sum, worker) => sum + worker[field], 0);
  console.log(
    `bank: ${total("committed")} transfers stored, ${total("failed")} failed, total unchanged`,
  );
}
