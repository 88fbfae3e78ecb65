/**
 * The faults at calls that both `rutile/sim` and `rutile chaos` have, and the requests that they
 * can strike. Each tool adds weights, durations and faults of its own, and has its own way to act.
 * The command line loads this file, so it imports only types.
 */
import type { Request } from "./requests.ts";

export const LOST_REQUEST = { action: "cut", moment: "request" } as const;
export const LOST_ANSWER = { action: "cut", moment: "answer" } as const;
/** The write fails for its client, and arrives afterwards. */
export const LATE_WRITE = { action: "late", moment: "request" } as const;
/** A raw batch fails after a part of it has taken effect. */
export const PARTIAL_BATCH = { action: "split", moment: "request" } as const;
export const HELD_REQUEST = { action: "hold", moment: "request" } as const;
export const HELD_ANSWER = { action: "hold", moment: "answer" } as const;

export const isRead = ({ kind }: Request): boolean => kind === "read" || kind === "scan";

/** A lock returns the key's value too. */
export const isReadOrLock = (request: Request): boolean =>
  isRead(request) || request.kind === "lock";

/** A transaction that has only locked keys writes nothing. */
export const isWrite = ({ kind, keys }: Request): boolean =>
  kind === "write" || ((kind === "prewrite" || kind === "commit") && keys.length > 0);

export const isRawBatch = ({ kind, keys }: Request): boolean =>
  kind === "write" && keys.some((key) => key !== keys[0]);
