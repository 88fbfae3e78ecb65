/**
 * The only way in which a step reads tables and files (docs/design/032-disk-reads.md). The turn
 * offers no other: `Turn.tables` and `Turn.data` lack the methods that read.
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
  /** Goes on when its client repeats the call. */
  | "other_kind"
  /** Gives up if it has to wait. */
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

/**
 * Runs `read`, which must change nothing that outlives a result other than `value`.
 *
 * - `pending`: a block is being read. The waiter `kind` and `id` is woken when it has arrived. A
 *   `blocking` read is never pending.
 * - `corrupt`: the step will quarantine the replicas concerned. Sampling and the TTL scan
 *   quarantine none, because they also visit data that newer tables have replaced.
 *
 * A reader that `continues` where this read ends keeps its read-ahead. One that `isSmall` does not
 * wait for the memory that others hold.
 */
export function tryRead<T>(
  turn: Turn,
  kind: WaiterKind | "blocking",
  id: number,
  read: (view: ReadView) => T,
  continues: boolean = false,
  cause: Cause = CAUSE_OF[kind],
  isSmall: boolean = !continues && cause === "request",
): ReadResult<T> {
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

/** The reader has ended. Without this call its bytes are held for a few seconds. */
export function releaseWaiter({ tables }: Turn, kind: WaiterKind, id: number): void {
  (tables as TableCache).reads.release(kind, id);
}

/** For a failure that a job has met. Later reads of the file will not block. */
export function noteFailingFile({ tables }: Turn, file: FileName): void {
  (tables as TableCache).reads.failing.add(file);
}
