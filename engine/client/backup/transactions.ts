/**
 * Writes entries over live data. Unlike an ingestion, these are ordinary transactions: they respect
 * locks and grants, and watches and the log of a backup see them.
 */
import { keyToBytes } from "../../base/bytes.ts";
import type { RetryOptions } from "../retries.ts";
import { Transaction } from "../transaction.ts";
import type { TxnClient } from "../txn-client.ts";
import type { Entry } from "./entries.ts";

/** Commits the entries that `select` returns. It is called again after a conflict. */
export async function commitEntries(
  client: TxnClient,
  options: RetryOptions,
  select: (transaction: Transaction) => readonly Entry[] | Promise<readonly Entry[]>,
): Promise<readonly Entry[]> {
  const { transaction, entries } = await client.transaction(async (t) => {
    const selected = await select(t);
    for (const { key, value, expiresAt } of selected) {
      if (value === undefined) await t.delete(keyToBytes(key));
      else await Transaction.putUntil(t, key, value, expiresAt);
    }
    return { transaction: t, entries: selected };
  }, options);
  // The command may exit next, which would leave the locks of secondary keys.
  await transaction.settled();
  return entries;
}
