/**
 * After a copy was put back over a database's files, its member may open the earlier state and its
 * store the later one. The member has then lost its last window of timestamps, which ends about one
 * window ahead of the clock. Until the clock has passed it, reads would miss the last commits.
 */
import { DEFAULT_CONFIG } from "../../engine/placement/index.ts";
import { LATER_STATE_USED } from "../../engine/storage/marker.ts";

const WAIT_MS = 2 * DEFAULT_CONFIG.windowMs;

/** Returns what a start must wait for, if this log message of the store shows that case. */
export const awaitLostWindow = (message: string): Promise<undefined> | undefined =>
  message === LATER_STATE_USED
    ? new Promise((resolve) => setTimeout(() => resolve(undefined), WAIT_MS))
    : undefined;
