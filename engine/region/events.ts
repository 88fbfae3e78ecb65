/**
 * What replicas tell the subsystems of their store. A step collects its events in the order in
 * which they happen. A consumer reads them in its own phase of the step; none outlives the step.
 */
import type { LogIndex, RegionId } from "../base/ids.ts";
import type { KvOperation } from "../storage/types.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { FeedGap } from "../protocol/gen/metapb.ts";

export type RegionEvent =
  /**
   * A transactional entry was applied. Its operations on `lock` take and release locks, and those
   * on `write` commit or roll back. `hasRequests` is true if this store proposed it for clients.
   */
  | {
      readonly type: "written";
      readonly region: RegionId;
      readonly index: LogIndex;
      readonly operations: readonly KvOperation[];
      readonly hasRequests: boolean;
    }
  /** Data has changed without a commit (`feed-gaps.ts`). */
  | { readonly type: "gap"; readonly region: RegionId; readonly gap: FeedGap }
  /** The region had no later leader than this store's replica when `ts` was drawn. */
  | { readonly type: "confirmed"; readonly region: RegionId; readonly ts: Timestamp }
  | { readonly type: "role_changed"; readonly region: RegionId }
  | { readonly type: "epoch_changed"; readonly region: RegionId; readonly cause: EpochChange }
  /** A split or an unsafe recovery has made a replica. The store starts it. */
  | { readonly type: "created"; readonly region: RegionId; readonly campaign: boolean }
  | { readonly type: "removed"; readonly region: RegionId };

export type EpochChange = "split" | "merge" | "members" | "flashback" | "snapshot";

/** The regions whose role or descriptor `events` have changed; undefined if there are none. */
export function changedRegions(events: readonly RegionEvent[]): ReadonlySet<RegionId> | undefined {
  let changed: Set<RegionId> | undefined;
  for (const { type, region } of events)
    if (type !== "written" && type !== "gap" && type !== "confirmed")
      (changed ??= new Set()).add(region);
  return changed;
}
