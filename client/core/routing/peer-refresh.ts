/**
 * Keeps the peers of the routes that replica reads use up to date. Stores accept a read with an old
 * membership, so no error tells a client of a new replica. Only reads start lookups, and no read
 * waits for one.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { Background, LOOKUP_MS } from "../calls/background.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Placement } from "../pd/placement.ts";
import type { Ports } from "../ports.ts";
import type { RegionCache, Route } from "./regions.ts";

/** A region is looked up once in each period in which it is read. */
export const REFRESH_PERIOD_MS = 30_000;
/** The regions that are read within this time share their lookups. */
const BATCH_MS = 1000;
const BATCH_REGIONS = 128;

export class PeerRefresh {
  readonly #ports: Ports;
  readonly #placement: Placement;
  readonly #regions: RegionCache;
  readonly #lookups: Background<"peers">;
  /** The ids of the regions that were read in this period. Undefined in the first period. */
  #read: Set<number> | undefined;
  /** The start keys of the regions to look up, oldest first. */
  readonly #due = new Set<Key>();
  #periodStartMs: number;
  #lookedUpMs = -Infinity;

  constructor(ports: Ports, placement: Placement, regions: RegionCache) {
    this.#ports = ports;
    this.#placement = placement;
    this.#regions = regions;
    this.#lookups = new Background(ports, LOOKUP_MS);
    this.#periodStartMs = ports.clock.nowMs();
  }

  noteRead({ region }: Route): void {
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs - this.#periodStartMs >= REFRESH_PERIOD_MS) {
      this.#periodStartMs = nowMs;
      this.#read = new Set();
    }
    if (this.#read?.has(region.id) === false) {
      this.#read.add(region.id);
      this.#due.add(region.startKey);
    }
    if (this.#due.size === 0 || nowMs - this.#lookedUpMs < BATCH_MS) return;
    this.#lookedUpMs = nowMs;
    this.#lookups.start("peers", (backoff) => this.#lookUp(backoff, [...this.#due]));
  }

  /** After a failure the remaining regions stay due, and keep their routes. */
  async #lookUp(backoff: Backoff, due: readonly Key[]): Promise<void> {
    for (let at = 0; at < due.length; at += BATCH_REGIONS) {
      const keys = due.slice(at, at + BATCH_REGIONS).sort((a, b) => (a < b ? -1 : 1));
      const routes = await this.#placement.regionsOf(backoff, keys);
      for (const route of routes ?? []) this.#regions.updatePeers(route);
      for (const key of keys) {
        // An old PD takes one key at a time.
        const route = routes === undefined ? await this.#placement.region(backoff, key) : undefined;
        if (route !== undefined) this.#regions.updatePeers(route);
        this.#due.delete(key);
      }
    }
  }
}
