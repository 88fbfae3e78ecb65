/** The keys that one run of a transaction's body has used, and what they say about its conflict. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { SerializableReads } from "../commit/serializable.ts";
import type { Buffer } from "../writes/buffer.ts";

export interface Footprint {
  readonly writes: Buffer;
  readonly reads: SerializableReads | undefined;
  /** The keys that were locked before the run. The commit adds them to `writes`. */
  readonly locked: readonly Key[];
}

/** A run that has failed with a conflict or a deadlock at `key`. */
export interface FailedRun extends Footprint {
  readonly key: Key;
}

/** The key to lock for the next run. All readers of a range agree on its first key. */
export const contendedKey = ({ key, writes, reads }: FailedRun): Key =>
  writes.get(key) === undefined ? (reads?.startOfRange(key) ?? key) : key;

/**
 * Whether the body has gone on to other keys, as at the head of a queue. A wide transaction also
 * conflicts on a new key each time, but among the same keys, so further runs would not help it.
 * That does not hold for one with up to `lockableKeys` writes, which will have locked them all.
 */
export function hasMovedOn(before: FailedRun, run: FailedRun, lockableKeys: number): boolean {
  if (!hasWritten(run, run.key) && before.reads?.has(run.key) === true) return false;
  if (Math.max(widthOf(before), widthOf(run)) <= lockableKeys) return true;
  // A consumer that takes more items than its rivals meets most of them again.
  const wasConsumed = before.writes.get(before.key)?.type === "delete";
  return !hasWritten(run, before.key) && (wasConsumed || !hasWritten(before, run.key));
}

function hasWritten({ writes, locked }: Footprint, key: Key): boolean {
  const type = writes.get(key)?.type;
  return type !== undefined && (type !== "lock" || !locked.includes(key));
}

const widthOf = (run: Footprint): number =>
  run.writes.size -
  run.locked.filter((key) => run.writes.get(key) !== undefined && !hasWritten(run, key)).length;
