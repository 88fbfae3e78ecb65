/**
 * A prewrite with a range deletes exactly the keys that its snapshot has there, and only if nothing
 * else has written or locked a key of the range since.
 */
import { escaped, inRange } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { keyOfVersion, rangeOf } from "../../../engine/mvcc/keys.ts";
import type { PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Running } from "../../../engine/store/scheduler/state.ts";
import { archiveOf, NEVER, valueAt } from "../version-archive.ts";
import type { Problem, StoreStep } from "../published-step.ts";

/** Call when the store proposes the entry. It holds no latches but that of the primary. */
export function rangePrewriteProblem(
  { world, after }: StoreStep,
  { ticket, operations }: Running,
  { range: asked, startVersion: startTs }: PrewriteRequest,
): Problem {
  const range = rangeOf(asked!);
  const isInside = (operation: Running["operations"][number]): boolean =>
    operation.type !== "delete_range" && inRange(operation.key, range.start, range.end);
  if (!operations.every(isInside)) return "writes a key outside the range of a prewrite";
  const other = idMap
    .values(after.scheduler.running)
    .find((write) => write.ticket !== ticket && write.operations.some(isInside));
  if (other !== undefined)
    return `deletes a range while a ${other.call.method} of one of its keys is in the log`;
  const deleted = new Set(operations.map((one) => "key" in one && keyOfVersion(one.key)));
  const archive = archiveOf(world);
  // An import or a physical deletion may have changed the snapshot at any time.
  const window = { ts: startTs, from: 0n, until: NEVER };
  for (const { key, encoded, versions } of archive.within(range)) {
    if (archive.isUnknown(key)) continue;
    const name = `"${escaped(key)}" in the range of transaction ${startTs}`;
    const isDeleted = deleted.has(encoded);
    const newest = versions.at(-1)!;
    if (newest.commitTs > startTs && newest.removedAt === NEVER && newest.startTs !== startTs)
      return `misses the commit at ${newest.commitTs} of ${name}`;
    if (encoded === range.start) continue;
    if (!archive.allows(key, window, (one) => (valueAt(one, startTs) !== undefined) === isDeleted))
      return isDeleted ? `deletes ${name}, which has no value` : `does not delete ${name}`;
  }
  for (const encoded of archive.heldLocks.keys())
    if (inRange(encoded, range.start, range.end))
      return `misses a lock in the range of transaction ${startTs}`;
  return undefined;
}
