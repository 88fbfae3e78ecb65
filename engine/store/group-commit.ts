/**
 * Which requests a driver may hold back, so that more of them share a step. The writes of one step
 * share a log entry, one sync on each replica and one message to each follower, and these cost as
 * much as a hundred small writes. To the store, a held request is one that arrived later.
 */
import { STORE_METHODS } from "../protocol/store-methods.ts";
import type { StoreState } from "./state.ts";

/** The longest that a write is held. */
export const MAX_HOLD_MS = 10;
/** With fewer writes in replication, the next ones do not wait for them. */
const BUSY_WRITES = 16;

export const isGroupedWrite = (method: string): boolean =>
  STORE_METHODS.get(method)?.isGrouped === true;

/**
 * True while `held` writes should wait: for the sync in progress, which they would wait for anyway,
 * or for a larger group that is being replicated.
 */
export const holdsWrites = ({ disk, replicas }: StoreState, held: number): boolean =>
  disk.unsynced.length > 0 || replicas.pendingWrites >= Math.max(BUSY_WRITES, held + 1);
