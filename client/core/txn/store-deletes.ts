/**
 * Lets the stores delete a range, in chunks. Each chunk is one transaction: a counting scan finds
 * its first and last key and their number, and one prewrite deletes them all. No key crosses the
 * network, but the stores write ordinary delete records, which watches and backups see.
 *
 * A store refuses a chunk in which it meets a lock or a newer write, and one below feature level 12
 * counts nothing. The caller's ordinary transactions then take over for a while.
 */
import { type Key, keyAfter, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { afterEffects, ClientError } from "../errors.ts";
import { INTERNALS } from "../reads/internals.ts";
import type { ReadOptions, ScanOptions } from "../reads/snapshot.ts";
import { type Pages, pagesOf } from "../routing/paging.ts";
import type { TransactionInternals } from "./internals.ts";
import { type Body, mayPass, type RetryOptions } from "./retries.ts";
import type { Transaction } from "./transaction.ts";

export type Transact = <T>(body: Body<T>, options: RetryOptions) => Promise<T>;

/** A range whose start advances while it is deleted. */
export interface Remaining {
  start: Key;
  end: Key;
}

export interface RangeDeletion {
  readonly transact: Transact;
  readonly options: RetryOptions;
  /**
   * Deletes `range` in ordinary transactions, and yields the number of keys after each. It must
   * advance `range.start`, and accept that others advance it in between.
   */
  readonly inBatches: (range: Remaining) => AsyncGenerator<number, void, undefined>;
  /** Runs in the transaction of a chunk. False leaves the chunk to `inBatches`. */
  readonly accepts?: (t: Transaction, chunk: KeyRange, first: Pair) => Promise<boolean>;
}

/** Applying a chunk blocks its store for a few milliseconds. */
const CHUNK_KEYS = 2048;
/** Counts the values too, because a watch receives them as `previous`. */
export const CHUNK_BYTES: number = 1 << 20;
/** A counting scan returns two pairs, so only from three keys on does it show that it counts. */
const FEWEST_KEYS = 3;
/** After each further refusal, twice as many ordinary batches follow, up to this number. */
const MAX_BATCHES = 64;
/** A scan passes fewer deleted keys than this in well under a millisecond. */
const MANY_KEYS = 1024;

/** Deletes the keys up to the one that is the last now, and returns their number. */
export async function deleteByStores(whole: KeyRange, how: RangeDeletion): Promise<number> {
  const { transact, options } = how;
  // Stopping at today's last key ends the call although others keep appending.
  const { last, isWorthIt } = await transact((t) => lastKeyOf(t, whole, options), options);
  if (last === undefined) return 0;
  const range = { start: whole.start, end: keyAfter(last) };
  const batches = how.inBatches(range);
  const needsBatches =
    !isWorthIt ||
    options.pessimistic === true ||
    options.onePC === false ||
    options.isolation !== "snapshot";
  let deleted = 0;
  try {
    for (let left = needsBatches ? Infinity : 0, next = 1; range.start < range.end;) {
      if (left > 0) {
        const batch = await batches.next();
        if (batch.done === true) break;
        [deleted, left] = [deleted + batch.value, left - 1];
        continue;
      }
      const count = await deleteChunk(range, how);
      if (count === undefined) [left, next] = [next, Math.min(2 * next, MAX_BATCHES)];
      else [deleted, next] = [deleted + count, 1];
    }
  } catch (error) {
    throw deleted > 0 ? afterEffects(error) : error;
  }
  await passDeleted(transact, [{ start: whole.start, end: range.end }], deleted, options);
  return deleted;
}

/**
 * Scans from the start of each range to its first key. The stores then know where no value is left
 * (`mvcc/read/empty-ranges.ts`), so the application's next scan does not pay for the deleted keys.
 */
export async function passDeleted(
  transact: Transact,
  ranges: readonly KeyRange[],
  deleted: number,
  options: RetryOptions,
): Promise<void> {
  if (deleted < MANY_KEYS) return;
  const pass = async (t: Transaction): Promise<void> => {
    for (const range of ranges)
      await scanPages(t, { ...scanOf(range, options), limit: 1, keysOnly: true })?.count();
  };
  // The deletion is complete, whatever becomes of this.
  await transact(pass, { ...options, attempts: 1 }).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
  });
}

/** Returns the number of deleted keys, or undefined if it has left the chunk alone. */
async function deleteChunk(range: Remaining, how: RangeDeletion): Promise<number | undefined> {
  const { transact, options, accepts } = how;
  const body = async (t: Transaction): Promise<{ keys: number; next: Key } | undefined> => {
    const pages = scanPages(t, { ...scanOf(range, options), pageSize: FEWEST_KEYS });
    const page = await pages?.nextCounted({ countLimit: CHUNK_KEYS, pageBytes: CHUNK_BYTES });
    if (page === undefined) return undefined;
    const { pairs, omitted = 0, next = range.end } = page;
    const [first] = pairs;
    if (first === undefined) return { keys: 0, next };
    const chunk = { start: first.key, end: keyAfter(pairs.at(-1)!.key) };
    if (omitted === 0 || (await accepts?.(t, chunk, first)) === false) return undefined;
    await t.delete(keyToBytes(first.key));
    const keys = pairs.length + omitted;
    partsOf(t).deletion = { ...chunk, keys };
    return { keys, next };
  };
  try {
    const done = await transact(body, { ...options, attempts: 1 });
    if (done !== undefined) range.start = done.next;
    return done?.keys;
  } catch (error) {
    // A refusal may concern only the range, such as a grant that covers each key but not the gaps.
    if (mayPass(error) || (error instanceof ClientError && error.reason === "refused"))
      return undefined;
    throw error;
  }
}

/** Also says whether the range is worth an attempt at a chunk. */
async function lastKeyOf(
  t: Transaction,
  range: KeyRange,
  options: ReadOptions,
): Promise<{ last: Key | undefined; isWorthIt: boolean }> {
  const keys: Key[] = [];
  const scan = { ...scanOf(range, options), reverse: true, limit: FEWEST_KEYS, keysOnly: true };
  for await (const { key } of t.scan(scan)) keys.push(keyFromBytes(key));
  const isWorthIt = keys.length === FEWEST_KEYS && scanPages(t, scan) !== undefined;
  return { last: keys[0], isWorthIt };
}

export const scanOf = ({ start, end }: KeyRange, { timeoutMs }: ReadOptions): ScanOptions => ({
  start: keyToBytes(start),
  end: keyToBytes(end),
  timeoutMs,
});

/** Undefined if `scan` has been replaced, as by `rutile/sim`, whose reports list each key. */
const scanPages = (t: Transaction, options: ScanOptions): Pages | undefined =>
  Object.hasOwn(t, "scan") ? undefined : pagesOf(t.scan(options));

const partsOf = (t: object): TransactionInternals =>
  (t as { [INTERNALS](): TransactionInternals })[INTERNALS]();
