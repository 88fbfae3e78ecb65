/**
 * Fills the region cache from PD. The client cannot know which missing keys share a region, so it
 * looks them up in rounds: the keys that are missed during one round are all covered by the next.
 * Keys here have the form of PD's region bounds.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Placement } from "../pd/placement.ts";
import type { RegionCache, Route } from "./regions.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import { Background, LOOKUP_MS } from "../calls/background.ts";
import type { Ports } from "../ports.ts";

/** Up to this many keys are looked up with `GetRegion`, which every version of PD has. */
export const FEW_KEYS = 8;
const MAX_BATCH_KEYS = 1024;
const MAX_BATCH_BYTES = 256 << 10;

export class RegionLookups {
  readonly #placement: Placement;
  readonly #cache: RegionCache;
  /** The keys of each waiting caller. */
  readonly #wanted = new Set<readonly Key[]>();
  /** A round returns the members of `#wanted` that it has covered. */
  readonly #rounds = new SharedLookups<"round", ReadonlySet<readonly Key[]>>();
  readonly #abandoned: Background<Key>;
  #hasBatches = true;

  constructor(ports: Ports, placement: Placement, cache: RegionCache) {
    this.#abandoned = new Background(ports, LOOKUP_MS);
    this.#placement = placement;
    this.#cache = cache;
  }

  /** Asks until PD knows the region of `key`. */
  async find(backoff: Backoff, key: Key): Promise<Route> {
    for (;;) {
      await this.load(backoff, [key]);
      const route = this.#cache.get(key);
      if (route !== undefined) return route;
      await backoff.wait("region_miss", "PD has no region for the key: is a store running?");
    }
  }

  /** Caches the regions of `keys`, as far as PD knows them. */
  async load(backoff: Backoff, keys: readonly Key[]): Promise<void> {
    this.#wanted.add(keys);
    try {
      while (keys.some(this.#isMissing)) {
        const covered = await this.#rounds.run(backoff, "round", this.#round);
        if (covered.has(keys)) return;
      }
    } catch (error) {
      // The task needs a list of its own, because `#wanted` loses this one.
      const rest = keys.slice(0, MAX_BATCH_KEYS);
      if (backoff.isAbandoned && this.#placement.hasLeader)
        this.#abandoned.start(rest[0]!, (own) => this.load(own, rest));
      throw error;
    } finally {
      this.#wanted.delete(keys);
    }
  }

  readonly #isMissing = (key: Key): boolean => this.#cache.get(key) === undefined;

  readonly #round = async (backoff: Backoff): Promise<ReadonlySet<readonly Key[]>> => {
    const covered = new Set(this.#wanted);
    const keys = [...new Set([...covered].flat())].sort((a, b) => (a < b ? -1 : 1));
    let [batch, bytes]: [Key[], number] = [[], 0];
    for (const key of keys) {
      if (!this.#isMissing(key)) continue;
      bytes += key.length;
      if (batch.push(key) < MAX_BATCH_KEYS && bytes < MAX_BATCH_BYTES) continue;
      await this.#ask(backoff, batch);
      [batch, bytes] = [[], 0];
    }
    await this.#ask(backoff, batch);
    return covered;
  };

  async #ask(backoff: Backoff, keys: readonly Key[]): Promise<void> {
    if (keys.length > FEW_KEYS && this.#hasBatches) {
      const found = await this.#placement.regionsOf(backoff, keys);
      this.#hasBatches = found !== undefined;
      for (const region of found ?? []) this.#cache.put(region);
      if (found !== undefined) return;
    }
    // Each worker takes neighbouring keys, so that one reply usually covers its next keys too.
    const share = Math.ceil(keys.length / FEW_KEYS);
    const workers = Array.from({ length: FEW_KEYS }, async (_, worker) => {
      for (const key of keys.slice(worker * share, (worker + 1) * share)) {
        const found = this.#isMissing(key) ? await this.#placement.region(backoff, key) : undefined;
        if (found !== undefined) this.#cache.put(found);
      }
    });
    await Promise.all(workers);
  }
}
