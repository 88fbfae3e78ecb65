import * as assert from "uvu/assert";
import { composeTimestamp, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { replicas } from "../../../engine/store/index.ts";
import { storeId } from "../../../engine/store/query.ts";
import { suite } from "../../harness.ts";
import { contextOf, getCall, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: hibernation");

const REGIONS = 6;

function idleCluster(): RunningCluster {
  const config = { hibernation: { idleMs: 1000, checkMs: 3000 }, resolveMs: 1000 };
  const cluster = new RunningCluster(3, config);
  cluster.split(numberedKeys(REGIONS - 1));
  // Tables made for the first snapshots keep their region awake for a while.
  cluster.run(12_000);
  return cluster;
}

const awake = ({ nodes }: RunningCluster): number[] =>
  nodes.flatMap(({ state }) => state?.replicas.activity.awake.size ?? []);

const followerOf = (cluster: RunningCluster): Node =>
  cluster.nodes.find((node) => node !== cluster.leaderAt("a").node)!;

function recordMessages(cluster: RunningCluster): Set<string> {
  const types = new Set<string>();
  for (const node of cluster.nodes) {
    node.misses = ({ type }) => {
      types.add(type);
      return false;
    };
  }
  return types;
}

test("idle regions send no Raft messages, and a twentieth of their heartbeats", () => {
  const cluster = idleCluster();
  const types = recordMessages(cluster);
  cluster.pdCalls.length = 0;
  cluster.run(21_000);
  assert.equal(awake(cluster), [0, 0, 0]);
  assert.not(types.has("raft"));
  assert.is(cluster.pdCalls.filter((method) => method === "RegionHeartbeat").length, REGIONS);
  assert.not(cluster.pdCalls.includes("GetRegionByID"));
});

test("a leader does not hibernate while its appends to a live follower are paused", () => {
  const cluster = new RunningCluster(3, { hibernation: { idleMs: 1000, checkMs: 3000 } });
  cluster.run(12_000);
  cluster.put(["a"]);
  cluster.run(300);
  const { node } = cluster.leaderAt("a");
  const follower = followerOf(cluster);
  follower.misses = ({ type }) => type === "raft";
  node.inbox.push({ type: "unreachable", store: storeId(follower.state!)! });
  cluster.run(1000);
  follower.misses = () => false;
  cluster.run(10_000);
  const states = cluster.leaderAt("a").replica.raft.peers.map(({ state }) => state);
  assert.equal(states, ["replicate", "replicate"]);
  assert.equal(awake(cluster), [0, 0, 0]);
});

test("a follower that misses a leader check asks PD about its membership, and stays asleep", () => {
  const cluster = new RunningCluster(3, { hibernation: { idleMs: 1000, checkMs: 10_000 } });
  cluster.run(12_000);
  followerOf(cluster).misses = (message) =>
    message.type === "hibernate_request" && message.regions.length > 0;
  cluster.pdCalls.length = 0;
  for (let s = 0; s < 30 && !cluster.pdCalls.includes("GetRegionByID"); s++) cluster.run(1000);
  assert.ok(cluster.pdCalls.includes("GetRegionByID"));
  assert.equal(awake(cluster), [0, 0, 0]);
});

test("regions fail over without a request, and a store that returns catches up", () => {
  const cluster = idleCluster();
  const { node } = cluster.leaderAt("a");
  cluster.crash(node);
  cluster.run(4000);
  for (const key of ["a", "z"]) {
    assert.is(said(cluster.send(prewriteCall(cluster.context(key), key, "v", LATE), key)), "done");
  }
  cluster.run(4000);
  assert.equal(awake(cluster), [0, 0]);
  const { applied } = cluster.leaderAt("a").replica;
  cluster.start(node);
  cluster.run(20_000);
  assert.is(cluster.replicaAt(node, "a").applied, applied);
  assert.equal(awake(cluster), [0, 0, 0]);
});

test("a follower's restart causes no election", () => {
  const cluster = idleCluster();
  const { term } = cluster.leaderAt("a").replica.raft;
  const node = followerOf(cluster);
  cluster.crash(node);
  cluster.start(node);
  cluster.run(8000);
  assert.is(cluster.leaderAt("a").replica.raft.term, term);
  assert.equal(awake(cluster), [0, 0, 0]);
});

const staleRead = (cluster: RunningCluster, node: Node, ms: number): string => {
  const context = { ...contextOf(cluster.replicaAt(node, "a")), staleRead: true };
  return said(cluster.call(node, getCall(context, "a", composeTimestamp(ms, 0))));
};

test("stale reads advance on hibernating followers, and every store reports to PD", () => {
  const cluster = idleCluster();
  const node = followerOf(cluster);
  assert.ok(replicas(node.state!).every(({ raft }) => raft.role === "follower"));
  assert.match(staleRead(cluster, node, 5000), "data is not ready");
  cluster.placement.oracleMs = 6000;
  cluster.run(1500);
  assert.is(staleRead(cluster, node, 5000), "none");
  assert.equal(awake(cluster), [0, 0, 0]);
  assert.equal(
    [...cluster.resolved.values()].map((ts) => physicalOf(Timestamp(ts))),
    [6000, 6000, 6000],
  );
});

test("a hibernating leader resolves no timestamp that a quorum has not confirmed", () => {
  const cluster = idleCluster();
  const { node } = cluster.leaderAt("a");
  node.misses = () => true;
  // Its lease ends.
  cluster.run(1000);
  cluster.placement.oracleMs = 6000;
  cluster.run(3000);
  assert.match(staleRead(cluster, node, 5000), "data is not ready");
});

test.run();
