/**
 * Bounds a client's compare-and-swaps. Each takes an HTTP/2 stream, and is undetermined if it times
 * out behind the others. Those of a region without a quorum get no reply, so they must not keep the
 * permits that the store's other regions need.
 */
import type { Backoff } from "../calls/backoff.ts";
import { Limiter, waitedBehind } from "../calls/limiter.ts";
import type { Clock } from "../ports.ts";
import type { Route } from "./regions.ts";
import { Ending } from "../calls/signals.ts";

const MAX_SWAPS = 512;
/** A call returns its store's permit after this time. It keeps its region's until it ends. */
const STORE_PERMIT_MS = 1000;
/** So many calls at a store cannot hold up the others, and need no timer. */
const UNTIMED_SWAPS = 64;

/**
 * A call that has no reply after this time exchanges both its permits for one of the store's
 * further ones. So a burst opens its streams gradually, but a long round trip does not limit the
 * rate. A store accepts 10,240 streams, of which some stay for the permits of each region.
 */
const EXCHANGE_MS = 20;
const MAX_FURTHER_SWAPS = 8192;

const REGION_FULL = waitedBehind(MAX_SWAPS, "or more compare-and-swaps in the region");
const STORE_FULL = waitedBehind(MAX_SWAPS, "or more compare-and-swaps at the store");

export class SwapPermits {
  readonly #clock: Clock;
  readonly #regions = new Limiter(MAX_SWAPS);
  readonly #stores = new Limiter(MAX_SWAPS);
  readonly #further = new Limiter(MAX_FURTHER_SWAPS);
  readonly #queued = new Limiter(1);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return [this.#regions, this.#stores, this.#further, this.#queued].every((one) => one.isIdle);
  }

  /** Calls `send` in its turn. Returns undefined instead if it has waited and `hasMoved`. */
  async run<T>(
    backoff: Backoff,
    { region, peer: { storeId } }: Route,
    hasMoved: () => boolean,
    send: () => Promise<T>,
  ): Promise<T | undefined> {
    const regionTurn = this.#regions.take(backoff, region.id, REGION_FULL);
    if (regionTurn !== undefined) await regionTurn;
    const ended = new Ending();
    let release = (): void => this.#regions.release(region.id);
    const exchange = (): void => {
      release();
      this.#further.enter(storeId);
      release = () => this.#further.release(storeId);
    };
    try {
      const storeTurn =
        this.#stores.taken(storeId) < MAX_SWAPS
          ? this.#stores.take(backoff, storeId, STORE_FULL)
          : this.#waitForStore(backoff, region.id, storeId);
      if (storeTurn !== undefined) await storeTurn;
      const releaseStore = (): void => this.#stores.release(storeId);
      if (this.#stores.taken(storeId) <= UNTIMED_SWAPS)
        ended.addEventListener("abort", releaseStore);
      else void this.#holdStore(storeId, ended, exchange).then(releaseStore);
      return (regionTurn ?? storeTurn) !== undefined && hasMoved() ? undefined : await send();
    } finally {
      ended.abort();
      release();
    }
  }

  /** Resolves when a call should return its store's permit. */
  async #holdStore(storeId: number, ended: Ending, exchange: () => void): Promise<void> {
    await this.#clock.sleep(EXCHANGE_MS, ended);
    if (ended.aborted) return;
    if (this.#further.taken(storeId) < MAX_FURTHER_SWAPS) exchange();
    else await this.#clock.sleep(STORE_PERMIT_MS - EXCHANGE_MS, ended);
  }

  /** Each region has one call in the store's queue, so none waits for another's whole backlog. */
  async #waitForStore(backoff: Backoff, regionId: number, storeId: number): Promise<void> {
    await this.#queued.take(backoff, regionId, STORE_FULL);
    try {
      await this.#stores.take(backoff, storeId, STORE_FULL);
    } finally {
      this.#queued.release(regionId);
    }
  }
}
