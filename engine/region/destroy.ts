/** The end of a replica on this store: its data goes, a tombstone stays. */
import { assert } from "../base/assert.ts";
import { COLUMN_FAMILIES } from "../storage/types.ts";
import type { Key } from "../base/bytes.ts";
import { isInitialized } from "./descriptor.ts";
import { isDetached } from "./detached.ts";
import { type RegionError, regionNotFound, undetermined } from "./errors.ts";
import { stageRecord } from "./records.ts";
import { cancelGeneration } from "./snapshot/generation.ts";
import { encodeTombstone } from "./meta.ts";
import { isMergeSource } from "./merge-state.ts";
import { pendingSplit } from "./pending-split.ts";
import { refuseReads } from "./reads.ts";
import { fail } from "./propose.ts";
import { withoutIncoming } from "./snapshot/receive.ts";
import { type Replica, regionId } from "./replica.ts";
import type { Turn } from "./turn.ts";
import type { RegionId } from "../base/ids.ts";
import { dropSwaps } from "./deferred-swaps.ts";

/**
 * Whether the replica may be destroyed, or replaced by a snapshot. The regions of a split in its
 * log depend on its data and log until that split is applied and flushed.
 */
export function canLeave(turn: Turn, replica: Replica): boolean {
  // Only unsafe recovery knows whether its data is still needed.
  if (isDetached(replica)) return false;
  return ensureSplitFlushed(turn, replica) && pendingSplit(turn, replica) === undefined;
}

/** True if the last applied split or merge is flushed. Otherwise requests that flush. */
export function ensureSplitFlushed(turn: Turn, replica: Replica): boolean {
  if (replica.splitAt === 0) return true;
  turn.wantsFreeze = true;
  return false;
}

/**
 * Destroys `replica`, which was removed from its region at `epoch` or before. The data of a source
 * stays: it belongs to the region `mergedInto`.
 */
export function destroy(
  turn: Turn,
  replica: Replica,
  epoch: { readonly confVer: number; readonly version: number },
  mergedInto?: RegionId,
): void {
  if (!isDetached(replica) && !isMergeSource(replica)) {
    assert(replica.splitAt === 0, "a destroyed replica has flushed its splits");
    assert(pendingSplit(turn, replica) === undefined, "a destroyed replica has no pending split");
  }
  const region = regionId(replica);
  const tombstone = {
    region,
    peer: replica.peer.id,
    confVer: epoch.confVer,
    version: epoch.version,
    ...(mergedInto === undefined ? {} : { mergedInto }),
  };
  stageRecord(turn, { type: "destroy", region, meta: encodeTombstone(tombstone, turn.wire) });
  if (isInitialized(replica.region) && mergedInto === undefined) {
    clearRange(turn, replica.region.startKey, replica.region.endKey);
  }
  withoutIncoming(turn, cancelGeneration(turn, replica).replica);
  abandon(turn, replica, "the replica was removed", regionNotFound(region));
  turn.replicas.remove(replica, tombstone);
  turn.events.push({ type: "removed", region });
  turn.effects.push({
    type: "log",
    level: "info",
    message: "replica destroyed",
    fields: { region, peer: replica.peer.id, confVer: epoch.confVer, version: epoch.version },
  });
}

/** Answers everyone who waits for this replica: writes may have happened, reads get `error`. */
export function abandon(
  turn: Turn,
  { pending, reads }: Replica,
  reason: string,
  error: RegionError,
): void {
  for (const { callers } of pending) {
    for (const caller of callers) fail(turn, caller, undetermined(reason));
  }
  for (const waiting of reads) refuseReads(turn, waiting, error);
}

/** Drops all data in [start, end). */
export function clearRange(turn: Pick<Turn, "data" | "deferredSwaps">, start: Key, end: Key): void {
  dropSwaps(turn, { start, end });
  for (const cf of COLUMN_FAMILIES) turn.data.perform({ type: "delete_range", cf, start, end });
}
