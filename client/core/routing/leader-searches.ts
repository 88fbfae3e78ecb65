/**
 * Lets the calls of a burst share the search for a region's leader. A few failed calls simply pause
 * and try again. Further ones wait while one of them probes the region with a read of no keys. Its
 * own request would be a bad probe, because it may wait for a lock that a waiting call releases.
 */
import type { Backoff, BackoffClass } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Route } from "./regions.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";

/** So many calls of a client retry on their own, which saves them the probe's round trip. */
const MAX_SEPARATE_RETRIES = 8;

/**
 * Resolves when the leader of the route's region has replied, or the region's range has changed.
 */
type Probe = (backoff: Backoff, route: Route) => Promise<void>;

export class LeaderSearches {
  readonly #probe: Probe;
  /** The running searches, by region id. */
  readonly #searches = new SharedLookups<number, void>();
  /** How many of the calls that were sent by a route were redirected to a silent store. */
  readonly #redirects = new WeakMap<Route, number>();
  #waitingCalls = 0;

  constructor(probe: Probe) {
    this.#probe = probe;
  }

  /** Whether so many calls have failed that further ones share their searches. */
  get isBurst(): boolean {
    return this.#waitingCalls >= MAX_SEPARATE_RETRIES;
  }

  isRunning({ region }: Route): boolean {
    return this.#searches.isRunning(region.id);
  }

  /** Counts a feed, which times its own pauses, among the waiting calls. */
  countWaiting(change: 1 | -1): void {
    this.#waitingCalls += change;
  }

  /** Waits until a call that did not reach the region's leader should be sent again. */
  async pause(backoff: Backoff, route: Route, kind: BackoffClass, because: string): Promise<void> {
    const { isBurst } = this;
    backoff.noteFailure(because);
    this.#waitingCalls += 1;
    try {
      if (isBurst) await this.join(backoff, route, (own) => own.wait(kind, because));
      else await backoff.wait(kind, because);
    } finally {
      this.#waitingCalls -= 1;
    }
  }

  /**
   * Followers name a dead leader until the election. A few calls follow such a hint at once, and
   * further ones wait for the search.
   */
  async onDoubtfulHint(backoff: Backoff, route: Route): Promise<void> {
    const count = (this.#redirects.get(route) ?? 0) + 1;
    this.#redirects.set(route, count);
    if (count <= MAX_SEPARATE_RETRIES) return;
    this.#waitingCalls += 1;
    await this.join(backoff, route).finally(() => (this.#waitingCalls -= 1));
  }

  /** Waits for the region's search. If this caller has to run it, it calls `pause` first. */
  join(backoff: Backoff, route: Route, pause?: (own: Backoff) => Promise<void>): Promise<void> {
    return this.#searches.run(backoff, route.region.id, async (own) => {
      await pause?.(own);
      try {
        await this.#probe(own, route);
      } catch (error) {
        // A refusal of the probe says nothing about the calls, which get their own answers.
        if (!(error instanceof ClientError) || error.reason !== "refused") throw error;
      }
    });
  }
}
