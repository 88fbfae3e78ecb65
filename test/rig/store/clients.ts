/** A running test cluster, with shorthands for calls to the leader of a key. */
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { StoreConfig } from "../../../engine/store/index.ts";
import { bytes, contextOf } from "./calls.ts";
import { Cluster } from "./harness.ts";

export class RunningCluster extends Cluster {
  /** Methods of all calls to PD. */
  readonly pdCalls: string[] = [];
  /** The last minimum resolved timestamp of each store. */
  readonly resolved: Map<number, bigint> = new Map();

  constructor(
    stores: number,
    change: Partial<StoreConfig> = {},
    featureLevel: number = LATEST_LEVEL,
  ) {
    super(stores, change);
    const answer = this.placement.answer.bind(this.placement);
    this.placement.answer = (call) => {
      this.pdCalls.push(call.method);
      if (call.method === "ReportMinResolvedTS")
        this.resolved.set(call.request.storeId, call.request.minResolvedTs);
      const reply = answer(call);
      if (reply.method === "PutStore")
        return { ...reply, response: { ...reply.response, featureLevel } };
      return reply;
    };
    this.run(stores === 1 ? 2000 : 8000);
  }

  context(key: string = ""): kv.Context {
    return contextOf(this.leaderAt(key).replica);
  }

  send(call: TikvCall, key: string = ""): TikvReply {
    return this.call(this.leaderAt(key).node, call, 59_000);
  }

  put(keys: readonly string[], value: string = "v"): TikvReply {
    const pairs = keys.map((key) => kv.KvPair.make({ key: key as Key, value: bytes(value) }));
    const request = kv.RawBatchPutRequest.make({ context: this.context(keys[0]), pairs });
    return this.send({ method: "RawBatchPut", request }, keys[0]);
  }

  delete(keys: readonly string[]): void {
    const request = kv.RawBatchDeleteRequest.make({
      context: this.context(),
      keys: keys as Key[],
    });
    this.send({ method: "RawBatchDelete", request });
  }

  split(keys: readonly string[]): void {
    const request = kv.SplitRegionRequest.make({
      context: this.context(),
      splitKeys: keys as Key[],
    });
    this.send({ method: "SplitRegion", request });
    this.run(3000);
  }
}

export const numberedKeys = (count: number): Key[] =>
  Array.from({ length: count }, (_, i) => `k${String(i).padStart(4, "0")}` as Key);
