/** Limits a call by the time for which its client has really waited for servers. */
import { type Caller, type Host, ROUND_TRIPS_MS, type TimedRequest } from "./caller.ts";

/** After this time a rollback gives up, and leaves its locks to other clients. */
const ROLLBACK_MS = 40_000;

/** The time since then that requests explain. It is infinite if the host does not see them. */
export const explainedMs = (host: Host, sinceMs: number, method?: TimedRequest): number =>
  ROUND_TRIPS_MS + (host.waitedMs?.(sinceMs, method) ?? Infinity);

/** How long a rollback that began then may have taken. */
export const rollbackMs = (host: Host, sinceMs: number): number =>
  Math.min(ROUND_TRIPS_MS + ROLLBACK_MS, explainedMs(host, sinceMs, "KVPessimisticRollback"));

/** Call as a rollback ends. */
export const expectTimelyRollback = (caller: Caller, what: string, sinceMs: number): void =>
  caller.expectWithin(`the rollback of ${what}`, sinceMs, rollbackMs(caller.host, sinceMs));
