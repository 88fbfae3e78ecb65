import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import {
  Context,
  GetRequest,
  KvPair,
  RawBatchPutRequest,
  RawGetKeyTTLRequest,
  RawPutRequest,
  ScanLockRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { replicas } from "../../../engine/store/query.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { suite } from "../../harness.ts";
import { Cluster, testConfig } from "../../rig/store/harness.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("expired raw values");

const space = { ...testConfig(1).space, checkMs: 5000 };
const region = { ...testConfig(1).region, raw: { ttlEnabled: true } };

function contextOf({ node, replica }: ReturnType<Cluster["leaderAt"]>): {
  readonly node: Node;
  readonly context: Context;
} {
  const { region: of, peer } = replica;
  return { node, context: Context.make({ regionId: of.id, regionEpoch: of.regionEpoch, peer }) };
}

/** All keys that the store has, expired or not. */
function keysIn({ state, tables }: Node): readonly string[] {
  const bounds = { lower: EMPTY_KEY, upper: EMPTY_KEY };
  const cursor = stackView(stackOf(state!.storage), tables).cursor("default", bounds);
  const keys: string[] = [];
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) keys.push(cursor.key);
  return keys;
}

/** The scripted oracle stands still by itself. */
function passTime(cluster: Cluster, ms: number): void {
  cluster.placement.oracleMs! += ms;
  cluster.run(ms);
}

test("values that have expired are removed on all replicas, and no others", () => {
  const cluster = new Cluster(3, { region, space });
  cluster.run(8000);
  const { node, context } = contextOf(cluster.leaderAt(""));
  for (let i = 0; i < 100; i++) {
    const key = Key(`k${String(i).padStart(2, "0")}`);
    const ttl = [0n, 20n, 100_000n][i % 3]!;
    const request = RawPutRequest.make({ context, key, value: new Uint8Array(3), ttl });
    cluster.call(node, { method: "RawPut", request });
  }
  assert.is(keysIn(node).length, 100);
  passTime(cluster, 60_000);
  for (const each of cluster.nodes) {
    const left = keysIn(each).map((key) => Number(key.slice(1)) % 3);
    assert.equal([left.length, left.includes(1)], [67, false]);
  }
});

test("expired values make room on a full disk, more of them than are looked at in a tick", () => {
  const throttle = { ...testConfig(1).throttle, reserveBytes: 2 << 20 };
  const cluster = new Cluster(1, { region, space, throttle, memtableBytes: 1 << 20 });
  cluster.run(5000);
  const { node, context } = contextOf(cluster.leaderAt(""));
  const pairs = Array.from({ length: 5000 }, (_, i) =>
    KvPair.make({ key: Key(`k${i}`), value: new Uint8Array(3) }),
  );
  const request = RawBatchPutRequest.make({ context, pairs, ttls: [20n] });
  cluster.call(node, { method: "RawBatchPut", request });
  assert.is(keysIn(node).length, 5000);
  const { disk } = node;
  disk.become({ ...HEALTHY_DISK, capacityBytes: disk.usedBytes + (1 << 20) });
  passTime(cluster, 60_000);
  assert.equal(keysIn(node), []);
});

test("transactions are refused where raw values expire: their values would be taken for raw ones", () => {
  const cluster = new Cluster(1, { region });
  cluster.run(5000);
  const { node, context } = contextOf(cluster.leaderAt(""));
  const request = GetRequest.make({ context, key: Key("k"), version: 1n });
  const reply = cluster.call(node, { method: "KvGet", request });
  const error = reply.method === "KvGet" ? reply.response.error?.abort : undefined;
  assert.match(error ?? "", "transactions are not supported when storage.enable-ttl is set");
  // Who collects garbage finds no locks, and goes on.
  const scan = ScanLockRequest.make({ context, maxVersion: 1n, limit: 1 });
  const found = cluster.call(node, { method: "KvScanLock", request: scan });
  assert.ok(found.method === "KvScanLock" && found.response.error === undefined);
});

