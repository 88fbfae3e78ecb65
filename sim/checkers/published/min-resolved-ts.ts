/**
 * What a store reports, and PD shows as `min-resolved-ts`, holds for all keys. A lock that it has
 * wrongly passed shows when its transaction commits at or below it.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import { resolved } from "../../../engine/placement/index.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import { isDetached } from "../../../engine/region/detached.ts";
import { safeTsIn } from "../published-resolved-ts.ts";
import { type PlacementStep, type StoreStep, verify } from "../published-step.ts";
import { publishedOf } from "../published-state.ts";

/** The report is at or below each replica's safe ts. Only a new member may lack one. */
export function checkMinResolvedTs(step: StoreStep, reported: bigint): void {
  for (const [id, replica] of idMap.entries(step.after.replicas.byId)) {
    const safe = safeTsIn(step.after, replica);
    // The report may have been made at any point of the step.
    const old = idMap.get(step.before.replicas.byId, id);
    if (reported <= safe || old?.region !== replica.region) continue;
    // Unsafe recovery applies splits without changing the descriptor.
    if (isDetached(replica) && reported <= safeTsIn(step.before, old)) continue;
    const isNew = old.region.peers.length === 0 || old.peer.role === PeerRole.Learner;
    if (isNew && safeTsIn(step.before, old) === 0n) continue;
    const problem = `has safe ts ${safe} and reports ${reported} to PD`;
    return verify(step, "resolved ts", problem, replica.region.id);
  }
  const { before, after } = step;
  if (before.replicas.byStart !== after.replicas.byStart || after.replicas.byId.size === 0) return;
  const isTooLow = [before, after].every((state) =>
    idMap.values(state.replicas.byId).every((replica) => safeTsIn(state, replica) > reported),
  );
  if (isTooLow) verify(step, "resolved ts", `reports ${reported}, which is below every safe ts`);
}

/** Records the greatest minimum that PD has shown, for `safe-timestamps.ts`. */
export function recordMinResolvedTs({ world, before, after }: PlacementStep): void {
  const published = publishedOf(world);
  const [old, current] = [before.leadership, after.leadership];
  if (old?.resolved === current?.resolved && old?.registry === current?.registry) return;
  const least = resolved(after)?.least ?? 0n;
  if (least > published.minResolvedTs) published.minResolvedTs = least;
}
