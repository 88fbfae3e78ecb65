/** The fields of a step that are visible to the creation, merging and removal of replicas. */
import type { Uses } from "../context.ts";
import type { LocksTurn } from "../locks/turn.ts";
import type { TimestampsTurn } from "../timestamps/turn.ts";

/** The handling of replicas adds no state of its own to the turn. */
export type ReplicasTurn = Uses<LocksTurn & TimestampsTurn>;
