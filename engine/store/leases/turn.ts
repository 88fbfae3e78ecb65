/** The fields of a step that are visible to leases. */
import type { Delays } from "../../raft/delays.ts";
import type { Uses } from "../context.ts";
import type { HeartbeatsTurn } from "../heartbeats/turn.ts";
import type { ResolverTurn } from "../resolved-ts/turn.ts";
import type { LeasesState } from "./state.ts";

export interface LeasesTurn extends Uses<HeartbeatsTurn & ResolverTurn> {
  leases: LeasesState;
  delays: Delays;
}
