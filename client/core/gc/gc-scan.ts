/**
 * Clears the old locks of many regions in parallel. Every key of the given ranges is either found
 * free of such locks, or returned as part of a range that must be scanned again.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Cluster, Located } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import { clearRegion, endsRange, NO_LOCKS, sumOf } from "../locks/lock-scan.ts";
import type { ClearedLocks, LockQuery } from "../locks/lock-scan.ts";
import { Limiter } from "../calls/limiter.ts";
import { whenAborted } from "../calls/signals.ts";
import type { RegionRoute } from "../pd/placement.ts";
import { scanRegions } from "../routing/region-scan.ts";

/** The regions that are scanned on one store at the same time. */
export const SCANS_PER_STORE = 16;
/** The scan runs in the thread that issues timestamps, so it works in small, spaced batches. */
const REGIONS_PER_BATCH = 128;
const BATCH_INTERVAL_MS = 25;
/** The scan gets this far ahead of a store that is slow, or that leads many consecutive regions. */
const MAX_PENDING_REGIONS = 32_768;
/** A failure can take a region's whole time limit, so after this many no more regions start. */
const MAX_FAILURES = 16;

export interface ScanResult extends ClearedLocks {
  /** The ranges that were not reached, have locks of running transactions, or have failed. */
  readonly remaining: readonly KeyRange[];
  /** The first failure. If there is one, `oldest` is incomplete. */
  readonly failure: ClientError | undefined;
}

/** Ends an attempt that would go to another store than the one whose slot it holds. */
class Redirected extends Error {}

/** The ranges consist of region keys. Each region gets the time limit of one `newBackoff`. */
export function scanRanges(
  cluster: Cluster,
  query: LockQuery,
  ranges: readonly KeyRange[],
  newBackoff: () => Backoff,
): Promise<ScanResult> {
  return new ParallelScan(cluster, query, newBackoff).run(ranges);
}

class ParallelScan {
  readonly #cluster: Cluster;
  readonly #query: LockQuery;
  readonly #newBackoff: () => Backoff;
  readonly #slots = new Limiter(SCANS_PER_STORE);
  readonly #postponed: KeyRange[] = [];
  readonly #failed: KeyRange[] = [];
  readonly #errors: unknown[] = [];
  #total = NO_LOCKS;
  #isStopped = false;
  /** The number of regions that wait for a slot or are being scanned. */
  #pending = 0;
  #onRegionEnded: (() => void) | undefined;

  constructor(cluster: Cluster, query: LockQuery, newBackoff: () => Backoff) {
    this.#cluster = cluster;
    this.#query = query;
    this.#newBackoff = newBackoff;
  }

  async run(ranges: readonly KeyRange[]): Promise<ScanResult> {
    for (const range of ranges) await this.#startRegions(range);
    await this.#untilPendingAtMost(0);
    let failure: ClientError | undefined;
    for (const error of this.#errors) {
      if (!(error instanceof ClientError)) throw error;
      failure ??= error;
    }
    // Failed ranges come last, so that they cannot keep the next scan from reaching the others.
    return { ...this.#total, remaining: [...this.#postponed, ...this.#failed], failure };
  }

  /** Divides the range at the ends of PD's regions. A gap is scanned with the region after it. */
  async #startRegions(range: KeyRange): Promise<void> {
    const { clock } = this.#cluster.ports;
    let { start } = range;
    try {
      while (!this.#isStopped) {
        await this.#untilPendingAtMost(MAX_PENDING_REGIONS - REGIONS_PER_BATCH);
        const nextBatchMs = clock.nowMs() + BATCH_INTERVAL_MS;
        const backoff = this.#newBackoff();
        for (const route of await this.#nextBatch(backoff, { start, end: range.end })) {
          const isLast = endsRange(route.region.endKey, range);
          const end = isLast ? range.end : route.region.endKey;
          void this.#scan({ start, end }, route);
          if (isLast) return;
          start = end;
        }
        if (clock.nowMs() < nextBatchMs)
          await clock.sleep(nextBatchMs - clock.nowMs(), backoff.signal);
      }
    } catch (error) {
      this.#errors.push(error);
      this.#isStopped = true;
    }
    this.#postponed.push({ start, end: range.end });
  }

  async #nextBatch(backoff: Backoff, range: KeyRange): Promise<readonly RegionRoute[]> {
    for (;;) {
      const routes = await scanRegions(this.#cluster, backoff, range, REGIONS_PER_BATCH);
      if (routes.length > 0) return routes;
      await backoff.wait("region_miss", "PD has no region for the key: is a store running?");
    }
  }

  async #takeSlot(storeId: number, place: "first" | "last"): Promise<void> {
    const waiter = this.#slots.enter(storeId, place);
    if (waiter !== undefined) await whenAborted(waiter);
  }

  /** Scans a range that PD lists as one region, although it may have split. Never rejects. */
  async #scan(range: KeyRange, listed: RegionRoute): Promise<void> {
    const cluster = this.#cluster;
    let { start } = range;
    let storeId = (listed.leader ?? listed.region.peers[0])?.storeId ?? 0;
    this.#pending += 1;
    await this.#takeSlot(storeId, "last");
    try {
      if (this.#isStopped) {
        this.#postponed.push(range);
        return;
      }
      cluster.regions.put(listed);
      // All attempts at one region share a time limit.
      for (let backoff = this.#newBackoff(); ;) {
        const located = await cluster.locatePlace(backoff, start);
        const { region, peer } = located.route;
        if (peer.storeId !== storeId) {
          this.#slots.release(storeId);
          ({ storeId } = peer);
          await this.#takeSlot(storeId, "first");
        }
        const result = await this.#clearOnStore(located, backoff);
        if (result === "moved") continue;
        // Otherwise the cache would become a second copy of all of PD's regions.
        cluster.regions.forget(located.route);
        const isLast = endsRange(region.endKey, range);
        const end = isLast ? range.end : region.endKey;
        this.#total = sumOf(this.#total, result);
        if (result.oldest !== undefined) this.#postponed.push({ start, end });
        if (isLast) return;
        [start, backoff] = [end, this.#newBackoff()];
      }
    } catch (error) {
      this.#failed.push({ start, end: range.end });
      if (this.#errors.push(error) >= MAX_FAILURES) this.#isStopped = true;
    } finally {
      this.#slots.release(storeId);
      this.#pending -= 1;
      this.#onRegionEnded?.();
    }
  }

  /** Like `clearRegion`, but a change of the leader also counts as "moved". */
  async #clearOnStore(located: Located, backoff: Backoff): Promise<ClearedLocks | "moved"> {
    try {
      const result = await clearRegion(this.#cluster, this.#query, located, backoff, (storeId) => {
        if (storeId !== located.route.peer.storeId) throw new Redirected();
      });
      assert(result !== "stop", "GC scans all locks");
      return result;
    } catch (error) {
      if (error instanceof Redirected) return "moved";
      throw error;
    }
  }

  async #untilPendingAtMost(count: number): Promise<void> {
    while (this.#pending > count)
      await new Promise<void>((resolve) => (this.#onRegionEnded = resolve));
    this.#onRegionEnded = undefined;
  }
}
