/**
 * Deletes a range of transactional keys in ordinary transactions of bounded size. Snapshots,
 * watches, backups and grants therefore treat it as they treat any other deletes.
 */
import { isAbsent, misuse } from "./arguments.ts";
import { type BytesLike, bytesOf, type KeyValue } from "./bytes.ts";
import { ClientError } from "./errors.ts";
import { DELETE_RANGE_RULES, type OptionChecker } from "./options.ts";
import type { Body, RetryOptions } from "./retries.ts";
import type { ScanOptions } from "./snapshot.ts";

/** A range, given as `prefix` or as `start` and `end`, and the options of each transaction. */
export interface DeleteRangeOptions extends RetryOptions {
  /** Only keys that begin with it; `start` and `end` narrow the range further. */
  readonly prefix?: BytesLike;
  /** Inclusive. */
  readonly start?: BytesLike;
  /** Exclusive; `""` for no upper bound. */
  readonly end?: BytesLike;
}

const BATCH_KEYS = 256;
/** Counts the values too, because a watch receives them as `previous`. */
const BATCH_BYTES = 1 << 20;

interface Batch {
  readonly count: number;
  /** Undefined if the range has no further key. */
  readonly after: Uint8Array | undefined;
}

/** `transact` runs one transaction. Returns the number of deleted keys. */
export async function deleteRange(
  checker: OptionChecker,
  options: DeleteRangeOptions,
  transact: <T>(body: Body<T>) => Promise<T>,
): Promise<number> {
  const range = rangeOf(checker, options);
  // Stopping at today's last key ends the call although others keep appending.
  const last = await transact(async (t): Promise<KeyValue | undefined> => {
    for await (const pair of t.scan({ ...range, reverse: true, limit: 1, keysOnly: true }))
      return pair;
    return undefined;
  });
  if (last === undefined) return 0;
  const bounded = { ...range, end: Uint8Array.from([...last.key, 0]) };
  let deleted = 0;
  for (let after: Uint8Array | undefined, limit = BATCH_KEYS; ;) {
    const batch: Batch = await transact(deleteBatch({ ...bounded, after, limit }, limit));
    deleted += batch.count;
    if (batch.after === undefined) return deleted;
    // After large values, the next scan fetches few more than fit into a batch.
    [after, limit] = [batch.after, Math.min(BATCH_KEYS, 2 * batch.count)];
  }
}

const deleteBatch =
  (scan: ScanOptions, limit: number): Body<Batch> =>
  async (t) => {
    let [count, bytes] = [0, 0];
    for await (const { key, value } of t.scan(scan)) {
      await t.delete(key);
      count += 1;
      bytes += key.length + value.length;
      if (count === limit || bytes >= BATCH_BYTES) return { count, after: key };
    }
    return { count, after: undefined };
  };

/** A missing or empty variable must not delete the whole database. */
function rangeOf(checker: OptionChecker, options: DeleteRangeOptions): ScanOptions {
  checker.check(options, DELETE_RANGE_RULES);
  const { prefix, start, end, limit, timeoutMs } = options as ScanOptions;
  if (!isAbsent(limit)) misuse("limit", "left out: deleteRange deletes the whole range", limit);
  const range = {
    prefix: bytesOf(prefix ?? ""),
    start: bytesOf(start ?? ""),
    end: bytesOf(end ?? ""),
  };
  if (range.prefix.length === 0 && (isAbsent(start) || isAbsent(end))) {
    const text = 'deleteRange needs a prefix, or start and end; { start: "", end: "" } is all keys';
    throw new ClientError("misuse", text);
  }
  return timeoutMs === undefined ? range : { ...range, timeoutMs };
}
