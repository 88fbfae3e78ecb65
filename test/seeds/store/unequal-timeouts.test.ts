import * as assert from "uvu/assert";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import { suite } from "../../harness.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { Cluster, type Node, testConfig } from "../../rig/store/harness.ts";

const test = suite("store: unequal election timeouts");

const HIBERNATING = { hibernation: { idleMs: 1000, checkMs: 60_000 } };

function restartWith(cluster: RunningCluster, node: Node, electionMs: number): void {
  const { region } = node.config;
  const raft = { ...region.raft, electionMs, leaseMs: 0.8 * electionMs };
  node.config = { ...node.config, region: { ...region, raft } };
  cluster.start(node);
}

/** The first store leads. */
function clusterWith(timeouts: readonly number[], change = {}): RunningCluster {
  const cluster = new RunningCluster(3, change);
  cluster.run(12_000);
  for (const [i, node] of cluster.nodes.entries()) restartWith(cluster, node, timeouts[i]!);
  cluster.run(3 * Math.max(...timeouts));
  const first = cluster.nodes[0]!;
  const { region } = cluster.leaderAt("a").replica;
  cluster.placement.leaders.set(region.id, first.state!.identity!.store);
  // A hibernating leader reports, and so gets the order, once in 20 intervals.
  cluster.run(30 * first.config.regionHeartbeatMs);
  cluster.placement.leaders.clear();
  assert.is(cluster.leaderAt("a").node, first);
  return cluster;
}

const hasLease = (cluster: RunningCluster, node: Node): boolean =>
  leaseValid(
    creditedRaft(node.state!.replicas.activity, cluster.replicaAt(node, "a"), cluster.nowMs),
    cluster.nowMs,
  );

/** Cuts the leader off. Returns when its lease ended, and when another store was elected. */
function isolateLeader(
  cluster: RunningCluster,
  afterCut: (follower: Node) => void = () => {},
): { leaseMs: number; electedMs: number } {
  const [leader, ...followers] = cluster.nodes as [Node, Node, Node];
  assert.ok(hasLease(cluster, leader));
  const since = cluster.nowMs;
  leader.misses = () => true;
  const perform = cluster.perform.bind(cluster);
  cluster.perform = (node, effects) =>
    perform(node, node === leader ? effects.filter(({ type }) => type !== "send") : effects);
  followers.forEach(afterCut);
  let leaseMs = 0;
  while (followers.every((node) => cluster.replicaAt(node, "a").raft.role !== "leader")) {
    assert.ok(cluster.nowMs - since < 30_000, "a leader is elected");
    cluster.run(50);
    if (hasLease(cluster, leader)) leaseMs = cluster.nowMs - since;
  }
  return { leaseMs, electedMs: cluster.nowMs - since };
}

function within(ms: number, least: number, most: number): void {
  assert.ok(ms >= least && ms <= most, `${ms} ms is not from ${least} to ${most}`);
}

for (const [kind, change] of [
  ["awake", {}],
  ["hibernating", HIBERNATING],
] as const) {
  test(`${kind}: a long lease is cut to the followers' promises`, () => {
    const { leaseMs, electedMs } = isolateLeader(clusterWith([5000, 1000, 1000], change));
    within(leaseMs, 500, 800);
    within(electedMs, 850, 5000);
  });

  test(`${kind}: followers with a short timeout shorten the lease, and fail over early`, () => {
    const { leaseMs, electedMs } = isolateLeader(clusterWith([1000, 300, 300], change));
    within(leaseMs, 50, 240);
    within(electedMs, 250, 950);
  });

  test(`${kind}: a restart with a shorter timeout keeps the longer promise`, () => {
    const cluster = clusterWith([5000, 5000, 5000], change);
    const { leaseMs, electedMs } = isolateLeader(cluster, (node) => {
      restartWith(cluster, node, 1000);
      cluster.run(200);
      restartWith(cluster, node, 1000);
    });
    within(leaseMs, 3500, 4000);
    within(electedMs, 5000, 12_000);
  });
}

test("a store forgets the longer promise once it has expired", () => {
  const cluster = clusterWith([5000, 5000, 5000]);
  const node = cluster.nodes[1]!;
  restartWith(cluster, node, 1000);
  assert.is(node.state!.promises.extraMs, 4000);
  cluster.run(5200);
  restartWith(cluster, node, 1000);
  assert.is(node.state!.promises.extraMs, 0);
});

test("a store states a longer promise only when that length is durable", () => {
  const cluster = clusterWith([1000, 1000, 1000]);
  const node = cluster.nodes[1]!;
  restartWith(cluster, node, 5000);
  cluster.run(500);
  node.stalled = true;
  cluster.run(2000);
  assert.is(node.state!.promises.statedMs, undefined);
  cluster.unstall(node);
  cluster.run(100);
  assert.is(node.state!.promises.statedMs, 5000);
});

test("an empty store writes nothing while it waits for PD, and joins afterwards", () => {
  const { region } = testConfig(1);
  const raft = { ...region.raft, electionMs: 3000 };
  const cluster = new Cluster(1, { region: { ...region, raft } });
  const [{ placement }, node] = [cluster, cluster.nodes[0]!];
  const answer = placement.answer.bind(placement);
  placement.answer = (call) => {
    const reply = answer(call);
    if (reply.method === "IsBootstrapped") Object.assign(reply.response, { featureLevel: 10 });
    return reply;
  };
  cluster.beforeOperation = () => assert.unreachable("the store writes");
  cluster.run(120_000);
  assert.is(node.state!.identity, undefined);
  placement.answer = answer;
  cluster.beforeOperation = () => {};
  cluster.run(10_000);
  assert.is(node.state!.promises.storedMs, 3000);
});

test.run();
