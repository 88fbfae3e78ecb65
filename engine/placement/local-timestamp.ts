/** One timestamp between two steps, for a client in the member's process. */
import type { Now } from "../base/time.ts";
import { leaseReadIndex, leaseTime } from "../raft/query.ts";
import { oracleAt } from "./clock.ts";
import { withOracle } from "./leadership.ts";
import { grant, type Granted } from "./oracle/oracle.ts";
import type { PlacementState } from "./state.ts";
import { draftOf } from "./turn.ts";

/** Undefined if it takes a step: to confirm the leader or to store a window. */
export function grantLocally(
  state: PlacementState,
  now: Now,
): { readonly state: PlacementState; readonly granted: Granted } | undefined {
  const { leadership, raft } = state;
  if (leadership?.ready !== true || leaseReadIndex(raft, leaseTime(now, raft.config)) === undefined)
    return undefined;
  const result = grant(oracleAt(state, leadership.oracle, now), 1);
  if (result === undefined) return undefined;
  const next = draftOf(state);
  next.leadership = withOracle(leadership, result.oracle);
  return { state: next, granted: result.granted };
}
