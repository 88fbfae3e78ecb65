/** The part of a step that is visible to hibernation. */
import type { Delays } from "../../raft/delays.ts";
import type { Uses } from "../context.ts";
import type { HeartbeatsTurn } from "../heartbeats/turn.ts";
import type { ResolverTurn } from "../resolved-ts/turn.ts";
import type { HibernationState } from "./state.ts";

export interface HibernationTurn extends Uses<HeartbeatsTurn & ResolverTurn> {
  hibernation: HibernationState;
  delays: Delays;
}
