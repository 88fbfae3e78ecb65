/**
 * A model of PD and of stores with many regions, which answers the calls of GC. The key space
 * consists of numbered cells. Regions split, merge and change leaders, and PD learns of it late.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { Clock, Transport } from "../../../client/core/ports.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import * as errors from "../../../engine/region/errors.ts";
import { below, between, pick, type Random } from "../../base/random.ts";

export const CELLS_PER_REGION = 4;
const EPOCH_MS = 1e12;
const header = pdpb.ResponseHeader.make({ clusterId: 1n });

/** A region that holds the cells from `first` up to `end`, without `end`. */
export interface ModelRegion {
  readonly first: number;
  readonly end: number;
  readonly region: Region;
  readonly leader: Peer;
}

export interface ModelObserver {
  /** A request for locks has reached the store, or has been answered. */
  loadChanged(storeId: number, change: 1 | -1): void;
  scanned(region: ModelRegion, target: bigint): void;
  advanced(safePoint: bigint): void;
}

export const keyOfCell = (cell: number): Key => String(cell).padStart(7, "0") as Key;

export class GcModel {
  readonly cells: number;
  /** The cells whose regions fail at once, or have no leader. */
  readonly broken: Map<number, "damaged" | "leaderless"> = new Map();
  /** The start timestamp of the running transaction that locks a cell. */
  readonly locks: Map<number, bigint> = new Map();
  barrier: bigint | undefined;
  gcState: pdpb.GCState = pdpb.GCState.make();
  pdCalls = 0;
  observer: ModelObserver | undefined;
  latencyMs: (storeId: number) => number = () => 1;
  readonly #clock: Clock;
  readonly #stores: number;
  readonly #regions: ModelRegion[];
  readonly #byId = new Map<number, ModelRegion>();
  /** The regions as PD knows them. */
  #listed: readonly ModelRegion[] = [];
  #lastId = 0;

