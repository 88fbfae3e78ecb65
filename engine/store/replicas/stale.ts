/**
 * Removes replicas of regions that were merged away. That PD does not know a region proves nothing:
 * it may not have been reported yet. But a region keeps its last key through every split, and gets
 * another one only by a merge for which each member is durably reserved. So if other regions with
 * later versions hold the last keys of a replica and of its source, the replica is not a member.
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { ScanRegionsResponse } from "../../protocol/gen/pdpb.ts";
import { epochOf, idOf, overlaps } from "../../region/descriptor.ts";
import { canLeave, destroy } from "../../region/destroy.ts";
import { proposeMergeStep } from "../../region/merge-propose.ts";
import { isReservedFor } from "../../region/merge-state.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import type { RaftEnvelope } from "../../region/types.ts";
import { askRegions } from "../pd/membership.ts";
import { decideByPd } from "./pending-splits.ts";
import type { ReplicasTurn } from "./turn.ts";
import type { StaleCheck } from "../pd/state.ts";

/** Begins the check of an initialized replica. */
export function checkStaleReplica(turn: ReplicasTurn, replica: Replica): void {
  if (turn.pd.registration.type !== "joined") return;
  const { region, merge, applied } = replica;
  const remaining = merge?.phase === "reserved" ? [region, merge.other] : [region];
  const check: StaleCheck = { type: "check_stale", region: regionId(replica), applied, remaining };
  askRegions(turn, check, region.startKey, region.endKey);
}

export function onStaleCheck(
  turn: ReplicasTurn,
  check: StaleCheck,
  found: ScanRegionsResponse,
): void {
  const replica = turn.replicas.get(check.region);
  const [old, ...remaining] = check.remaining;
  const last = found.regionMetas.at(-1);
  if (replica?.applied !== check.applied || old === undefined) return;
  if (last === undefined || !overlaps(last, old)) return;
  if (endsBefore(last.endKey, old.endKey)) return askRegions(turn, check, last.endKey, old.endKey);
  if (last.id === check.region || epochOf(last).version <= epochOf(old).version) return;
  const [next] = remaining;
  if (next === undefined) removeStale(turn, replica);
  else askRegions(turn, { ...check, remaining }, next.startKey, next.endKey);
}

/**
 * Removes the sources of merges whose last key a candidate of a later region holds. PD cannot give
 * that proof if such sources keep the region from electing the leader that would report it.
 */
export function removeStaleSources(turn: ReplicasTurn, candidate: RaftEnvelope): void {
  for (const replica of turn.replicas.overlapping(candidate.startKey, candidate.endKey)) {
    const { merge, region } = replica;
    if (merge === undefined || merge.phase === "reserved") continue;
    if (candidate.version > epochOf(region).version && !endsBefore(candidate.endKey, region.endKey))
      removeStale(turn, replica);
  }
}

const endsBefore = (end: Key, other: Key): boolean =>
  end !== EMPTY_KEY && (other === EMPTY_KEY || end < other);

function removeStale(turn: ReplicasTurn, replica: Replica): void {
  const { merge, region } = replica;
  const target = merge === undefined ? undefined : turn.replicas.get(idOf(merge.other));
  if (target !== undefined && isReservedFor(target, region)) {
    // Either the target's log has the commit, which needs this data and voids the release, or the
    // source has rolled back.
    proposeMergeStep(turn, target, "release", region);
  } else if (canLeave(turn, replica)) {
    destroy(turn, replica, epochOf(region));
  } else {
    decideByPd(turn, replica);
  }
}
