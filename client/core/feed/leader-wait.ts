/**
 * Lets a feed take part in its client's leader searches. A feed that has lost subscriptions counts
 * as one waiting call. In a burst it waits for the search of the first such region, and subscribes
 * nothing meanwhile, because it cannot advance without that region. It goes on reading its streams.
 */
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { Route } from "../routing/regions.ts";
import { Ending } from "../calls/signals.ts";

/** The longest pause of a feed between two attempts to reach a leader. */
export const MAX_RETRY_MS = 500;

export class LeaderWait {
  readonly #cluster: Cluster;
  readonly #onSearched: () => void;
  #isWaiting = false;
  /** Cancels this feed's part in the running search. */
  #search: Ending | undefined;

  constructor(cluster: Cluster, onSearched: () => void) {
    this.#cluster = cluster;
    this.#onSearched = onSearched;
  }

  get isSearching(): boolean {
    return this.#search !== undefined;
  }

  /** Notes that `route` did not reach a leader. Further calls do nothing until `end`. */
  begin(route: Route): void {
    if (this.#isWaiting) return;
    const { searches } = this.#cluster;
    if (searches.isBurst || searches.isRunning(route)) void this.#join(route);
    this.#isWaiting = true;
    searches.countWaiting(1);
  }

  /** Call this when the feed subscribes again, and when it closes. */
  end(): void {
    if (this.#isWaiting) this.#cluster.searches.countWaiting(-1);
    this.#isWaiting = false;
    this.#search?.abort();
  }

  async #join(route: Route): Promise<void> {
    const { ports, searches } = this.#cluster;
    this.#search = new Ending();
    const backoff = new Backoff(ports, TIMEOUT_MS, this.#search);
    backoff.maxStorePauseMs = MAX_RETRY_MS;
    try {
      await searches.join(backoff, route);
    } catch (error) {
      // The feed subscribes anyway, and gets an answer of its own.
      if (!(error instanceof ClientError)) throw error;
    } finally {
      this.#search = undefined;
      this.#onSearched();
    }
  }
}