  /** Each store leads `consecutive` regions in a row. */
  constructor(clock: Clock, regions: number, stores: number, consecutive: number) {
    this.#clock = clock;
    this.#stores = stores;
    this.cells = regions * CELLS_PER_REGION;
    this.#regions = Array.from({ length: regions }, (_, i) =>
      this.#create(i * CELLS_PER_REGION, (i + 1) * CELLS_PER_REGION, Math.floor(i / consecutive)),
    );
    this.report();
  }

  readonly transport: Transport = {
    pd: async (_, call) => {
      this.pdCalls += 1;
      await this.#clock.sleep(1, undefined);
      const response = { header, ...this.#pdResponse(call) };
      return { ok: true, reply: { method: call.method, response } as PdReply };
    },
    tikv: async (address, call) => {
      const storeId = Number.parseInt(address, 10);
      const observer = call.method === "KvScanLock" ? this.observer : undefined;
      observer?.loadChanged(storeId, 1);
      await this.#clock.sleep(this.latencyMs(storeId), undefined);
      observer?.loadChanged(storeId, -1);
      return { ok: true, reply: this.#storeReply(storeId, call) };
    },
  };

  get nowMs(): number {
    return EPOCH_MS + Math.floor(this.#clock.nowMs());
  }

  /** PD learns the current regions, except those for which it is to have a gap. */
  report(isMissing: () => boolean = () => false): void {
    this.#listed = this.#regions.filter(() => !isMissing());
  }

  /** Splits a region, or merges two. Returns the resulting regions. */
  reshape(random: Random): readonly ModelRegion[] {
    const at = below(random, this.#regions.length);
    const old = this.#regions.slice(at, at + between(random, 1, 2));
    const [{ first, leader }, { end }] = [old[0]!, old.at(-1)!];
    const splits = old.length === 1 && end - first > 1;
    const starts = splits ? [first, between(random, first + 1, end - 1)] : [first];
    const created = starts.map((one, i) => this.#create(one, starts[i + 1] ?? end, leader.storeId));
    for (const { region } of old) this.#byId.delete(region.id);
    this.#regions.splice(at, old.length, ...created);
    return created;
  }

  /** One store becomes the leader of all the regions of which it has a peer. */
  gatherLeaders(random: Random): void {
    const { storeId } = pick(random, pick(random, this.#regions).region.peers);
    for (const [i, old] of this.#regions.entries()) {
      const leader = old.region.peers.find((peer) => peer.storeId === storeId) ?? old.leader;
      this.#byId.set(old.region.id, (this.#regions[i] = { ...old, leader }));
    }
  }

  #create(first: number, end: number, firstStore: number): ModelRegion {
    const border = (cell: number): Key =>
      cell % this.cells === 0 ? EMPTY_KEY : encodeMemcomparable(keyOfCell(cell));
    const peers = [0, 1, 2].map((i) =>
      Peer.make({ id: ++this.#lastId, storeId: 1 + ((firstStore + i) % this.#stores) }),
    );
    const id = ++this.#lastId;
    const bounds = { startKey: border(first), endKey: border(end) };
    const region = Region.make({ id, ...bounds, peers, regionEpoch: { confVer: 1, version: id } });
    const created = { first, end, region, leader: peers[0]! };
    this.#byId.set(id, created);
    return created;
  }

  #list(start: Key, end: Key, limit: number): readonly ModelRegion[] {
    const at = this.#listed.findIndex(({ region: { endKey } }) => endKey === "" || endKey > start);
    const found = at < 0 ? [] : this.#listed.slice(at, at + limit);
    return found.filter(({ region }) => end === EMPTY_KEY || region.startKey < end);
  }

  #pdResponse({ method, request }: PdCall): object {
    switch (method) {
      case "GetMembers": {
        const leader = pdpb.Member.make({ clientUrls: ["http://pd:1"] });
        return { leader, members: [leader] };
      }
      case "GetStore":
        return { store: Store.make({ id: request.storeId, address: `${request.storeId}:1` }) };
      case "GetRegion":
        return this.#list(request.regionKey, `${request.regionKey}\0` as Key, 1)[0] ?? {};
      case "ScanRegions": {
        const found = this.#list(request.startKey, request.endKey, request.limit);
        const regionMetas = found.map(({ region }) => region);
        return { regionMetas, leaders: found.map(({ leader }) => leader), regions: found };
      }
      case "BatchScanRegions": {
        const found = request.ranges.flatMap(({ startKey, endKey }) =>
          this.#list(startKey, endKey, 1),
        );
        return { regions: [...new Set(found)] };
      }
      case "Tso":
        return { timestamp: { physical: this.nowMs, logical: 0 } };
      case "GetGCState":
        return { gcState: this.gcState };
      case "AdvanceTxnSafePoint": {
        const { barrier = request.target } = this;
        const txnSafePoint = barrier < request.target ? barrier : request.target;
        this.gcState = { ...this.gcState, txnSafePoint };
        return { newTxnSafePoint: txnSafePoint };
      }
      case "AdvanceGCSafePoint":
        this.gcState = { ...this.gcState, gcSafePoint: request.target };
        this.observer?.advanced(request.target);
        return { newGcSafePoint: request.target };
      default:
        throw new Error(`GC calls ${method}`);
    }
  }

  #storeReply(storeId: number, { method, request }: TikvCall): TikvReply {
    if (method === "KvCheckTxnStatus")
      return { method, response: kv.CheckTxnStatusResponse.make({ lockTtl: 1e12 }) };
    // The client searches for a leader with a read of no keys.
    if (method !== "KvScanLock" && method !== "KvBatchGet") throw new Error(`GC calls ${method}`);
    const { regionId } = request.context!;
    const found = this.#byId.get(regionId);
    if (found === undefined)
      return errors.regionErrorReply(method, errors.regionNotFound(regionId));
    const cells = Array.from({ length: found.end - found.first }, (_, i) => found.first + i);
    const faults = new Set(cells.map((cell) => this.broken.get(cell)));
    const leader = faults.has("leaderless") ? undefined : found.leader;
    if (leader?.storeId !== storeId)
      return errors.regionErrorReply(method, errors.notLeader(regionId, leader));
    if (method === "KvBatchGet") return { method, response: kv.BatchGetResponse.make() };
    if (faults.has("damaged")) {
      const error = kv.KeyError.make({ abort: "damaged record" });
      return { method, response: kv.ScanLockResponse.make({ error }) };
    }
    const locks = cells.flatMap((cell) => {
      const lockVersion = this.locks.get(cell);
      if (lockVersion === undefined || lockVersion > request.maxVersion) return [];
      const key = keyOfCell(cell);
      return kv.LockInfo.make({ key, primaryLock: key, lockVersion, lockTtl: 1e12 });
    });
    this.observer?.scanned(found, request.maxVersion);
    return { method, response: kv.ScanLockResponse.make({ locks }) };
  }
}
