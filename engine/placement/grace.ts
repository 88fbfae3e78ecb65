/** A member that runs late waits longer for the others (`raft/delays.ts`). */
import { graceMs, withLateTick } from "../raft/delays.ts";
import { updatePromises } from "../raft/promise.ts";
import { leader } from "../raft/query.ts";
import { withStall } from "../raft/quiescence.ts";
import { memberOf } from "./catalog/peers.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

export function graceOf({ delays, raft }: PlacementState, nowMs: number): number {
  const peer = leader(raft);
  const awaited = peer === undefined ? undefined : memberOf(peer);
  return graceMs(delays, nowMs, raft.config.electionMs, awaited);
}

/** The time for which the member did not run does not count towards its timeouts. */
export function tickRaft({ draft, now: { monotonicMs: now }, raftInputs }: Turn): void {
  const { heartbeatMs, electionMs } = draft.raft.config;
  // Ticks come at least once in a heartbeat interval.
  const stallMs = now - (draft.tickedAt ?? now) - heartbeatMs;
  draft.tickedAt = now;
  draft.delays = withLateTick(draft.delays, now, stallMs, electionMs);
  if (stallMs >= heartbeatMs) draft.raft = withStall(draft.raft, now, stallMs);
  draft.promises = updatePromises(draft.promises, electionMs, now);
  raftInputs.push({ type: "tick", graceMs: graceOf(draft, now) });
}
