/** Three stores with two regions that meet at "m", and a scripted PD that orders merges. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import {
  RawGetRequest,
  RawPutRequest,
  SplitRegionRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { ScanRegionsResponse } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { epochOf, overlaps } from "../../../engine/region/descriptor.ts";
import { replicas, type StoreConfig } from "../../../engine/store/index.ts";
import { view } from "../../../engine/store/query.ts";
import { bytes, contextOf, said } from "./calls.ts";
import { ScriptedPlacement } from "./driver.ts";
import { Cluster, type Node } from "./harness.ts";

export class MergingPlacement extends ScriptedPlacement {
  announcedLevel: number = LATEST_LEVEL;
  answersScans = true;
  /** Repeated while the source has this version. */
  order: { readonly source: Region; readonly target: Region } | undefined;

  override answer(call: PdCall): PdReply {
    const known = [...this.regions.values()].map(({ region }) => region);
    for (const old of known) {
      const isReplaced = known.some(
        (other) => overlaps(old, other) && epochOf(other).version > epochOf(old).version,
      );
      if (isReplaced) this.regions.delete(old.id);
    }
    if (call.method === "ScanRegions") {
      const regionMetas = (this.answersScans ? known : [])
        .filter((region) => this.regions.has(region.id) && overlaps(region, call.request))
        .sort((a, b) => (a.startKey < b.startKey ? -1 : 1));
      return { method: call.method, response: ScanRegionsResponse.make({ regionMetas }) };
    }
    const reply = super.answer(call);
    if (reply.method === "StoreHeartbeat") {
      return { ...reply, response: { ...reply.response, featureLevel: this.announcedLevel } };
    }
    if (reply.method === "PutStore") {
      return { ...reply, response: { ...reply.response, featureLevel: this.announcedLevel } };
    }
    if (reply.method !== "RegionHeartbeat" || reply.response.regionId !== this.order?.source.id)
      return reply;
    const { source, target } = this.order;
    if (reply.response.regionEpoch?.version !== epochOf(source).version) return reply;
    return { ...reply, response: { ...reply.response, merge: { target } } };
  }
}

export class MergeCluster extends Cluster {
  override placement: MergingPlacement = new MergingPlacement();

  constructor(change: Partial<StoreConfig> = {}, level: number = LATEST_LEVEL) {
    super(3, change);
    this.placement.announcedLevel = level;
    this.run(6000);
    this.split("m");
    this.put("a", "left");
    this.put("z", "right");
    this.run(200);
  }

  split(key: string): void {
    const { node, replica } = this.leaderAt(key);
    const request = SplitRegionRequest.make({
      context: contextOf(replica),
      splitKeys: [key as Key],
      isRawKv: true,
    });
    assert.is(said(this.call(node, { method: "SplitRegion", request })), "done");
    this.run(2500);
  }

  put(key: string, value: string): void {
    const { node, replica } = this.leaderAt(key);
    const request = RawPutRequest.make({
      context: contextOf(replica),
      key: key as Key,
      value: bytes(value),
    });
    const reply = this.call(node, { method: "RawPut", request });
    assert.is(reply.method === "RawPut" && reply.response.regionError, undefined);
  }

  /** The value, or the region error. */
  get(key: string): string {
    const { node, replica } = this.leaderAt(key);
    const request = RawGetRequest.make({ context: contextOf(replica), key: key as Key });
    const reply = this.call(node, { method: "RawGet", request });
    if (reply.method !== "RawGet" || reply.response.regionError !== undefined) return said(reply);
    return String.fromCharCode(...reply.response.value);
  }

  /** Orders the region of the key `source` to merge into that of `target`. */
  orderMerge(source: string, target: string): void {
    this.placement.order = {
      source: this.leaderAt(source).replica.region,
      target: this.leaderAt(target).replica.region,
    };
  }

  until(what: string, holds: () => boolean): void {
    for (let waited = 0; !holds(); waited += 50) {
      assert.ok(waited < 60_000, `timed out: ${what}`);
      this.run(50);
    }
  }

  untilMerged(nodes: readonly Node[] = this.nodes): void {
    this.until("one region is left", () => nodes.every((node) => rangesOn(node) === "-"));
  }

  /** A node that leads neither of the two regions. */
  follower(): Node {
    const leaders = ["a", "z"].map((key) => this.leaderAt(key).node);
    return this.nodes.find((node) => !leaders.includes(node))!;
  }
}

/** Lists the store's ranges, as in `-m m-`. */
export const rangesOn = ({ state }: Node): string =>
  replicas(state!)
    .map(({ region }) => `${region.startKey}-${region.endKey}`)
    .sort((a, b) => (a < b ? -1 : 1))
    .join(" ");

/** The raw value in the node's own data. */
export const storedOn = ({ state, tables }: Node, key: string): string =>
  String.fromCharCode(...(view(state!, tables).get("default", key as Key) ?? []));
