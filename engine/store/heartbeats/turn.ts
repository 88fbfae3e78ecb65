/** The fields of a step that are visible to heartbeats. */
import type { Uses } from "../context.ts";
import type { ReplicasTurn } from "../replicas/turn.ts";
import type { LoadTurn } from "../load/turn.ts";
import type { FlowTurn } from "../flow/turn.ts";

/** Heartbeats add no state of their own to the turn. */
export type HeartbeatsTurn = Uses<ReplicasTurn & LoadTurn & FlowTurn>;
