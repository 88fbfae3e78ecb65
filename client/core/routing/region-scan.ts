/** Looks up many consecutive regions with one call to PD, for work that covers a large range. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { ScanRegionsRequest } from "../../../engine/protocol/gen/pdpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Cluster, Located } from "./cluster.ts";
import type { RegionRoute } from "../pd/placement.ts";

/** Reading ahead starts after this many consecutive regions were missing from the cache. */
const MIN_READ_AHEAD = 8;
const MAX_READ_AHEAD = 512;

/**
 * Returns the first `limit` regions that overlap a range of region keys, in order. There may be
 * gaps between them, because PD learns of the two halves of a split separately.
 */
export async function scanRegions(
  { placement }: Cluster,
  backoff: Backoff,
  { start: startKey, end: endKey }: KeyRange,
  limit: number,
): Promise<readonly RegionRoute[]> {
  const { regionMetas, leaders } = await placement.call(backoff, "ScanRegions", (header) => ({
    method: "ScanRegions",
    request: ScanRegionsRequest.make({ header, startKey, endKey, limit }),
  }));
  // PD reports an unknown leader as a peer with the id 0.
  return regionMetas.map((region, i) => ({
    region,
    leader: leaders[i]?.id === 0 ? undefined : leaders[i],
  }));
}

/**
 * Locates ascending keys. While each cache miss follows the regions that were last fetched, it
 * fetches twice as many. So it asks for at most twice the regions that its caller uses.
 */
export class RegionReadAhead {
  readonly #cluster: Cluster;
  /** How many consecutive regions have been fetched, and the region key at which they end. */
  #fetched = 0;
  #fetchedEnd: Key | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Like `Cluster.locate` for `start`. It fetches no region beyond `end`. */
  async locate(backoff: Backoff, { start, end }: KeyRange): Promise<Located> {
    const cluster = this.#cluster;
    const { keys, regions } = cluster;
    if (!keys.isLoaded) await keys.load(backoff);
    const regionKey = keys.regionKey(start);
    if (regions.get(regionKey) !== undefined) return cluster.locatePlace(backoff, regionKey);
    if (this.#fetchedEnd === undefined || keys.userKey(this.#fetchedEnd) !== start)
      this.#fetched = 0;
    let found: readonly RegionRoute[] = [];
    if (this.#fetched >= MIN_READ_AHEAD) {
      const range = { start: regionKey, end: end && keys.regionKey(end) };
      found = await scanRegions(cluster, backoff, range, Math.min(this.#fetched, MAX_READ_AHEAD));
    }
    // A cached route may come from a store, which knows of a new leader before PD does.
    for (const route of found)
      if (regions.get(route.region.startKey) === undefined) regions.put(route);
    const located = await cluster.locatePlace(backoff, regionKey);
    this.#fetched += Math.max(1, found.length);
    this.#fetchedEnd = (found.at(-1) ?? located.route).region.endKey;
    return located;
  }
}
