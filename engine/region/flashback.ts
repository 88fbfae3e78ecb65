/**
 * A region in a flashback (`mvcc/command/flashback.ts`) is closed to all other requests. A log
 * entry closes it, at the same index on all replicas, and another one opens it.
 *
 * Closing raises the region's version. That invalidates the writes and reads that were checked
 * earlier but come after the entry. Opening raises it too: otherwise a delayed request could close
 * the region again, with no client left to open it.
 */
import type { Timestamp } from "../base/timestamp.ts";
import { Region, RegionEpoch } from "../protocol/gen/metapb.ts";
import type { TikvCall } from "../protocol/services.ts";
import type { FlashbackEntry } from "./command.ts";
import { epochOf } from "./descriptor.ts";
import { flashbackInProgress, type RegionError } from "./errors.ts";
import type { Outcome } from "./propose.ts";
import { type Replica, regionId, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

export function applyFlashback(
  turn: Turn,
  replica: Replica,
  { version, startTs }: FlashbackEntry,
): { readonly replica: Replica; readonly outcome: Outcome } {
  const { region } = replica;
  const epoch = epochOf(region);
  if (version !== epoch.version) {
    return { replica, outcome: { type: "void", currentRegions: [region] } };
  }
  const isClosed = startTs !== 0n;
  const changed = withReplica(replica, {
    region: Region.make({
      ...region,
      regionEpoch: RegionEpoch.make({ ...epoch, version: version + 1 }),
      isInFlashback: isClosed,
      flashbackStartTs: startTs,
    }),
  });
  turn.replicas.put(changed);
  turn.inheritSafeTs(changed, [replica]);
  turn.events.push({ type: "epoch_changed", region: regionId(changed), cause: "flashback" });
  return { replica: changed, outcome: { type: "write" } };
}

/** Whether the region is closed for the flashback that began at `startTs`. */
export const isClosedFor = ({ region }: Replica, startTs: Timestamp | bigint): boolean =>
  region.isInFlashback && region.flashbackStartTs === startTs;

/**
 * The error for `call` if the region is closed to it. Reads below the flashback's timestamp are
 * unaffected.
 */
export function closedFor({ region }: Replica, call: TikvCall): RegionError | undefined {
  if (!region.isInFlashback) return undefined;
  switch (call.method) {
    case "KvPrepareFlashbackToVersion":
    case "KvFlashbackToVersion":
      return undefined;
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
      if (call.request.version < region.flashbackStartTs) return undefined;
      return flashbackInProgress(region);
    case "Coprocessor":
      return call.request.startTs < region.flashbackStartTs
        ? undefined
        : flashbackInProgress(region);
    default:
      return flashbackInProgress(region);
  }
}
