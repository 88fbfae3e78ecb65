/** A scripted cluster for rounds of GC, which knows locks, their fates and safe points. */
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { composeTimestamp, type Timestamp } from "../../../engine/base/timestamp.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import {
  collect,
  type CollectionPlan,
  type GcProgress,
  type GcScope,
  type Round,
} from "../../../client/core/gc/collector.ts";
import type { Answer, Ports } from "../../../client/core/ports.ts";
import {
  applySafePoint,
  NO_SAFE_POINTS,
  type SafePoints,
} from "../../../engine/placement/safe-point.ts";
import {
  CheckTxnStatusResponse,
  KeyError,
  LockInfo,
  ResolveLockResponse,
  ScanLockResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, Region, RegionEpoch, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../../engine/protocol/services.ts";

export const SECOND = 1000;
export const at = (seconds: number): Timestamp => composeTimestamp(seconds * SECOND, 0);
export const PLAN: CollectionPlan = {
  lifeTimeMs: 100 * SECOND,
  intervalMs: 10 * SECOND,
  longestMs: 1e9,
};
export const NOW = 1000;

/** What a transaction's primary key says of it; "alive" for as long as it is asked. */
type Fate = "committed" | "rolled back" | "alive";

export class World {
  readonly locks: Map<Key, LockInfo> = new Map();
  readonly fates: Map<bigint, Fate> = new Map();
  points: SafePoints = NO_SAFE_POINTS;
  /** The bounds, encoded as PD has them. */
  bounds: Key[];
  calls: string[] = [];
  /** Done once, before the next call to a store. */
  surprise: (() => void) | undefined;
  /** One of the locks, which lies in the leader's memory when it is first met. */
  arriving: LockInfo | undefined;
  leading = true;
  #nowMs = 0;

  constructor(bounds: readonly Key[] = [encodeMemcomparable("m" as Key)]) {
    this.bounds = [...bounds];
  }

  lock(key: string, start: number, fate: Fate): void {
    const lockVersion = at(start);
    const info = LockInfo.make({
      key: key as Key,
      primaryLock: key as Key,
      lockVersion,
      lockTtl: 3000,
    });
    this.locks.set(key as Key, info);
    this.fates.set(lockVersion, fate);
  }

  async collect(
    plan: CollectionPlan = PLAN,
    wallMs?: number,
    scope: GcScope = {},
    progress?: GcProgress,
  ): Promise<Round | undefined> {
    const ports: Ports = {
      transport: {
        tikv: (_, call) => Promise.resolve(this.#tikv(call)),
        pd: (_, call) => Promise.resolve({ ok: true, reply: this.#pd(call) } as const),
      },
      clock: {
        nowMs: () => this.#nowMs,
        // Calls are answered first, and may cancel the timer.
        sleep: async (ms, signal) => {
          await setImmediate();
          if (signal?.aborted !== true) this.#nowMs += ms;
        },
      },
      random: { next: () => 0.5 },
      log: undefined,
    };
    return collect(
      new Cluster(ports, ["pd:1"], "transactional"),
      plan,
      undefined,
      scope,
      wallMs,
      progress,
    );
  }

  #regions(): readonly Region[] {
    const edges = [EMPTY_KEY, ...this.bounds, EMPTY_KEY];
    return edges.slice(1).map((endKey, i) =>
      Region.make({
        id: i + 1,
        startKey: edges[i] as Key,
        endKey,
        peers: [Peer.make({ id: i + 11, storeId: 1 })],
        regionEpoch: RegionEpoch.make({ version: this.bounds.length, confVer: 1 }),
      }),
    );
  }

  #pd(call: PdCall): PdReply {
    const header = pdpb.ResponseHeader.make({ clusterId: 7n });
    const { method } = call;
    switch (call.method) {
      case "GetMembers": {
        const leader = pdpb.Member.make({ name: "pd", clientUrls: ["http://pd:1"] });
        const response = pdpb.GetMembersResponse.make({ header, leader, members: [leader] });
        return { method: call.method, response };
      }
      case "GetRegion": {
        const { regionKey } = call.request;
        const region = this.#regions().findLast(({ startKey }) => startKey <= regionKey);
        const response = pdpb.GetRegionResponse.make({ header, region, leader: region?.peers[0] });
        return { method: call.method, response };
      }
      case "ScanRegions": {
        const { startKey: start, endKey: end } = call.request;
        const regionMetas = this.#regions().filter(
          ({ startKey, endKey }) =>
            (endKey === "" || endKey > start) && (end === "" || startKey < end),
        );
        return {
          method: call.method,
          response: pdpb.ScanRegionsResponse.make({ header, regionMetas }),
        };
      }
      case "GetStore": {
        const store = Store.make({ id: 1, address: "s1:1" });
        return { method: call.method, response: pdpb.GetStoreResponse.make({ header, store }) };
      }
      case "Tso": {
        const timestamp = pdpb.Timestamp.make({ physical: NOW * SECOND });
        return { method: call.method, response: pdpb.TsoResponse.make({ header, timestamp }) };
      }
      case "GetGCState": {
        const { transaction: txnSafePoint, gc: gcSafePoint } = this.points;
        const gcState = pdpb.GCState.make({ txnSafePoint, gcSafePoint });
        return { method: call.method, response: pdpb.GetGCStateResponse.make({ header, gcState }) };
      }
      case "AdvanceTxnSafePoint": {
        const { target } = call.request;
        const type = "advance_transaction";
        const result = applySafePoint(this.points, { type, target, lenient: false, now: 0 });
        if (!result.ok) throw new Error(result.message);
        this.points = result.points;
        const response = pdpb.AdvanceTxnSafePointResponse.make({
          header,
          newTxnSafePoint: result.after,
        });
        return { method: call.method, response };
      }
      case "AdvanceGCSafePoint": {
        const { target } = call.request;
        const result = applySafePoint(this.points, { type: "advance_gc", target });
        if (!result.ok) throw new Error(result.message);
        this.points = result.points;
        const response = pdpb.AdvanceGCSafePointResponse.make({
          header,
          newGcSafePoint: result.after,
        });
        return { method: call.method, response };
      }
      default:
        throw new Error(`nobody scripted ${method}`);
    }
  }

  #tikv(call: TikvCall): Answer<TikvReply> {
    const { surprise } = this;
    this.surprise = undefined;
    surprise?.();
    const { context } = call.request as { readonly context: { regionId: number } | undefined };
    const region = this.#regions().find(({ id }) => id === context?.regionId);
    const version = (call.request as { context?: { regionEpoch?: RegionEpoch } }).context
      ?.regionEpoch?.version;
    this.calls.push(call.method);
    return { ok: true, reply: this.#answer(call, region, version !== this.bounds.length) };
  }

  #answer(call: TikvCall, region: Region | undefined, stale: boolean): TikvReply {
    const regionError =
      region === undefined || stale
        ? { message: "epoch", epochNotMatch: { currentRegions: this.#regions() } }
        : undefined;
    switch (call.method) {
      case "KvScanLock": {
        if (regionError !== undefined || region === undefined) {
          return { method: call.method, response: ScanLockResponse.make({ regionError } as never) };
        }
        const { startKey, limit, maxVersion } = call.request;
        if (this.arriving !== undefined) {
          const error = KeyError.make({ locked: this.arriving });
          this.arriving = undefined;
          return { method: call.method, response: ScanLockResponse.make({ error }) };
        }
        const locks = [...this.locks.values()]
          .sort((a, b) => (a.key < b.key ? -1 : 1))
          .filter(({ key, lockVersion }) => {
            const place = encodeMemcomparable(key);
            const inside =
              place >= region.startKey && (region.endKey === "" || place < region.endKey);
            return inside && key >= startKey && lockVersion <= maxVersion;
          });
        const response = ScanLockResponse.make({ locks: locks.slice(0, limit) });
        return { method: call.method, response };
      }
      case "KvCheckTxnStatus": {
        const fate = this.fates.get(call.request.lockTs);
        const { callerStartTs } = call.request;
        assert.is(callerStartTs, 0n, "nobody's commit is pushed");
        const response = CheckTxnStatusResponse.make({
          lockTtl: fate === "alive" ? 1e9 : 0,
          commitVersion: fate === "committed" ? call.request.lockTs + 1n : 0n,
        });
        return { method: call.method, response };
      }
      case "KvResolveLock":
        for (const key of call.request.keys) this.locks.delete(key);
        return { method: call.method, response: ResolveLockResponse.make() };
      default:
        throw new Error(`nobody scripted ${call.method}`);
    }
  }
}
