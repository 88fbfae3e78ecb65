/**
 * Deletes a range of transactional keys in transactions of bounded size. Snapshots, watches,
 * backups and grants therefore treat it as they treat any other deletes. The transactions here list
 * their keys, for the parts that the stores do not delete by themselves (`store-deletes.ts`).
 */
import { keyAfter, keyFromBytes } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../../engine/base/range.ts";
import { isAbsent } from "../arguments.ts";
import { commitInHalves } from "./bulk-writes.ts";
import { type BytesLike, bytesOf } from "../bytes.ts";
import { refuseIgnored } from "../delete-options.ts";
import { afterEffects, ClientError } from "../errors.ts";
import { DELETE_RANGE_RULES, type OptionChecker } from "../options.ts";
import { type Body, mayPass, type RetryOptions } from "./retries.ts";
import type { ScanOptions } from "../reads/snapshot.ts";
import { rangeOf } from "../routing/paging.ts";
import { CHUNK_BYTES, deleteByStores, type Remaining } from "./store-deletes.ts";
import { scanOf, type Transact } from "./store-deletes.ts";
import type { Transaction } from "./transaction.ts";

/**
 * A range, given as `prefix` or as `start` and `end`, and the options of each transaction. No bound
 * may be undefined. `isolation` is `snapshot` by default, because a batch depends on no other key.
 */
export interface DeleteRangeOptions extends RetryOptions {
  /** Only keys that begin with it; `start` and `end` narrow the range further. */
  readonly prefix?: BytesLike;
  /** Inclusive. */
  readonly start?: BytesLike;
  /** Exclusive; `""` for no upper bound. */
  readonly end?: BytesLike;
}

const BATCH_KEYS = 256;
/** The holder of a lock may be a prewrite that waits for this batch, which no detector sees. */
const BATCH_LOCK_WAIT_MS = 1000;

interface Batch {
  readonly keys: readonly Uint8Array[];
  /** Undefined if the range has no further key. */
  readonly after: Uint8Array | undefined;
}

/** `transact` runs one transaction. Returns the number of deleted keys. */
export async function deleteRange(
  checker: OptionChecker,
  given: DeleteRangeOptions,
  transact: Transact,
): Promise<number> {
  const range = checkedRange(checker, given);
  if (isEmptyRange(range)) return 0;
  const options = { ...given, isolation: given.isolation ?? "snapshot" };
  let hasCommitted = false;
  const inTurn: Transact = async (body, retry) => {
    try {
      const result = await transact(body, retry);
      hasCommitted = true;
      return result;
    } catch (error) {
      throw hasCommitted ? afterEffects(error) : error;
    }
  };
  return await deleteByStores(range, {
    transact,
    options,
    inBatches: (rest) => deleteBatches(rest, options, inTurn),
  });
}

async function* deleteBatches(
  range: Remaining,
  options: RetryOptions,
  transact: Transact,
): AsyncGenerator<number, void, undefined> {
  for (let limit = BATCH_KEYS; range.start < range.end;) {
    const scan = { ...scanOf(range, options), limit };
    const { keys, after, count } = await deleteBatch(scan, options, transact);
    range.start = after === undefined ? range.end : keyAfter(keyFromBytes(after));
    // After large values, the next scan fetches few more than fit into a batch.
    limit = Math.min(BATCH_KEYS, 2 * keys.length);
    yield count;
  }
}

/** One transaction lists and deletes the keys. After a conflict, smaller ones delete that list. */
async function deleteBatch(
  scan: ScanOptions,
  options: RetryOptions,
  transact: Transact,
): Promise<Batch & { count: number }> {
  let listed: Batch | undefined;
  const listAndDelete: Body<Batch> = async (t) => {
    const batch = (listed = await listBatch(t, scan));
    for (const key of batch.keys) {
      if (options.pessimistic === true) await lockInBatch(t, key, options);
      await t.delete(key, { timeoutMs: options.timeoutMs });
    }
    return batch;
  };
  try {
    const batch = await transact(listAndDelete, { ...options, attempts: 1 });
    return { ...batch, count: batch.keys.length };
  } catch (error) {
    if (!mayPass(error)) throw error;
  }
  listed ??= await transact((t) => listBatch(t, scan), options);
  const count = await commitInHalves(listed.keys, options, (keys, retry) =>
    transact((t) => deleteExisting(t, keys, options), retry),
  );
  return { ...listed, count };
}

async function listBatch(t: Transaction, scan: ScanOptions): Promise<Batch> {
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for await (const { key, value } of t.scan(scan)) {
    keys.push(key);
    bytes += key.length + value.length;
    if (keys.length === scan.limit || bytes >= CHUNK_BYTES) return { keys, after: key };
  }
  return { keys, after: undefined };
}

/** A pessimistic transaction reads under its locks only, so a write of others is no conflict. */
async function deleteExisting(
  t: Transaction,
  keys: readonly Uint8Array[],
  options: RetryOptions,
): Promise<number> {
  const existing: Uint8Array[] = [];
  if (options.pessimistic === true) {
    for (const key of keys) {
      const value = await (keys.length > 1
        ? lockInBatch(t, key, options)
        : t.getForUpdate(key, options));
      if (value !== undefined) existing.push(key);
    }
  } else for (const { key } of await t.batchGet(keys, options)) existing.push(key);
  for (const key of existing) await t.delete(key, { timeoutMs: options.timeoutMs });
  return existing.length;
}

async function lockInBatch(
  t: Transaction,
  key: Uint8Array,
  options: RetryOptions,
): Promise<Uint8Array | undefined> {
  const timeoutMs = Math.min(options.timeoutMs ?? Infinity, BATCH_LOCK_WAIT_MS);
  try {
    return await t.getForUpdate(key, { timeoutMs });
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== "timeout") throw error;
    throw new ClientError("conflict", error.message, key);
  }
}

/** A missing or empty variable must not delete the whole database. */
function checkedRange(checker: OptionChecker, options: DeleteRangeOptions): KeyRange {
  refuseIgnored("deleteRange", options, DELETE_RANGE_RULES);
  checker.check(options, DELETE_RANGE_RULES);
  const { prefix, start, end } = options;
  const range = {
    prefix: bytesOf(prefix ?? ""),
    start: bytesOf(start ?? ""),
    end: bytesOf(end ?? ""),
  };
  if (range.prefix.length === 0 && (isAbsent(start) || isAbsent(end))) {
    const text = 'deleteRange needs a prefix, or start and end; { start: "", end: "" } is all keys';
    throw new ClientError("misuse", text);
  }
  return rangeOf(range);
}
