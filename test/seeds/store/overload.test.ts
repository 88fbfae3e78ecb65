import type { RaftEnvelope } from "../../../engine/region/types.ts";
import * as assert from "uvu/assert";
import { LogIndex, PeerId, RegionId, Term, Ticket } from "../../../engine/base/ids.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { replicas, type StoreConfig } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, getCall } from "../../rig/store/calls.ts";
import { numberedKeys } from "../../rig/store/clients.ts";
import { type Node, testConfig } from "../../rig/store/harness.ts";
import { TimedCluster } from "../../rig/store/timed-cluster.ts";

const test = suite("store: overload ends by itself");

const REGIONS = 200;
const SLOTS = 4;
const COST_MS = 1;
/** A store can keep about so many regions awake at that cost. */
const CAPACITY = 30;
const KEYS = numberedKeys(REGIONS - 1);

function idleCluster(change: Partial<StoreConfig> = {}, keys = KEYS): TimedCluster {
  const hibernation = { idleMs: 2000, checkMs: 30_000 };
  const cluster = new TimedCluster(3, { hibernation, maxElections: SLOTS, ...change });
  cluster.split(keys);
  cluster.run(10_000);
  assert.is(cluster.leaders, keys.length + 1);
  return cluster;
}

const all = ({ state }: Node): ReturnType<typeof replicas> => replicas(state!);
const terms = (node: Node): number[] => all(node).map(({ raft }) => raft.term);
const isAtRest = ({ nodes }: TimedCluster): boolean =>
  nodes.every(({ state }) => {
    const activity = state?.replicas.activity;
    return activity === undefined || activity.awake.size + activity.queued.size === 0;
  });

function recover(cluster: TimedCluster, ms: number = 60_000, most: number = 6 * SLOTS): void {
  cluster.runTimed(ms, COST_MS, () => isAtRest(cluster) && cluster.leaders === REGIONS);
  assert.is(cluster.leaders, REGIONS);
  assert.ok(isAtRest(cluster));
  assert.ok(cluster.mostAwake <= most, `${cluster.mostAwake} replicas were awake`);
}

test("after a restart of all stores, every region elects a leader, a few at a time", () => {
  const cluster = idleCluster();
  cluster.restart();
  cluster.pdCalls.length = 0;
  recover(cluster, 20_000);
  for (const node of cluster.nodes) {
    assert.ok(all(node).filter(({ raft }) => isLeader(raft)).length > REGIONS / 6);
  }
  assert.ok(cluster.pdCalls.filter((method) => method === "GetRegionByID").length < REGIONS / 2);
});

test("without the bound, the same restart wakes every replica at once", () => {
  const cluster = idleCluster();
  for (const node of cluster.nodes) node.config = { ...node.config, maxElections: Infinity };
  cluster.restart();
  cluster.runTimed(5000, COST_MS);
  assert.is(cluster.mostAwake, REGIONS);
});

test("regions with requests elect their leaders before the others", () => {
  const cluster = idleCluster();
  cluster.restart();
  cluster.runTimed(1000, COST_MS);
  const [node] = cluster.nodes as [Node];
  const wanted = KEYS.slice(100, 100 + SLOTS);
  for (const [i, key] of wanted.entries()) {
    const call = getCall(contextOf(cluster.replicaAt(node, key)), key, 1n);
    node.inbox.push({ type: "request", ticket: Ticket(9000 + i), call });
  }
  cluster.runTimed(1500, COST_MS);
  for (const key of wanted) assert.ok(cluster.leaderAt(key));
  assert.ok(cluster.leaders < REGIONS / 3);
});

test("the death of the store with all leaders, and its return, wake a few regions at a time", () => {
  const cluster = idleCluster();
  const { node } = cluster.leaderAt("a");
  cluster.crash(node);
  recover(cluster);
  // Leaders bring the returned store's replicas up to date, which needs no election and no slot.
  cluster.start(node);
  recover(cluster, 60_000, CAPACITY);
  const other = cluster.nodes.find((one) => one !== node)!;
  assert.equal(terms(node), terms(other));
});

test("a store that restarts before its leaders are missed elects them again", () => {
  const cluster = idleCluster();
  cluster.restart([cluster.leaderAt("a").node]);
  recover(cluster, 120_000);
});

