/**
 * A mock of PD and three stores in virtual time, which is cheap enough for 10,000 concurrent calls.
 * It counts requests. It stores nothing: every row exists, and every write succeeds.
 */
import { setImmediate as turn } from "node:timers/promises";
import { EMPTY_KEY, type Key } from "../../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../../engine/base/features.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { Cluster, type KeySpace } from "../../../../client/core/routing/cluster.ts";
import type {
  Answer,
  CallOptions,
  FeedStream,
  Ports,
  Signal,
} from "../../../../client/core/ports.ts";
import { Error as RegionError, type NotLeader } from "../../../../engine/protocol/gen/errorpb.ts";
import { type Context, KvPair } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { type Region, Store } from "../../../../engine/protocol/gen/metapb.ts";
import { Member, ResponseHeader } from "../../../../engine/protocol/gen/pdpb.ts";
import {
  PD_METHODS,
  type PdCall,
  TIKV_SERVICE,
  type TikvCall,
} from "../../../../engine/protocol/services.ts";
import { batchingTimestamps } from "../../../../sim/workloads/timestamp-batching.ts";
import { regionOf } from "../scripted.ts";
import { mockFeed } from "./mock-feed.ts";

export const ROWS = 100_000;
export const rowKey = (row: number): Key => `k${String(row).padStart(6, "0")}` as Key;

const VALUE = Uint8Array.of(1);
const HEADER = ResponseHeader.make({ clusterId: 7n });
const LATE = { ok: false, reason: "lost", code: 4, message: "deadline exceeded" } as const;
/** The real transport also knows that it has not sent such a request. */
const REFUSED = { ...LATE, code: 14, message: "connection refused", isUnsent: true } as const;
const CANCELLED = { ok: false, reason: "cancelled", code: 1, message: "cancelled" } as const;
const UNIMPLEMENTED = { ok: false, reason: "refused", code: 12, message: "unknown" } as const;

export class MockCluster {
  /** The number of requests, by method. */
  readonly counts: Map<string, number> = new Map();
  nowMs = 0;
  roundTripMs = 1;
  safePoint = 0n;
  hasBatchScan = true;
  /** PD does not know the region with this id. */
  unknownRegion = 0;
  /** The greatest number of requests to stores that were in flight together. */
  mostInFlight = 0;
  /** Replaces the streams of `mock-feed.ts`. */
  openFeed: ((to: string) => FeedStream) | undefined;
  readonly #space: KeySpace;
  readonly #regions: readonly Region[];
  readonly #timers = new Map<number, Set<() => void>>();
  /** When the successors of the first store and of the first member are elected, if those died. */
  readonly #electedMs: { store?: number; pd?: number } = {};
  #inFlight = 0;
  #logical = 0;
  #draws = 0;

