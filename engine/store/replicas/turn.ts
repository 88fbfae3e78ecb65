/** The fields of a step that are visible to the creation, merging and removal of replicas. */
import type { Uses } from "../context.ts";
import type { LocksTurn } from "../locks/turn.ts";
import type { TimestampsTurn } from "../timestamps/turn.ts";

/** It has no state of its own. */
export type ReplicasTurn = Uses<LocksTurn & TimestampsTurn>;