test("a value expires by the oracle's time, and stays expired if that goes back", () => {
  const cluster = new Cluster(1, { region });
  cluster.placement.oracleMs = cluster.now.wallMs - 3_600_000;
  cluster.run(5000);
  const { node, context } = contextOf(cluster.leaderAt(""));
  const key = Key("k");
  const expiresAt = Math.floor(cluster.placement.oracleMs / 1000) + 300;
  const pairs = [KvPair.make({ key, value: new Uint8Array(3), expiresAt })];
  const put = RawBatchPutRequest.make({ context, pairs });
  cluster.call(node, { method: "RawBatchPut", request: put });
  const secondsLeft = (oracleStepMs: number): number | undefined => {
    cluster.placement.oracleMs! += oracleStepMs;
    passTime(cluster, 20_000);
    const request = RawGetKeyTTLRequest.make({ context, key });
    const reply = cluster.call(node, { method: "RawGetKeyTTL", request });
    assert.ok(reply.method === "RawGetKeyTTL" && reply.response.regionError === undefined);
    return reply.response.notFound ? undefined : Number(reply.response.ttl);
  };
  assert.ok(Math.abs(secondsLeft(0)! - 280) <= 20);
  assert.equal([secondsLeft(600_000), secondsLeft(-600_000)], [undefined, undefined]);
});

/** From now on, the TSO requests of `nodes` wait. The result answers them. */
function holdOracle(cluster: Cluster, nodes: readonly Node[]): () => void {
  const perform = cluster.perform.bind(cluster);
  const held: (() => void)[] = [];
  cluster.perform = (node, effects) => {
    for (const effect of effects) {
      const isTso = effect.type === "ask_placement" && effect.call.method === "Tso";
      if (isTso && nodes.includes(node)) held.push(() => perform(node, [effect]));
      else perform(node, [effect]);
    }
  };
  return () => {
    cluster.perform = perform;
    for (const answer of held) answer();
    cluster.settle();
  };
}

function withValue(stores: number): Cluster {
  const cluster = new Cluster(stores, { region });
  cluster.run(8000);
  const { node, context } = contextOf(cluster.leaderAt(""));
  const request = RawPutRequest.make({ context, key: Key("k"), value: Uint8Array.of(1), ttl: 60n });
  cluster.call(node, { method: "RawPut", request });
  return cluster;
}

/** Asks as soon as the region has a leader. */
function stateOfValue(cluster: Cluster): "live" | "expired" | "retry" {
  const leads = ({ state }: Node): boolean =>
    state !== undefined && replicas(state).some(({ raft }) => isLeader(raft));
  while (!cluster.nodes.some(leads)) cluster.run(50);
  const { node, context } = contextOf(cluster.leaderAt(""));
  const request = RawGetKeyTTLRequest.make({ context, key: Key("k") });
  const reply = cluster.call(node, { method: "RawGetKeyTTL", request });
  assert.ok(reply.method === "RawGetKeyTTL");
  const { regionError, notFound } = reply.response;
  return regionError !== undefined ? "retry" : notFound ? "expired" : "live";
}

test("a value stays expired under a new leader that has not seen the oracle jump ahead", () => {
  const cluster = withValue(3);
  const { node } = cluster.leaderAt("");
  const release = holdOracle(
    cluster,
    cluster.nodes.filter((other) => other !== node),
  );
  cluster.placement.oracleMs! += 600_000;
  passTime(cluster, 16_000);
  assert.is(stateOfValue(cluster), "expired");
  cluster.crash(node);
  assert.is(stateOfValue(cluster), "retry");
  release();
  assert.is(stateOfValue(cluster), "expired");
});

test("while PD is down, a new leader serves after a second, and values still expire", () => {
  const cluster = withValue(3);
  holdOracle(cluster, cluster.nodes);
  cluster.crash(cluster.leaderAt("").node);
  stateOfValue(cluster);
  cluster.run(1000);
  assert.is(stateOfValue(cluster), "live");
  cluster.run(60_000);
  assert.is(stateOfValue(cluster), "expired");
});

test("a store that restarts returns no expired value before it has the oracle's time", () => {
  const cluster = withValue(1);
  const [node] = cluster.nodes as [Node];
  cluster.placement.oracleMs! += 600_000;
  const release = holdOracle(cluster, [node]);
  cluster.crash(node);
  cluster.start(node);
  cluster.run(5000);
  assert.is(stateOfValue(cluster), "retry");
  release();
  assert.is(stateOfValue(cluster), "expired");
});

test.run();
