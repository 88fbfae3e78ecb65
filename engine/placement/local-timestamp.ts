/** One timestamp between two steps, for a client in the member's process. */
import type { Now } from "../base/time.ts";
import { leaseReadIndex } from "../raft/query.ts";
import { withOracle } from "./leadership.ts";
import { advanceTo, follow, grant, type Granted, isBehind, leadMs } from "./oracle.ts";
import type { PlacementState } from "./state.ts";
import { draftOf } from "./turn.ts";

/** Undefined if it takes a step: to confirm the leader, store a window or follow the clock. */
export function grantLocally(
  state: PlacementState,
  now: Now,
): { readonly state: PlacementState; readonly granted: Granted } | undefined {
  const { leadership, raft } = state;
  if (leadership?.ready !== true || leaseReadIndex(raft, now.monotonicMs) === undefined)
    return undefined;
  const oracle = follow(leadership.oracle, now);
  const result = grant(oracle, 1);
  if (result === undefined || oracle.physical >= oracle.limit - 1 || isBehind(oracle, now))
    return undefined;
  const next = draftOf(state);
  next.leadership = withOracle(leadership, result.oracle);
  return { state: next, granted: result.granted };
}

/**
 * Follows a step of the wall clock at once, such as that of a test's fake timers. The oracle cannot
 * go back, so this is only for data that ends with its process.
 */
export function withOracleAtClock(state: PlacementState, now: Now): PlacementState {
  const { leadership } = state;
  if (leadership?.ready !== true) return state;
  const { oracle } = leadership;
  const lead = leadMs(oracle, now);
  if (lead >= 0) return state;
  const next = draftOf(state);
  next.leadership = withOracle(leadership, advanceTo(oracle, oracle.physical - lead));
  return next;
}
