import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { RawGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { graceMs, isOverloaded, NO_DELAYS, withDelay } from "../../../engine/raft/delays.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import type { StoreInput } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";

const test = suite("store: timeouts adapt to delays");

const HIBERNATING = { hibernation: { idleMs: 1000, checkMs: 60_000 } };

interface Group {
  readonly cluster: Cluster;
  readonly leader: Node;
  readonly followers: readonly Node[];
}

let idle: Cluster | undefined;

/** Tables made for the first snapshots keep their region awake for a while. */
function idleCluster(): Cluster {
  const cluster = new RunningCluster(3, HIBERNATING);
  cluster.run(12_000);
  return cluster;
}

function group(cluster: Cluster = (idle ??= idleCluster()).fork()): Group {
  const leader = cluster.leaderAt("a").node;
  return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) };
}

/** As in Node's event loop, a store that resumes handles its tick before the waiting messages. */
function pause(cluster: Cluster, nodes: readonly Node[], ms: number): void {
  const waiting = nodes.map((): StoreInput[] => []);
  const perform = cluster.perform.bind(cluster);
  cluster.perform = (node, effects) => {
    perform(node, effects);
    for (const [i, { inbox }] of nodes.entries()) waiting[i]!.push(...inbox.splice(0));
  };
  for (const end = cluster.nowMs + ms; cluster.nowMs < end; cluster.nowMs += 50) {
    for (const node of cluster.nodes) if (!nodes.includes(node)) node.inbox.push({ type: "tick" });
    cluster.settle();
  }
  cluster.perform = perform;
  for (const [i, { inbox }] of nodes.entries()) inbox.push({ type: "tick" }, ...waiting[i]!);
  cluster.run(300);
}

function overload({ cluster }: Group): void {
  for (let i = 0; i < 2; i++) pause(cluster, cluster.nodes, 1800);
}

const terms = ({ cluster }: Group): number[] =>
  cluster.nodes.map((node) => cluster.replicaAt(node, "a").raft.term);

function failoverMs({ cluster, leader, followers }: Group, closesConnections: boolean): number {
  const { store } = leader.state!.identity!;
  cluster.crash(leader);
  if (closesConnections)
    for (const { inbox } of followers) inbox.push({ type: "unreachable", store });
  const start = cluster.nowMs;
  const leads = (node: Node): boolean => cluster.replicaAt(node, "a").raft.role === "leader";
  while (!followers.some(leads) && cluster.nowMs - start < 20_000) cluster.run(50);
  return cluster.nowMs - start;
}

for (const kind of ["hibernating", "awake"]) {
  test(`overloaded stores keep a leader that is ${kind}`, () => {
    const stores = kind === "awake" ? group(new RunningCluster(3, {})) : group();
    const before = terms(stores);
    overload(stores);
    pause(stores.cluster, [stores.leader], 3000);
    pause(stores.cluster, stores.followers, 3000);
    stores.cluster.run(3000);
    assert.equal(terms(stores), before);
    assert.is(stores.cluster.leaderAt("a").node, stores.leader);
  });
}

test("the grace of an overloaded leader does not lengthen its lease", () => {
  const stores = group();
  const { cluster, leader } = stores;
  overload(stores);
  leader.misses = () => true;
  cluster.run(leader.config.region.raft.leaseMs);
  const replica = cluster.replicaAt(leader, "a");
  const raft = creditedRaft(leader.state!.replicas.activity, replica, cluster.nowMs);
  assert.is(raft.role, "leader");
  assert.not(leaseValid(raft, cluster.nowMs));
});

test("overloaded stores replace a leader whose process has ended within 3 s", () => {
  const stores = group();
  overload(stores);
  assert.ok(failoverMs(stores, true) < 3000);
});

test("overloaded stores replace a silent leader within 7 s", () => {
  const stores = group();
  overload(stores);
  assert.ok(failoverMs(stores, false) < 7000);
});

test("a silent leader is replaced within 3 s after a single pause, and after an overload", () => {
  const once = group();
  pause(once.cluster, once.cluster.nodes, 5000);
  assert.ok(failoverMs(once, false) < 3000);
  const earlier = group();
  const { cluster, leader } = earlier;
  overload(earlier);
  assert.ok(isOverloaded(leader.state!.delays, cluster.nowMs));
  cluster.run(10_000);
  assert.not(isOverloaded(leader.state!.delays, cluster.nowMs));
  assert.ok(failoverMs(earlier, false) < 3000);
});

test("the delays of peers alone give at most half an election timeout, and are forgotten", () => {
  assert.is(withDelay(NO_DELAYS, 0, 200, 1000), NO_DELAYS);
  const delays = withDelay(NO_DELAYS, 0, 60_000, 1000);
  assert.is(graceMs(delays, 0, 1000, 2), 500);
  assert.is(graceMs(delays, 40_000, 1000, 2), 0);
});

test("an overloaded leader waits longer for a read index", () => {
  const stores = group();
  const { cluster, leader } = stores;
  overload(stores);
  leader.misses = () => true;
  cluster.run(800);
  const context = contextOf(cluster.replicaAt(leader, "a"));
  const request = RawGetRequest.make({ context, key: "a" as Key });
  const ticket = cluster.ask(leader, { method: "RawGet", request });
  cluster.run(leader.config.region.readTimeoutMs + 200);
  assert.not(cluster.replies.has(ticket));
  leader.misses = () => false;
  cluster.run(200);
  const reply = cluster.replies.get(ticket);
  assert.ok(reply?.method === "RawGet" && reply.response.notFound);
});

test.run();
