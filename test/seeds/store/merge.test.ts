import * as assert from "uvu/assert";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { open, replicas, type StoreMessage } from "../../../engine/store/index.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import type { SimulatedDisk } from "../../../sim/disk/disk.ts";
import { suite } from "../../harness.ts";
import { contextOf, getCall, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import type { Node } from "../../rig/store/harness.ts";
import { MergeCluster, rangesOn, storedOn } from "../../rig/store/merge-cluster.ts";

const test = suite("store: region merge");

const phaseAt = (cluster: MergeCluster, key: string): string | undefined =>
  cluster.leaderAt(key).replica.merge?.phase;

function assertWhole(node: Node): void {
  assert.equal([storedOn(node, "a"), storedOn(node, "z")], ["left", "right"]);
}

/** Merges left into right while one follower is cut off from the seal on. Returns that follower. */
function mergeWithoutFollower(cluster: MergeCluster): Node {
  const follower = cluster.follower();
  cluster.orderMerge("a", "z");
  cluster.until("sealed", () => phaseAt(cluster, "a") === "sealed");
  follower.misses = () => true;
  cluster.untilMerged(cluster.nodes.filter((node) => node !== follower));
  assert.is(rangesOn(follower), "-m m-");
  return follower;
}

function compactLog(cluster: MergeCluster): void {
  for (let i = 0; i < 40; i++) cluster.put("y", "x".repeat(500));
}

for (const [source, target] of [
  ["a", "z"],
  ["z", "a"],
] as const) {
  test(`the region of "${target}" takes over the range and data of its neighbour`, () => {
    const cluster = new MergeCluster();
    const before = cluster.leaderAt(target).replica.region;
    cluster.orderMerge(source, target);
    cluster.untilMerged();
    const { region } = cluster.leaderAt(source).replica;
    assert.is(region.id, before.id);
    assert.is(region.regionEpoch?.version, before.regionEpoch!.version + 2);
    for (const node of cluster.nodes) assertWhole(node);
    cluster.put(source, "new");
    assert.is(cluster.get(source), "new");
  });
}

test("a source serves nothing while it waits for a store, and then rolls back", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  follower.stalled = true;
  cluster.orderMerge("a", "z");
  cluster.until("reserved", () => phaseAt(cluster, "z") === "reserved");
  assert.match(cluster.get("a"), "is being merged");
  cluster.put("y", "the target serves");
  cluster.until("released", () => phaseAt(cluster, "z") === undefined);
  assert.is(cluster.get("a"), "left");
  cluster.unstall(follower);
  cluster.orderMerge("a", "z");
  cluster.untilMerged();
});

test("neither region changes its members during a merge", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  follower.stalled = true;
  cluster.orderMerge("a", "z");
  cluster.until("reserved", () => phaseAt(cluster, "z") === "reserved");
  for (const { region, peer } of replicas(follower.state!))
    cluster.placement.shunned.set(region.id, peer.storeId);
  const counts = (): string =>
    ["a", "z"].map((key) => cluster.leaderAt(key).replica.region.peers.length).join();
  cluster.run(2000);
  assert.is(counts(), "3,3");
  cluster.until("the peers are removed after the rollback", () => counts() === "2,2");
});

test("a store that missed the commit keeps the source until its target has caught up", () => {
  const cluster = new MergeCluster();
  const follower = mergeWithoutFollower(cluster);
  cluster.run(7000);
  assert.is(rangesOn(follower), "-m m-");
  follower.misses = () => false;
  cluster.untilMerged();
  assertWhole(follower);
});

test("a source that missed an election gets no entry of the new term from the commit", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  const others = cluster.nodes.filter((node) => node !== follower);
  const missing = (key: string): Node["misses"] => {
    const { id } = cluster.replicaAt(follower, key).region;
    return (message) => message.type === "raft" && message.region === id;
  };
  cluster.orderMerge("a", "z");
  cluster.until("sealed", () => phaseAt(cluster, "a") === "sealed");
  const { term } = cluster.replicaAt(follower, "a").raft;
  follower.misses = () => true;
  for (const node of others) {
    cluster.crash(node);
    cluster.start(node);
    node.misses = missing("z");
  }
  const hasNewTerm = (node: Node): boolean => cluster.replicaAt(node, "a").appliedTerm > term;
  cluster.until("the source has a new leader", () => others.every(hasNewTerm));
  for (const node of others) node.misses = () => false;
  cluster.untilMerged(others);
  follower.misses = missing("a");
  const perform = cluster.perform.bind(cluster);
  cluster.perform = (node, effects) => {
    for (const { raft } of replicas(node.state!))
      assert.ok(raft.log.lastTerm <= raft.term, "no entry has a later term than its peer");
    perform(node, effects);
  };
  cluster.untilMerged();
  assertWhole(follower);
});

for (const way of ["log", "snapshot"]) {
  test(`power loss at any write of a merge by ${way} loses no range and no data`, () => {
    const cluster = new MergeCluster();
    const follower = mergeWithoutFollower(cluster);
    if (way === "snapshot") compactLog(cluster);
    const disks: SimulatedDisk[] = [];
    cluster.beforeOperation = (node) => {
      if (node === follower) disks.push(node.disk.clone());
    };
    let chunks = 0;
    follower.misses = ({ type }) => {
      if (type === "snapshot_chunk") chunks += 1;
      return false;
    };
    cluster.untilMerged();
    cluster.put("y", "x".repeat(5000));
    cluster.run(200);
    assert.is(chunks > 0, way === "snapshot");
    const outcomes = new Set<string>();
    for (const disk of disks) {
      disk.crash("power", () => 0.5);
      const tables = new TableCache(disk, 0);
      const opened = open(tables, follower.config, cluster.now);
      assert.ok(opened.ok);
      const recovered = { ...follower, state: opened.state, tables };
      outcomes.add(rangesOn(recovered));
      assertWhole(recovered);
    }
    assert.equal([...outcomes], ["-m m-", "-"]);
  });
}