test("a store without a quorum tries all its regions in turn, at a bounded rate", () => {
  const cluster = idleCluster({}, KEYS.slice(0, 19));
  const [node, ...others] = cluster.nodes as [Node, Node, Node];
  for (const other of others) cluster.crash(other);
  cluster.restart([node]);
  cluster.runTimed(15_000, COST_MS);
  const campaigns = all(node).map(({ raft }) => raft.campaigns);
  assert.ok(Math.min(...campaigns) >= 1);
  assert.ok(campaigns.reduce((sum, count) => sum + count) <= 15 * SLOTS);
  assert.ok(cluster.mostAwake <= SLOTS);
});

test("a candidate that cannot win does not take a replica out of the queue", () => {
  const cluster = idleCluster({}, KEYS.slice(0, 19));
  const [node, other] = cluster.nodes as [Node, Node];
  const from = other.state!.identity!.store;
  for (const one of cluster.nodes.slice(1)) cluster.crash(one);
  cluster.restart([node]);
  const stale = { lastIndex: LogIndex(5), lastTerm: Term(5), transfer: undefined, priority: 0 };
  for (let round = 0; round < 30; round++) {
    for (const { region, peer, raft } of all(node)) {
      const message: RaftEnvelope = {
        type: "raft",
        region: RegionId(region.id),
        from: PeerId(region.peers.find(({ storeId }) => storeId === from)!.id),
        to: PeerId(peer.id),
        ...region.regionEpoch!,
        startKey: region.startKey,
        endKey: region.endKey,
        message: { type: "vote_request", pre: true, term: Term(raft.term + 1), ...stale },
      };
      node.inbox.push({ type: "received", from, message });
    }
    cluster.runTimed(500, COST_MS);
  }
  assert.ok(all(node).every(({ raft }) => raft.campaigns > 0));
  assert.ok(cluster.mostAwake <= SLOTS);
});

test("while PD gives no timestamps, new leaders do not accumulate", () => {
  const cluster = idleCluster();
  cluster.placement.oracleMs = undefined;
  cluster.restart();
  cluster.runTimed(15_000, COST_MS);
  assert.ok(cluster.leaders <= 3 * SLOTS);
  cluster.placement.oracleMs = 2000;
  recover(cluster);
});

test("a stall of all stores starts no election, and lengthens no lease", () => {
  const cluster = idleCluster({}, KEYS.slice(0, 19));
  cluster.put(["a"]);
  const { node } = cluster.leaderAt("a");
  const before = terms(node);
  assert.ok(leaseValid(cluster.replicaAt(node, "a").raft, cluster.nowMs));
  cluster.nowMs += 5000;
  node.inbox.push({ type: "tick" });
  for (const other of cluster.nodes) other.misses = () => true;
  cluster.settle();
  const { raft } = cluster.replicaAt(node, "a");
  assert.ok(isLeader(raft));
  assert.not(leaseValid(raft, cluster.nowMs));
  for (const other of cluster.nodes) other.misses = () => false;
  cluster.run(100);
  for (const { state } of cluster.nodes) assert.ok(state!.replicas.activity.awake.size <= 1);
  cluster.run(5000);
  assert.equal(terms(node), before);
});

const FEW_SNAPSHOTS = { region: { ...testConfig(1).region, maxSnapshots: 2 } };

for (const side of ["sender", "receiver"]) {
  test(`a returning store gets all its snapshots within the ${side}'s limit`, () => {
    const keys = KEYS.slice(0, 7);
    const cluster = idleCluster({ maxElections: 100 }, keys);
    const { node: sender } = cluster.leaderAt("a");
    const receiver = cluster.nodes.find((node) => node !== sender)!;
    const limited = side === "sender" ? sender : receiver;
    limited.config = { ...limited.config, ...FEW_SNAPSHOTS };
    limited.state = { ...limited.state!, config: limited.config };
    cluster.crash(receiver);
    cluster.run(6000);
    for (let i = 0; i < 12; i++) for (const key of keys) cluster.put([key + i], "v".repeat(200));
    cluster.run(3000);
    cluster.start(receiver);
    let most = 0;
    for (let i = 0; i < 2000; i++) {
      cluster.runTimed(5, 0);
      const transfers = all(limited).filter(
        ({ incoming, outgoing }) =>
          incoming?.complete === false || outgoing.some(({ sending }) => sending !== undefined),
      );
      most = Math.max(most, transfers.length);
    }
    assert.is(most, 2);
    const applied = (node: Node): number[] => all(node).map((replica) => replica.applied);
    assert.equal(applied(receiver), applied(sender));
  });
}

test.run();
