/**
 * The only way in which a step reads tables and files
 * (docs/design/storage.md#reads-that-do-not-block). A step must not wait for the disk, so a read
 * that misses the cache is abandoned, and runs again once its block has arrived. `Turn.tables` and
 * `Turn.data` lack the methods that read, so that no code can bypass this.
 */
import { assert } from "../base/assert.ts";
import type { Cause } from "../storage/io-counts.ts";
import type { ReadResult, ReadView, TableCache } from "../storage/table/cache.ts";
import type { Turn } from "./turn.ts";
import type { FileName } from "../storage/disk.ts";

/** The kinds of reader that may wait. `store/read-completions.ts` resumes each kind. */
export type WaiterKind =
  | "read"
  | "write"
  | "apply"
  | "lock_scan"
  | "gc"
  | "sampling"
  | "ttl"
  | "region_size"
  | "split_keys"
  | "import"
  | "feed_scan"
  | "feed_values"
  | "reread"
  | "verification"
  /**
   * The scheduler's search for keys of the other kind, raw or transactional. It is not woken: it
   * goes on when its client repeats the call, or when a later step continues a raw deletion.
   */
  | "other_kind"
  /** A read that gives up if it would have to wait. */
  | "optional";

const CAUSE_OF: Readonly<Record<WaiterKind | "blocking", Cause>> = {
  read: "request",
  write: "request",
  apply: "request",
  lock_scan: "control",
  gc: "gc",
  sampling: "sampling",
  ttl: "gc",
  region_size: "sampling",
  split_keys: "sampling",
  import: "import",
  feed_scan: "request",
  feed_values: "request",
  reread: "control",
  verification: "control",
  other_kind: "request",
  optional: "request",
  blocking: "request",
};

export interface ReadManner {
  /** The reader will go on where this read ends, so its read-ahead is kept. */
  readonly continues?: boolean;
  /** Where the disk reads are counted. */
  readonly cause?: Cause;
  /** A small read does not wait for the memory that other readers hold. */
  readonly isSmall?: boolean;
}

const USUAL: ReadManner = {};

/**
 * Runs `read` against the cache. An attempt may be abandoned part-way, so `read` must leave no
 * lasting change unless the result is a `value`. The other results are:
 *
 * - `pending`: a block is being read from the disk. The waiter that `kind` and `id` name is woken
 *   when the block has arrived. A `blocking` read is never pending.
 * - `corrupt`: the step will quarantine the replicas concerned. Sampling and the TTL scan
 *   quarantine none, because they also visit data that newer tables have replaced.
 */
export function tryRead<T>(
  turn: Turn,
  kind: WaiterKind | "blocking",
  id: number,
  read: (view: ReadView) => T,
  manner: ReadManner = USUAL,
): ReadResult<T> {
  const { continues = false, cause = CAUSE_OF[kind] } = manner;
  const { isSmall = !continues && cause === "request" } = manner;
  const outputs = outputCount(turn);
  const tables = turn.tables as TableCache;
  tables.reads.cause = cause;
  tables.reads.isSmall = isSmall;
  const result = tables.attempt(kind === "blocking" ? undefined : kind, id, read, continues);
  tables.reads.cause = "request";
  assert(outputCount(turn) === outputs, "a reader emits no effect, record or event");
  if (result.type === "corrupt" && kind !== "sampling" && kind !== "ttl")
    turn.damage.push(...result.damage);
  return result;
}

const outputCount = ({ effects, records, events }: Turn): number =>
  effects.length + records.length + events.length;

/** True if another `tryRead` of this waiter would still be pending. */
export const isWaiting = ({ tables }: Turn, kind: WaiterKind, id: number): boolean =>
  (tables as TableCache).reads.isWaiting(kind, id);

/** Frees the blocks that are held for a reader that has ended. Otherwise they stay for seconds. */
export function releaseWaiter({ tables }: Turn, kind: WaiterKind, id: number): void {
  (tables as TableCache).reads.release(kind, id);
}

/** Records that a job has failed to read `file`, so that later reads of it do not block. */
export function noteFailingFile({ tables }: Turn, file: FileName): void {
  (tables as TableCache).reads.failing.add(file);
}
