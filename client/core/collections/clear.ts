/**
 * Deletes the records of a range.
 *
 * An index must be exact at every timestamp, also for a client that counts its entries without
 * reading their records. So a record and its entries are deleted by one transaction, and only a
 * collection without indexes can leave its ranges to the stores.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { deleteByStores, passDeleted, type Transact } from "../txn/store-deletes.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { BATCH_KEYS, COUNT_KEYS, inBatches, isClient, readBatch, stepOptions } from "./batches.ts";
import type { Layout } from "./layout.ts";
import { ownRecords } from "./nesting.ts";
import { newestSnapshot } from "./relied-definitions.ts";
import { internalsOf } from "./targets.ts";
import { writerOf } from "./writer.ts";

/**
 * The records and entries of one transaction. A store checks and applies them in one step, so more
 * would delay other callers.
 */
const TRANSACTION_KEYS = 1536;

/** Returns the number of deleted records. A client uses several transactions. */
export async function clearRecords(
  to: Transaction | TxnClient,
  layout: Layout,
  range: KeyRange,
  given: RetryOptions = {},
): Promise<number> {
  internalsOf(to);
  const step = stepOptions(given);
  const indexes = [...layout.indexes.values()];
  // A record that is created during a batch need not fail it.
  const options = isClient(to) ? { ...given, isolation: given.isolation ?? "snapshot" } : given;
  const own = (t: Transaction, pairs: readonly Pair[]): Promise<readonly Pair[]> =>
    ownRecords(newestSnapshot(writerOf(t).parts), layout, pairs, step);
  const remove = async (t: Transaction, pairs: readonly Pair[]): Promise<number> => {
    const records = await own(t, pairs);
    await writerOf(t).deleteAll(layout, records, step);
    return records.length;
  };
  // A pessimistic batch stays small, because others wait for its locks.
  const fitting = options.pessimistic === true ? 0 : TRANSACTION_KEYS / (1 + indexes.length);
  const maxLimit = Math.max(BATCH_KEYS, Math.floor(fitting));
  const clear = async (): Promise<number> => {
    let deleted = 0;
    for await (const count of inBatches(to, { ...range, maxLimit }, options, remove, indexes))
      deleted += count;
    return deleted;
  };
  // In a transaction, the scan and its deletions are one call in the order of the writes.
  if (!isClient(to)) return await writerOf(to).alone(layout, undefined, clear);
  const transact: Transact = (body, retry) => to.transaction(body, retry);
  if (indexes.length > 0) {
    const deleted = await clear();
    const emptied = [range, ...indexes.map(({ entries }) => entries)];
    await passDeleted(transact, emptied, deleted, options);
    return deleted;
  }
  if (range.start >= range.end) return await clear();
  return await deleteByStores(range, {
    transact,
    options,
    inBatches: (rest) => inBatches(to, rest, options, remove),
    async accepts(t, chunk, first) {
      // The deletion of one record makes the commit depend on the definition.
      const writer = writerOf(t);
      const scan = { ...step, keysOnly: true, pageSize: COUNT_KEYS };
      const { pairs } = await readBatch(t, chunk, scan);
      if ((await own(t, pairs)).length < pairs.length) return false;
      await writer.deleteAll(layout, [first], step);
      assert(writer.definitions.maintainedIn(layout)?.length === 0, "the writer lacks no index");
      return true;
    },
  });
}
