/** Clusters whose data lies in small tables, and ways to damage those. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import {
  Context,
  RawGetRequest,
  RawPutRequest,
  SplitRegionRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { type Replica, type StoreConfig } from "../../../engine/store/index.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { Cluster, testConfig, type Node } from "./harness.ts";
import { MergingPlacement } from "./merge-cluster.ts";

export const bytes = (text: string): Uint8Array => Uint8Array.from(text, (c) => c.charCodeAt(0));
export const context = ({ region, peer }: Replica, replicaRead: boolean = false): Context =>
  Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer, replicaRead });
export const valueOf = (i: number): string => `${i}`.padEnd(60, ".");
export const keyOf = (i: number): string => `k${String(i).padStart(3, "0")}`;

type RegionError = { readonly regionError?: { readonly regionNotFound?: unknown } };
const isNotFound = ({ response }: TikvReply): boolean =>
  (response as RegionError).regionError?.regionNotFound !== undefined;

export function put(cluster: Cluster, key: string, value: string): void {
  const { node, replica } = cluster.leaderAt(key);
  const request = RawPutRequest.make({
    context: context(replica),
    key: key as Key,
    value: bytes(value),
  });
  const { response } = cluster.call(node, { method: "RawPut", request });
  assert.equal((response as RegionError).regionError, undefined);
}

/** What the replica on `node` answers for `key`: the value, or the kind of refusal. */
export function get(cluster: Cluster, node: Node, key: string): string {
  const replica = cluster.replicaAt(node, key);
  const request = RawGetRequest.make({
    context: context(replica, !isLeader(replica.raft)),
    key: key as Key,
  });
  const reply = cluster.call(node, { method: "RawGet", request });
  if (isNotFound(reply)) return "region not found";
  if (reply.method !== "RawGet") throw new Error(reply.method);
  assert.equal(reply.response.regionError, undefined);
  return String.fromCharCode(...reply.response.value);
}

/** Cuts the one region before these keys. */
export function split(cluster: Cluster, ...before: readonly number[]): void {
  const { node, replica } = cluster.leaderAt("");
  const request = SplitRegionRequest.make({
    context: context(replica),
    splitKeys: before.map(keyOf) as Key[],
    isRawKv: true,
  });
  cluster.call(node, { method: "SplitRegion", request });
}

/** Blocks of a few keys, and nothing remembered of them: what rots is met at the next read. */
const { storage } = testConfig(1);
const { lsm } = storage;
const SETTINGS = {
  cacheBytes: 0,
  storage: { ...storage, lsm: { ...lsm, table: { ...lsm.table, blockBytes: 256 } } },
};

/** A cluster whose data lies in tables, and the nodes of its leader and of a follower. */
export function filled(
  stores: number,
  settings: Partial<StoreConfig> = {},
): { cluster: Cluster; leader: Node; follower: Node } {
  const cluster = new Cluster(stores, { ...SETTINGS, ...settings });
  cluster.placement = new MergingPlacement();
  cluster.run(8000);
  for (let i = 0; i < 100; i++) put(cluster, keyOf(i), valueOf(i));
  cluster.run(1000);
  const { node: leader } = cluster.leaderAt("");
  const follower = cluster.nodes.find((node) => node !== leader) ?? leader;
  return { cluster, leader, follower };
}

export function tablesOf({ state }: Node): readonly TableMeta[] {
  const { version } = stackOf(state!.storage);
  return version.levels.default.flat();
}

/** Rots the first block of every table of `node` that begins below this key. */
export function rot(node: Node, below = "z"): readonly TableMeta[] {
  const tables = tablesOf(node).filter(({ entries, smallest }) => entries > 0 && smallest < below);
  assert.ok(tables.length > 0, "there are tables to rot");
  for (const { number } of tables) node.disk.flip(tableFile(number), 40, 0xff);
  return tables;
}

/** Reads keys at `node` until one of them meets the damage. */
export function meetDamage(cluster: Cluster, node: Node): void {
  for (let i = 0; i < 100; i++) if (get(cluster, node, keyOf(i)) === "region not found") return;
  assert.unreachable("the damage was met");
}
