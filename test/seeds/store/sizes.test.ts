import * as assert from "uvu/assert";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import type { LogIndex, PeerId } from "../../../engine/base/ids.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { decodeKey, encodeKey } from "../../../engine/mvcc/keys.ts";
import { RawGetRequest, RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import {
  type RegionHeartbeatRequest,
  RegionHeartbeatResponse,
  SplitRegion,
  type UnsplittableRegion,
} from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import { isDecodable } from "../../../engine/region/borders.ts";
import { containsKey } from "../../../engine/region/descriptor.ts";
import { withReplica } from "../../../engine/region/replica.ts";
import { replicas, type StoreConfig } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import {
  bytes,
  commitCall,
  contextOf,
  getCall,
  LATE,
  prewriteCall,
  said,
} from "../../rig/store/calls.ts";
import { Cluster, testConfig } from "../../rig/store/harness.ts";

const test = suite("splits by size");

const TARGET = 4000;
const MAX = 6000;
const SPLIT: StoreConfig["split"] = {
  checkMs: 500,
  bytes: { max: MAX, target: TARGET },
  keys: { max: 1e9, target: 1e9 },
  atOnce: 3,
};

/** A cluster, and what it asks of the placement driver. */
function watched(
  split: Partial<StoreConfig["split"]>,
  blockBytes: number = 256,
): { cluster: Cluster; asked: PdCall[] } {
  const { storage } = testConfig(1);
  const table = { ...storage.lsm.table, blockBytes };
  const cluster = new Cluster(3, {
    split: { ...SPLIT, ...split },
    storage: { ...storage, lsm: { ...storage.lsm, table } },
  });
  const { placement } = cluster;
  const asked: PdCall[] = [];
  const answer = placement.answer.bind(placement);
  placement.answer = (call) => {
    asked.push(call);
    return answer(call);
  };
  cluster.run(8000);
  return { cluster, asked };
}

const splitsIn = (asked: readonly PdCall[]): readonly PdCall[] =>
  asked.filter(({ method }) => method === "AskBatchSplit");

const name = (i: number): Key => `key ${String(i).padStart(4, "0")}` as Key;

function put(cluster: Cluster, key: Key, value: string): void {
  const { node, replica } = cluster.leaderAt(key);
  const request = RawPutRequest.make({ context: contextOf(replica), key, value: bytes(value) });
  const reply = cluster.call(node, { method: "RawPut", request });
  assert.is(reply.method === "RawPut" && reply.response.regionError, undefined);
}

function commit(cluster: Cluster, key: Key, value: string, at: bigint): void {
  const { node, replica } = cluster.leaderAt(encodeKey(key));
  const context = contextOf(replica);
  assert.is(said(cluster.call(node, prewriteCall(context, key, value, at))), "done");
  assert.is(said(cluster.call(node, commitCall(context, key, at, at + 1n))), "done");
}

/** All regions, each as its leader has it, in order. They hold every key once. */
function regionsOf(cluster: Cluster): readonly Region[] {
  const regions: Region[] = [];
  for (let key = EMPTY_KEY; ;) {
    const { region } = cluster.leaderAt(key).replica;
    regions.push(region);
    if (region.endKey === EMPTY_KEY) return regions;
    key = region.endKey;
  }
}

/** The regions that the stores report in their last heartbeats. */
function unsplittable(asked: readonly PdCall[]): readonly UnsplittableRegion[] {
  const byStore = new Map<number, readonly UnsplittableRegion[]>();
  for (const { method, request } of asked)
    if (method === "StoreHeartbeat")
      byStore.set(request.stats!.storeId, request.load!.unsplittableRegions);
  return [...byStore.values()].flat();
}

const SESSIONS = Array.from({ length: 150 }, (_, i) => `sessions/${1000 + i}` as Key);

/** The greatest number of `SESSIONS` in one region. */
const mostSessions = (cluster: Cluster): number =>
  Math.max(
    ...regionsOf(cluster).map(
      (region) => SESSIONS.filter((key) => containsKey(region, key)).length,
    ),
  );

/** A cluster with the raw keys `SESSIONS`, and transactional keys on both sides of them. */
function mixed(split: Partial<StoreConfig["split"]>): Cluster {
  const { cluster, asked } = watched({ rawBorders: false, ...split });
  for (const key of ["account/1", "user/1"]) commit(cluster, key as Key, "x", 10n);
  for (const key of SESSIONS) put(cluster, key, "x".repeat(100));
  cluster.run(4000);
  assert.equal(unsplittable(asked), []);
  return cluster;
}

const UNLIMITED = { max: 1e9, target: 1e9 };

test("raw keys with a long prefix are split although their region has transactional keys", () => {
  for (const split of [
    {},
    { bytes: UNLIMITED, keys: { max: 60, target: 40 } },
    { rawBorders: true },
  ]) {
    const cluster = mixed(split);
    assert.ok(mostSessions(cluster) <= 70, `${mostSessions(cluster)} keys`);
    if ("rawBorders" in split) continue;
    for (const key of ["account/1", "user/1"]) {
      const { region } = cluster.leaderAt(encodeKey(key as Key)).replica;
      assert.ok(isDecodable(region.startKey) && isDecodable(region.endKey));
    }
  }
});

/** PD answers the next region heartbeat with that order. */
function orderSplitInHalf({ placement }: Cluster): void {
  const answer = placement.answer.bind(placement);
  placement.answer = (call) => {
    if (call.method !== "RegionHeartbeat") return answer(call);
    placement.answer = answer;
    const { region, leader } = call.request;
    const response = RegionHeartbeatResponse.make({
      regionId: region!.id,
      regionEpoch: region!.regionEpoch,
      targetPeer: leader,
      splitRegion: SplitRegion.make(),
    });
    return { method: call.method, response };
  };
}

test("an order to split such a region in half divides its raw keys", () => {
  const cluster = mixed({ bytes: UNLIMITED });
  orderSplitInHalf(cluster);
  cluster.run(4000);
  assert.ok(mostSessions(cluster) <= 90, `${mostSessions(cluster)} keys`);
});

test("raw keys that look like versions of one key are reported, or split with raw borders", () => {
  for (const rawBorders of [false, true]) {
    const { cluster, asked } = watched({ rawBorders });
    for (let i = 0; i < 100; i++)
      put(cluster, (encodeKey(name(0)) + name(i)) as Key, "x".repeat(100));
    cluster.run(4000);
    assert.is(unsplittable(asked).length, rawBorders ? 0 : 1);
    assert.is(regionsOf(cluster).length > 1, rawBorders);
  }
});

test("a region that grows too large is split into parts that are not, and nothing is lost", () => {
  const { cluster, asked } = watched({});
  for (let i = 0; i < 200; i++) put(cluster, name((i * 77) % 200), "x".repeat(100));
  cluster.run(8000);
  const regions = regionsOf(cluster);
  assert.ok(regions.length >= 4 && regions.length <= 8, `${regions.length} regions`);
  for (let i = 0; i < 200; i++) {
    const { node, replica } = cluster.leaderAt(name(i));
    const request = RawGetRequest.make({ context: contextOf(replica), key: name(i) });
    const reply = cluster.call(node, { method: "RawGet", request });
    assert.is(reply.method === "RawGet" && reply.response.value.length, 100);
  }
  for (const { state } of cluster.nodes) assert.is(replicas(state!).length, regions.length);
  // The placement driver knows what each holds.
  const sizes = new Map<number, RegionHeartbeatRequest>();
  for (const { method, request } of asked) {
    if (method === "RegionHeartbeat") sizes.set(request.region?.id ?? 0, request);
  }
  const heard = regions.map(({ id }) => sizes.get(id)!);
  for (const { approximateSize } of heard) {
    assert.ok(approximateSize > 0 && approximateSize < MAX, `${approximateSize} bytes`);
  }
  const keys = heard.reduce((sum, { approximateKeys }) => sum + approximateKeys, 0);
  assert.ok(keys > 180 && keys < 220, `${keys} keys`);
  const before = splitsIn(asked).length;
  cluster.run(5000);
  assert.is(splitsIn(asked).length, before, "it does not go on without new data");
});

test("a region that cannot be divided is not split repeatedly", () => {
  const { cluster, asked } = watched({}, 1 << 20);
  for (let i = 0; i < 200; i++) put(cluster, name((i * 77) % 200), "x".repeat(100));
  cluster.run(20_000);
  const { length } = splitsIn(asked);
  put(cluster, name(200), "x");
  cluster.run(5000);
  assert.is(splitsIn(asked).length, length);
  assert.ok(regionsOf(cluster).length <= 6);
});

test("a region with too many keys is split, however small they are", () => {
  const { cluster } = watched({ bytes: { max: 1e9, target: 1e9 }, keys: { max: 60, target: 40 } });
  for (let i = 0; i < 90; i++) put(cluster, name(i), "");
  cluster.run(3000);
  assert.is(regionsOf(cluster).length, 2);
});

test("versions of a key stay in one region, whose border clients can decode", () => {
  const { cluster } = watched({});
  for (let at = 10n; at < 200n; at += 10n) {
    for (let i = 0; i < 8; i++) commit(cluster, name(i), `${at} ${"x".repeat(300)}`, at);
    cluster.run(100);
  }
  cluster.run(5000);
  const regions = regionsOf(cluster);
  assert.ok(regions.length >= 4, `${regions.length} regions`);
  for (const { startKey } of regions.slice(1)) {
    assert.type(decodeKey(startKey), "string");
  }
  for (let i = 0; i < 8; i++) {
    for (const at of [11n, 101n, LATE]) {
      const { node, replica } = cluster.leaderAt(encodeKey(name(i)));
      const reply = cluster.call(node, getCall(contextOf(replica), name(i), at));
      if (reply.method !== "KvGet") throw new Error(reply.method);
      const found = String.fromCharCode(...reply.response.value).split(" ")[0];
      assert.is(found, at === LATE ? "190" : String(at - 1n));
    }
  }
});

/** A cluster whose tables hold 40 objects with 4 revisions each, in keys that differ early. */
function withRevisions(split: Partial<StoreConfig["split"]>): [Cluster, Set<Key>] {
  const { cluster } = watched({ rawBorders: false, ...split });
  const stored = new Set<Key>();
  for (let i = 0; i < 160; i++) {
    const key = `${name(i % 40)}$${i}, and a long end` as Key;
    commit(cluster, key, "x".repeat(300), BigInt(10 + 2 * i));
    stored.add(encodeKey(key));
  }
  cluster.run(4000);
  return [cluster, stored];
}

function assertStoredBorders(cluster: Cluster, stored: ReadonlySet<Key>, least: number): void {
  const borders = regionsOf(cluster)
    .slice(1)
    .map(({ startKey }) => startKey);
  assert.ok(borders.length >= least, `${borders.length} borders`);
  assert.equal(
    borders.filter((border) => !stored.has(border)),
    [],
  );
}

test("the borders of splits by size are stored keys", () => {
  assertStoredBorders(...withRevisions({}), 8);
});

test("so are raw borders", () => {
  const { cluster } = watched({ rawBorders: true });
  const stored = new Set(Array.from({ length: 200 }, (_, i) => `${name(i)}, a long end` as Key));
  for (const key of stored) put(cluster, key, "x".repeat(300));
  cluster.run(4000);
  assertStoredBorders(cluster, stored, 8);
});

test("one order splits in half at a stored key, although no block is cached", () => {
  const [cluster, stored] = withRevisions({ bytes: UNLIMITED });
  const { node } = cluster.leaderAt("");
  assert.ok(node.state!.storage.tree.version.levels.write.flat().length > 0);
  cluster.slowDown(node, 0);
  orderSplitInHalf(cluster);
  cluster.run(4000);
  assertStoredBorders(cluster, stored, 1);
});

test("a region of one large key is left as it is, and reported", () => {
  const { cluster, asked } = watched({});
  for (let at = 10n; at < 400n; at += 10n) commit(cluster, name(0), "x".repeat(300), at);
  cluster.run(5000);
  assert.is(regionsOf(cluster).length, 1);
  assert.equal(splitsIn(asked), []);
  assert.equal(unsplittable(asked), [
    { regionId: regionsOf(cluster)[0]!.id, key: encodeKey(name(0)) },
  ]);
  // What comes behind it is too little to have a region of its own.
  for (let i = 1; i < 4; i++) {
    commit(cluster, name(i), "x", 1000n);
    cluster.run(2000);
  }
  assert.equal(splitsIn(asked), []);
});

test("a split waits for a follower that needs a snapshot, though not for ever", () => {
  const splitsWithin = (isWanted: boolean, ms: number): number => {
    const { cluster, asked } = watched({});
    const { node, replica } = cluster.leaderAt(name(0));
    const { state } = node;
    const to = replica.region.peers.find(({ id }) => id !== replica.peer.id)?.id as PeerId;
    if (state === undefined) throw new Error("the leader is up");
    const never = { to, atLeast: 1e9 as LogIndex, since: 0, sending: undefined };
    const waited = withReplica(replica, { outgoing: isWanted ? [never] : [] });
    const byId = idMap.set(state.replicas.byId, replica.region.id, waited);
    node.state = { ...state, replicas: { ...state.replicas, byId } };
    for (let i = 0; i < 4; i++) put(cluster, name(i), "x".repeat(2500));
    cluster.run(ms);
    return splitsIn(asked).length;
  };
  assert.equal([splitsWithin(false, 1000), splitsWithin(true, 1000)], [1, 0]);
  assert.is(splitsWithin(true, 2500), 1);
});

test("nothing is asked for while a split is under way", () => {
  const { cluster, asked } = watched({ checkMs: 50 });
  const { node } = cluster.leaderAt(name(0));
  for (let i = 0; i < 40; i++) put(cluster, name(i), "x".repeat(100));
  const before = splitsIn(asked).length;
  for (let i = 40; i < 80; i++) put(cluster, name(i), "x".repeat(30));
  assert.is(before, splitsIn(asked).length, "it is not too large yet");
  // The followers take nothing more, so that the split stays in the leader's log.
  for (const other of cluster.nodes) {
    if (other !== node) other.misses = () => true;
  }
  cluster.run(900);
  assert.is(splitsIn(asked).length, before + 1);
});

test.run();