test("a source that a snapshot of its target does not cover is removed", () => {
  const cluster = new MergeCluster();
  const follower = mergeWithoutFollower(cluster);
  cluster.split("p");
  compactLog(cluster);
  follower.misses = () => false;
  cluster.until("caught up", () => rangesOn(follower) === "-p p-");
  assertWhole(follower);
});

test("a candidate removes a stale source without PD, unless the target still needs its data", () => {
  const cluster = new MergeCluster();
  cluster.placement.answersScans = false;
  const follower = mergeWithoutFollower(cluster);
  cluster.split("p");
  compactLog(cluster);
  const elect = (): void => {
    const { node, replica } = cluster.leaderAt("a");
    node.misses = (message) => "region" in message && message.region === replica.region.id;
    cluster.run(10_000);
    node.misses = () => false;
    cluster.run(10_000);
  };
  follower.misses = (one) => one.type !== "raft" || one.message.type !== "vote_request";
  elect();
  assert.is(rangesOn(follower), "-m m-");
  assertWhole(follower);
  follower.misses = () => false;
  cluster.until("the target has caught up", () => rangesOn(follower) === "-m p-");
  elect();
  assert.is(rangesOn(follower), "-p p-");
  assertWhole(follower);
});

test("the leader tells a peer of its removal, before the peer asks for votes", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  const { region, peer } = cluster.replicaAt(follower, "a");
  let notices = 0;
  follower.misses = (message) => {
    if (message.type !== "peer_removed") return false;
    notices += 1;
    assert.is(cluster.replicaAt(follower, "a").raft.role, "follower");
    return false;
  };
  cluster.placement.shunned.set(region.id, peer.storeId);
  cluster.until("the peer is destroyed", () => rangesOn(follower) === "m-");
  assert.is(notices, 1);
});

test("a peer that no member tells of its removal learns of it from PD", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  const { region, peer } = cluster.replicaAt(follower, "a");
  follower.misses = () => true;
  cluster.placement.shunned.set(region.id, peer.storeId);
  cluster.until("the peer is destroyed", () => rangesOn(follower) === "m-");
  assert.is(storedOn(follower, "a"), "");
});

test("a peer that missed its removal is destroyed after its region is merged away", () => {
  const cluster = new MergeCluster();
  const follower = cluster.follower();
  for (const { region, peer } of replicas(follower.state!))
    cluster.placement.shunned.set(region.id, peer.storeId);
  cluster.crash(follower);
  cluster.run(3000);
  cluster.orderMerge("a", "z");
  cluster.untilMerged(cluster.nodes.filter((node) => node !== follower));
  cluster.start(follower);
  cluster.until("no replica is left", () => rangesOn(follower) === "");
  assert.is(storedOn(follower, "a"), "");
});

test("the target commits above every read of the source, and has its in-memory locks", () => {
  const cluster = new MergeCluster();
  const other = cluster.follower();
  const { region, peer } = cluster.replicaAt(other, "z");
  cluster.placement.leaders.set(region.id, peer.storeId);
  cluster.run(2000);
  const source = cluster.leaderAt("a");
  const readTs = composeTimestamp(5000, 0);
  assert.is(
    said(cluster.call(source.node, getCall(contextOf(source.replica), "b", readTs))),
    "none",
  );
  assert.is(said(cluster.call(source.node, lockCall(contextOf(source.replica), "c", 10n))), "done");
  assert.ok(source.node.state!.locks.held.bytes > 0);
  cluster.placement.oracleMs = undefined;
  cluster.orderMerge("a", "z");
  cluster.untilMerged();
  const context = contextOf(cluster.replicaAt(other, "b"));
  assert.is(said(cluster.call(other, prewriteCall(context, "c", "v", 30n))), "locked by 10");
  const prewrite = prewriteCall(context, "b", "v", 20n, { useAsyncCommit: true });
  assert.match(said(cluster.call(other, prewrite)), "max timestamp is not synced");
  cluster.placement.oracleMs = 5000;
  cluster.run(200);
  const reply = cluster.call(other, prewrite);
  assert.ok(reply.method === "KvPrewrite" && reply.response.minCommitTs > readTs);
});

test("tombstones are bounded, and a late message still creates no removed peer", () => {
  const cluster = new MergeCluster({ maxTombstones: 2 });
  const follower = cluster.follower();
  const first = cluster.leaderAt("a");
  let late: StoreMessage | undefined;
  follower.misses = (message) => {
    const isAppend = message.type === "raft" && message.message.type === "append_request";
    if (isAppend && message.region === first.replica.region.id) late = message;
    return false;
  };
  for (let round = 0; round < 6; round++) {
    if (round > 0) cluster.split("m");
    cluster.orderMerge("a", "z");
    cluster.untilMerged();
  }
  compactLog(cluster);
  // Two tombstones and the watermark; the log and the manifest also have the live region.
  assert.ok(follower.state!.replicas.tombstones.size <= 4);
  assert.is(follower.state!.storage.log.groups.size, 4);
  assert.is(follower.state!.storage.tree.applyStates.size, 4);
  const { region, peer } = cluster.replicaAt(follower, "a");
  cluster.placement.shunned.set(region.id, peer.storeId);
  cluster.until("the range is free", () => rangesOn(follower) === "");
  cluster.crash(follower);
  cluster.start(follower);
  cluster.run(1000);
  assert.ok(late);
  follower.inbox.push({ type: "received", from: first.node.state!.identity!.store, message: late });
  cluster.run(200);
  assert.is(replicas(follower.state!).length, 0);
});

test.run();
