/** Routes the role and epoch changes of a step (`region/events.ts`) to subsystems. */
import { RegionId } from "../base/ids.ts";
import type { StoreTurn } from "./turn.ts";
import { drive } from "../region/drive.ts";
import { isLeader } from "../raft/query.ts";
import { dismissWaiters } from "./scheduler/lock-manager.ts";
import { retry } from "./scheduler/writes.ts";
import { syncMaxTs, forgetSync } from "./timestamps/max-ts.ts";
import { resolveChangedRegions } from "./resolved-ts/rounds.ts";
import { reportChangedRegions } from "./heartbeats/send.ts";

const NO_REGIONS: readonly RegionId[] = [];

/** Starts the replicas that have been created in this step, and returns their regions. */
export function startCreatedReplicas(turn: StoreTurn): readonly RegionId[] {
  if (turn.events.length === 0) return NO_REGIONS;
  const created = turn.events.filter((event) => event.type === "created");
  for (const { region, campaign } of created) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined) drive(turn, replica, { type: campaign ? "campaign" : "tick" });
  }
  return created.map(({ region }) => region);
}

export function failWaitersOfFormerLeaders(turn: StoreTurn, changed: Iterable<RegionId>): void {
  for (const region of changed) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isLeader(replica.raft)) continue;
    dismissWaiters(turn, region, (woken) => retry(turn, woken));
  }
}

/** A new leader must sync `max_ts` from PD, and a changed region sends a heartbeat at once. */
export function reportChangesToPd(turn: StoreTurn, changed: ReadonlySet<RegionId>): void {
  if (turn.pd.registration.type !== "joined") return;
  for (const region of changed) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined) syncMaxTs(turn, replica);
    else forgetSync(turn, region);
  }
  resolveChangedRegions(turn);
  reportChangedRegions(turn, changed);
}
