/**
 * Turns store heartbeats into the load of each region. A heartbeat lists only the store's busiest
 * regions; the rest of its total is divided evenly among the other regions that the store leads.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { loadOf, size } from "../../engine/placement/catalog/registry.ts";
import type { Registry } from "../../engine/placement/catalog/registry.ts";
import type {
  KeySample,
  QueryStats,
  StoreHeartbeatRequest,
} from "../../engine/protocol/gen/pdpb.ts";
import { addLoad, METRICS, ratesOf, strideOf, toRanges, zeroLoad } from "./heat-sample.ts";
import type { Axis, Load, Sample, Segment } from "./heat-sample.ts";
import { MAX_KEY_SAMPLES, poolSamples, SAMPLED_KEY_BYTES } from "./key-samples.ts";
import type { WeighedSamples } from "./key-samples.ts";
import { regionBatches } from "./regions.ts";

/** The sums of one store's heartbeats since the last sample. */
interface Totals {
  seconds: number;
  /** The load that is attributed to every region that the store leads. */
  readonly base: Load;
  /** What listed regions had beyond `base`. */
  readonly listed: Map<number, Load>;
  /** The pooled key samples. Their weights are numbers of requests. */
  keys: WeighedSamples;
  /** A store that reports less often than samples are taken keeps its rates until then. */
  expiresMs: number;
  sampled: boolean;
}

const MAX_LISTED = 1024;
const SIZE = METRICS.indexOf("size");

const loadFrom = (queries: QueryStats | undefined, read: number, written: number): Load => [
  queries?.get ?? 0,
  read,
  queries?.put ?? 0,
  written,
];

/** A store encodes a key again after it has cut it, which makes the key longer. */
const bounded = (samples: readonly KeySample[] = []): readonly KeySample[] =>
  samples.slice(0, MAX_KEY_SAMPLES).filter(({ key }) => key.length <= 2 * SAMPLED_KEY_BYTES);

const NO_KEYS: WeighedSamples = { keys: { reads: [], writes: [] }, rates: { reads: 0, writes: 0 } };

const joined = (a: WeighedSamples, b: WeighedSamples): WeighedSamples => ({
  keys: poolSamples([a, b]),
  rates: { reads: a.rates.reads + b.rates.reads, writes: a.rates.writes + b.rates.writes },
});

const perSecond = ({ keys: { keys, rates }, seconds }: Totals): WeighedSamples => ({
  keys,
  rates: { reads: rates.reads / seconds, writes: rates.writes / seconds },
});

export class TrafficMeter {
  readonly #stores = new Map<number, Totals>();

  record({ stats, load: report }: StoreHeartbeatRequest, registry: Registry, nowMs: number): void {
    if (stats === undefined) return;
    const seconds = (stats.interval?.endTimestamp ?? 0) - (stats.interval?.startTimestamp ?? 0);
    const { peers, leaders } = loadOf(registry, stats.storeId);
    if (seconds <= 0 || peers === 0) return;
    let totals = this.#stores.get(stats.storeId);
    if (totals === undefined || totals.sampled) {
      totals = {
        seconds: 0,
        base: zeroLoad(),
        listed: new Map(),
        keys: NO_KEYS,
        expiresMs: 0,
        sampled: false,
      };
      this.#stores.set(stats.storeId, totals);
    }
    totals.seconds += seconds;
    totals.expiresMs = nowMs + 1500 * Math.min(seconds, 60);
    const rest = loadFrom(stats.queryStats, stats.bytesRead, stats.bytesWritten);
    totals.keys = joined(totals.keys, {
      keys: { reads: bounded(report?.readSamples), writes: bounded(report?.writeSamples) },
      rates: ratesOf(rest),
    });
    const sums: Load[] = [];
    for (const peer of stats.peerStats.slice(0, MAX_LISTED)) {
      if (totals.listed.size >= MAX_LISTED && !totals.listed.has(peer.regionId)) continue;
      const sum = totals.listed.getOrInsertComputed(peer.regionId, () => zeroLoad());
      const load = loadFrom(peer.queryStats, peer.readBytes, peer.writtenBytes);
      addLoad(sum, load);
      addLoad(rest, load, -1);
      sums.push(sum);
    }
    if (leaders <= sums.length) return;
    const share = rest.map((value) => Math.max(0, value) / (leaders - sums.length));
    addLoad(totals.base, share);
    for (const sum of sums) addLoad(sum, share, -1);
  }

  /** The rates since the last call, and the sizes now. */
  async sample(
    registry: Registry,
    nowMs: number,
  ): Promise<Pick<Sample, "ranges" | "keys"> & { readonly axis: Axis }> {
    const { byStore, byRegion } = this.#takeRates(nowMs);
    const keys = poolSamples([...this.#stores.values()].map(perSecond));
    const stride = strideOf(size(registry));
    const axis = { starts: [] as Key[], ids: [] as number[] };
    const segments: Segment[] = [];
    let wasListed = false;
    for await (const batch of regionBatches(registry)) {
      for (const { region, leader, approximateBytes } of batch) {
        const rank = axis.ids.push(region.id) - 1;
        axis.starts.push(region.startKey);
        const listed = byRegion.get(region.id);
        if (rank % stride === 0 || listed !== undefined || wasListed) {
          segments.push({ rank, load: zeroLoad() });
        }
        wasListed = listed !== undefined;
        const { load } = segments.at(-1)!;
        addLoad(load, byStore.get(leader?.storeId ?? 0) ?? []);
        // After a leader transfer the base is another store's, and may be smaller.
        listed?.forEach((value, i) => (load[i] = Math.max(0, load[i]! + value)));
        load[SIZE]! += approximateBytes;
      }
    }
    return { axis, keys, ranges: toRanges(segments, axis) };
  }

  #takeRates(nowMs: number): Record<"byStore" | "byRegion", ReadonlyMap<number, Load>> {
    const byStore = new Map<number, Load>();
    const byRegion = new Map<number, Load>();
    for (const [store, totals] of this.#stores) {
      if (totals.sampled && totals.expiresMs < nowMs) {
        this.#stores.delete(store);
        continue;
      }
      totals.sampled = true;
      const base = totals.base.map((value) => value / totals.seconds);
      byStore.set(store, base);
      for (const [region, load] of totals.listed) {
        const rates = byRegion.get(region) ?? zeroLoad();
        addLoad(rates, load, 1 / totals.seconds);
        byRegion.set(region, rates);
      }
    }
    return { byStore, byRegion };
  }
}