  constructor(space: KeySpace, regions: number) {
    this.#space = space;
    const border = (i: number): Key => {
      if (i === 0 || i === regions) return EMPTY_KEY;
      const key = rowKey(Math.floor((i * ROWS) / regions));
      return space === "raw" ? key : encodeMemcomparable(key);
    };
    this.#regions = Array.from({ length: regions }, (_, i) =>
      regionOf(i + 1, 1, border(i), border(i + 1)),
    );
  }

  connect(more: Partial<Ports> = {}, keyspace?: string): Cluster {
    const ports: Ports = {
      transport: {
        pd: (to, call, options) => this.#call(call, options, () => this.#pd(to, call)),
        feed: (to) => this.openFeed?.(to) ?? this.#feed(to),
        tikv: (to, call, options) => {
          this.mostInFlight = Math.max(this.mostInFlight, ++this.#inFlight);
          return this.#call(call, options, () => this.#store(to, call)).finally(
            () => this.#inFlight--,
          );
        },
      },
      clock: { nowMs: () => this.nowMs, sleep: (ms, signal) => this.sleep(ms, signal) },
      random: { next: () => (++this.#draws * 0.618_034) % 1 },
      log: undefined,
      ...more,
    };
    return new Cluster(batchingTimestamps(ports), ["pd1:1", "pd2:1"], this.#space, keyspace);
  }

  /** Kills the leader. The other nodes go on naming it until the election. */
  kill(node: "store" | "pd", electionMs: number): void {
    this.#electedMs[node] = this.nowMs + electionMs;
  }

  count(methods: RegExp): number {
    return [...this.counts].reduce((sum, [name, n]) => sum + (methods.test(name) ? n : 0), 0);
  }

  sleep(ms: number, signal?: Signal): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    const atMs = this.nowMs + Math.ceil(ms);
    const due = this.#timers.get(atMs) ?? new Set();
    return new Promise((resolve) => {
      const wake = (): void => {
        if (due.delete(wake) && due.size === 0) this.#timers.delete(atMs);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      this.#timers.set(atMs, due.add(wake));
      signal?.addEventListener("abort", wake);
    });
  }

  /** Lets time pass until no timer is left, and returns the result of `work`. */
  async run<T>(work: Promise<T>): Promise<T> {
    work.catch(() => undefined);
    for (await turn(); this.#timers.size > 0; await turn()) {
      this.nowMs = Math.min(...this.#timers.keys());
      for (const wake of this.#timers.get(this.nowMs)!) wake();
    }
    return Promise.race([work, Promise.reject(new Error("a call waits for ever"))]);
  }

  /** `serve` returns a failure, or the fields of the response. */
  async #call(
    { method }: PdCall | TikvCall,
    { timeoutMs, signal }: CallOptions,
    serve: () => object,
  ): Promise<Answer<never>> {
    this.#record(method);
    const fields = serve();
    await this.sleep(Math.min(timeoutMs, this.roundTripMs), signal);
    if (signal?.aborted === true) return CANCELLED;
    if (timeoutMs < this.roundTripMs) return LATE;
    if ("ok" in fields) return fields as Answer<never>;
    return {
      ok: true,
      reply: { method, response: METHODS[method]!.response.make(fields) } as never,
    };
  }

  #record(method: string): void {
    this.counts.set(method, (this.counts.get(method) ?? 0) + 1);
  }

  #feed(to: string): FeedStream {
    this.#record("FeedStream");
    return mockFeed({
      roundTripMs: this.roundTripMs,
      sleep: (ms) => this.sleep(ms),
      onRequest: () => this.#record("FeedRequest"),
      isDead: () => to === "s1" && this.#electedMs.store !== undefined,
      notLeader: (regionId) => this.#notLeader(to, regionId),
      keysOf: ({ startKey, endKey }) => {
        const [from, until] = [Number(startKey.slice(1, 7)), Number(endKey.slice(1, 7))];
        return Array.from({ length: until - from }, (_, i) => rowKey(from + i));
      },
    });
  }

  #notLeader(to: string, regionId: number): NotLeader | undefined {
    const leader = this.#regions[regionId - 1]!.peers[this.#leader("store") - 1]!;
    return to === `s${leader.storeId}` ? undefined : { regionId, leader };
  }

  #leader(node: "store" | "pd"): number {
    return this.nowMs >= (this.#electedMs[node] ?? Infinity) ? 2 : 1;
  }

  #pd(to: string, { method, request }: PdCall): object {
    if (to === "pd1:1" && this.#electedMs.pd !== undefined) return REFUSED;
    const header = HEADER;
    const indexOf = (key: Key): number =>
      this.#regions.findLastIndex(({ startKey }) => startKey <= key);
    const route = (at: number): object => {
      const region = at + 1 === this.unknownRegion ? undefined : this.#regions[at];
      return { header, region, leader: region?.peers[this.#leader("store") - 1] };
    };
    switch (method) {
      case "GetMembers": {
        const members = [1, 2].map((id) => Member.make({ clientUrls: [`http://pd${id}:1`] }));
        return { header, members, leader: members[this.#leader("pd") - 1] };
      }
      case "GetRegion":
        return route(indexOf(request.regionKey));
      case "GetPrevRegion":
        return route(indexOf(request.regionKey) - 1);
      case "ScanRegions": {
        const first = indexOf(request.startKey);
        const regionMetas = this.#regions.slice(first, first + request.limit);
        const leaders = regionMetas.map(({ peers }) => peers[this.#leader("store") - 1]);
        return { header, regionMetas, leaders };
      }
      case "BatchScanRegions": {
        const found = new Set(request.ranges.map(({ startKey }) => indexOf(startKey)));
        return this.hasBatchScan ? { header, regions: [...found].map(route) } : UNIMPLEMENTED;
      }
      case "GetStore": {
        const id = request.storeId;
        return {
          header,
          store: Store.make({ id, address: `s${id}`, gitHash: buildTag(LATEST_LEVEL) }),
        };
      }
      case "Tso":
        this.#logical = (this.#logical % 200_000) + request.count;
        return { header, timestamp: { physical: 1e9 + this.nowMs, logical: this.#logical } };
      case "GetGCState":
        return {
          header,
          gcState: { txnSafePoint: this.safePoint, gcSafePoint: 0n, uncheckedFrom: 0n },
        };
      case "IsBootstrapped":
        return { header, featureLevel: LATEST_LEVEL };
      case "SetGCBarrier":
      case "DeleteGCBarrier":
        return { header };
      case "LoadKeyspace":
        return {
          header,
          keyspace: { name: request.name, state: request.name === "disabled" ? 1 : 0 },
        };
      default:
        throw new Error(`the mock has no ${method}`);
    }
  }

  #store(to: string, { method, request }: TikvCall): object {
    if (to === "s1" && this.#electedMs.store !== undefined) return REFUSED;
    const { regionId, replicaRead } = (request as { readonly context: Context }).context;
    const notLeader = this.#notLeader(to, regionId);
    if (notLeader !== undefined && !replicaRead)
      return { regionError: RegionError.make({ notLeader }) };
    switch (method) {
      case "KvBatchGet":
      case "RawBatchGet":
        return { pairs: request.keys.map(pairOf) };
      case "KvScan":
      case "RawScan": {
        const [from, until] = [rowOf(request.startKey), rowOf(request.endKey)];
        const length = Math.min(request.limit, Math.abs(until - from));
        const pairs = Array.from({ length }, (_, i) =>
          pairOf(rowKey(request.reverse ? from - 1 - i : from + i)),
        );
        return { pairs, kvs: pairs };
      }
      case "KvPessimisticLock":
        return { values: [VALUE], notFounds: request.mutations.map(() => false) };
      default:
        return { value: VALUE, commitTs: 1n };
    }
  }
}

const METHODS: Readonly<Record<string, { readonly response: { make(fields: object): unknown } }>> =
  { ...PD_METHODS, ...TIKV_SERVICE.methods };

const pairOf = (key: Key): KvPair => KvPair.make({ key, value: VALUE, commitTs: 1n });

/** The first row that is not before `key`. */
const rowOf = (key: Key): number => Number(key.slice(1, 7)) + (key.length > 7 ? 1 : 0);
