/**
 * Finds out whether callers with hidden deadlines still wait. A few requests at the head of a long
 * queue get `StaleCommand`, on which client-go repeats a request at once unless its caller has
 * gone.
 */
import type { Entry } from "./entry.ts";
import { hasBegun, LARGE_WORK, startTsOf } from "./request-cost.ts";

const PROBES_PER_ROUND = 8;
/** The first round begins at this waiting time, and each further one when it has grown so much. */
const FIRST_WAIT_MS = 250;
const WAIT_GROWTH = 1.2;
/** A caller has at least this long to repeat its request. Turns count too, because of stalls. */
const REPEAT_MS = 400;
const REPEAT_TURNS = 6;

export class CallerProbes {
  #minWaitMs = FIRST_WAIT_MS;
  #lastQueuedAtMs = -Infinity;
  #sent = 0;
  /** The start timestamps of the probes that have not been repeated. Raw requests have none. */
  #missing: (bigint | undefined)[] = [];
  /** When the latest probe was sent, and how long its request had waited. */
  #sentAtMs = 0;
  #waitedMs = 0;
  #turnsSinceSent = 0;

  /** Whether this request, which would start now, becomes a probe instead. */
  selects(entry: Entry, nowMs: number): boolean {
    if (!entry.hidesDeadline || entry.isRetry || this.#sent >= PROBES_PER_ROUND) return false;
    if (hasBegun(entry.cost.kind) || entry.cost.work >= LARGE_WORK) return false;
    const waitedMs = nowMs - entry.queuedAtMs;
    // A queue that gets no new requests ends by itself.
    if (waitedMs < this.#minWaitMs || nowMs - this.#lastQueuedAtMs >= FIRST_WAIT_MS) return false;
    this.#sent += 1;
    this.#missing.push(startTsOf(entry.request));
    this.#sentAtMs = nowMs;
    this.#turnsSinceSent = 0;
    this.#waitedMs = waitedMs;
    return true;
  }

  /** Call this when a request begins to wait. Returns true if it counts as a repeated probe. */
  noteQueued(entry: Entry): boolean {
    if (!entry.hidesDeadline) return false;
    if (!entry.isRetry) this.#lastQueuedAtMs = entry.queuedAtMs;
    const at = entry.isRetry ? this.#missing.indexOf(startTsOf(entry.request)) : -1;
    if (at >= 0) this.#missing.splice(at, 1);
    return at >= 0;
  }

  /** Call this in each turn. If half the callers of a round have gone, returns their wait. */
  conclude(nowMs: number): number | undefined {
    if (this.#sent === 0) return undefined;
    const isDue =
      ++this.#turnsSinceSent >= REPEAT_TURNS &&
      nowMs - this.#sentAtMs >= Math.max(REPEAT_MS, this.#waitedMs / 4);
    if (!isDue && this.#sent - this.#missing.length < PROBES_PER_ROUND) return undefined;
    const haveGone = 2 * this.#missing.length >= PROBES_PER_ROUND;
    this.#sent = 0;
    this.#missing = [];
    if (haveGone) return this.#waitedMs;
    this.#minWaitMs = WAIT_GROWTH * this.#waitedMs;
    return undefined;
  }

  /** No request waits. */
  reset(): void {
    this.#minWaitMs = FIRST_WAIT_MS;
    this.#sent = 0;
    this.#missing.length = 0;
  }
}
