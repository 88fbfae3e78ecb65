/**
 * Writes entries over live data. Unlike an ingestion, these are ordinary transactions: they respect
 * locks and grants, and watches and the log of a backup see them.
 */
import { keyToBytes } from "../../engine/base/bytes.ts";
import { commitInBatches } from "../../client/core/txn/bulk-writes.ts";
import type { RetryOptions } from "../../client/core/txn/retries.ts";
import { Transaction } from "../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { Entry } from "./entries.ts";

/**
 * Commits the entries, or those of them that `select` returns, and returns their number. After a
 * conflict, `select` is called again for smaller batches. It decides on each key by that key's
 * value alone, so snapshot isolation is enough.
 */
export const commitEntries = <T extends Entry>(
  client: TxnClient,
  options: RetryOptions,
  entries: readonly T[],
  select?: (transaction: Transaction, batch: readonly T[]) => Promise<readonly Entry[]>,
): Promise<number> =>
  commitInBatches(entries, options, async (batch, retry) => {
    const { transaction, count } = await client.transaction(
      async (t) => {
        const selected = select === undefined ? batch : await select(t, batch);
        for (const { key, value, expiresAt } of selected) {
          if (value === undefined) await t.delete(keyToBytes(key));
          else await Transaction.putUntil(t, key, value, expiresAt);
        }
        return { transaction: t, count: selected.length };
      },
      { ...retry, isolation: "snapshot" },
    );
    // The command may exit next, which would leave the locks of secondary keys.
    await transaction.settled();
    return count;
  });
