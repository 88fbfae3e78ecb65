import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { SplitRegionRequest, StoreSafeTSRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TsoRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { isMergeSource } from "../../../engine/region/merge-state.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { commitCall, contextOf, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("store: safe ts across splits, merges and restarts");

const RESOLVE_MS = 10_000;

function timestamp({ placement }: Cluster): bigint {
  const { response } = placement.answer({ method: "Tso", request: TsoRequest.make({ count: 1 }) });
  const drawn = "timestamp" in response ? response.timestamp : undefined;
  assert.ok(typeof drawn === "object");
  return typeof drawn === "object" ? composeTimestamp(drawn.physical, drawn.logical) : 0n;
}

function safeTs(cluster: Cluster, node: Node, start = "", end = ""): bigint {
  const keyRange = { startKey: start as Key, endKey: end as Key };
  const request = StoreSafeTSRequest.make({ keyRange });
  const reply = cluster.replies.get(cluster.ask(node, { method: "GetStoreSafeTS", request }));
  return reply?.method === "GetStoreSafeTS" ? reply.response.safeTs : -1n;
}

/** Leaves a lock on `key`, and returns its start timestamp. */
function lock(cluster: Cluster, key: string): bigint {
  const { node, replica } = cluster.leaderAt(key);
  const startTs = timestamp(cluster);
  assert.is(said(cluster.call(node, prewriteCall(contextOf(replica), key, "v", startTs))), "done");
  return startTs;
}

/** Runs until `beforeMs` before the next round of `node`. */
function untilRound(cluster: Cluster, { state }: Node, beforeMs: number): void {
  cluster.run(state!.resolver.askedAt + RESOLVE_MS - beforeMs - cluster.nowMs);
}

const isSafeTimestamps = ({ type }: StoreMessage): boolean => type === "safe_timestamps";

test("a leader does not resolve a range whose split is committed but not on its disk", () => {
  const cluster = new RunningCluster(3, { resolveMs: RESOLVE_MS });
  const { node, replica } = cluster.leaderAt("a");
  untilRound(cluster, node, -100);
  untilRound(cluster, node, 200);
  const before = safeTs(cluster, node);
  assert.ok(before > 0n);
  node.stalled = true;
  const request = SplitRegionRequest.make({ context: contextOf(replica), splitKeys: ["m" as Key] });
  cluster.ask(node, { method: "SplitRegion", request });
  cluster.run(400);
  const { raft } = cluster.replicaAt(node, "a");
  assert.ok(raft.role === "leader" && raft.commit > raft.applied);
  assert.is(safeTs(cluster, node), before);
});

test("a leader whose disk lags completes its round when it has caught up", () => {
  const cluster = new RunningCluster(3, { resolveMs: RESOLVE_MS });
  const { node, replica } = cluster.leaderAt("a");
  const startTs = lock(cluster, "a");
  untilRound(cluster, node, 200);
  node.stalled = true;
  const commitTs = timestamp(cluster);
  cluster.ask(node, commitCall(contextOf(replica), "a", startTs, commitTs));
  cluster.run(400);
  cluster.unstall(node);
  cluster.run(100);
  assert.ok(safeTs(cluster, node) > commitTs);
});

test("both sides of a split keep the safe ts, and reports stay below a lock", () => {
  const cluster = new RunningCluster(3, { resolveMs: RESOLVE_MS });
  cluster.split(["m"]);
  const bound = lock(cluster, "z") - 1n;
  cluster.run(RESOLVE_MS);
  const { node, replica } = cluster.leaderAt("z");
  untilRound(cluster, node, -100);
  const request = SplitRegionRequest.make({ context: contextOf(replica), splitKeys: ["p" as Key] });
  assert.is(said(cluster.call(node, { method: "SplitRegion", request })), "done");
  cluster.run(3000);
  for (const each of cluster.nodes) {
    assert.ok(safeTs(cluster, each, "a", "b") > bound);
    assert.is(safeTs(cluster, each, "n", "o"), bound);
    assert.is(safeTs(cluster, each, "y", "z"), bound);
  }
  assert.equal([...cluster.resolved.values()], [bound, bound, bound]);
});

test("a merge takes the lesser safe ts, and its source resolves nothing", () => {
  for (const locked of ["a", "z"]) {
    const cluster = new MergeCluster({ resolveMs: 200 });
    const bound = lock(cluster, locked) - 1n;
    cluster.run(500);
    const follower = cluster.follower();
    const source = cluster.leaderAt("a").node;
    follower.misses = isSafeTimestamps;
    follower.stalled = true;
    cluster.orderMerge("a", "z");
    cluster.until("the source is prepared", () => isMergeSource(cluster.replicaAt(source, "a")));
    const prepared = safeTs(cluster, source, "a", "b");
    assert.ok(prepared >= bound);
    cluster.run(500);
    assert.is(safeTs(cluster, source, "a", "b"), prepared);
    cluster.unstall(follower);
    cluster.untilMerged();
    assert.is(safeTs(cluster, follower), bound);
  }
});

test("a restarted store reports 0 until it has a safe ts for every replica", () => {
  const cluster = new RunningCluster(3, { resolveMs: 200 });
  cluster.split(["m"]);
  const bound = lock(cluster, "z") - 1n;
  const locked = cluster.leaderAt("z").replica.region.id;
  const leaders = ["a", "z"].map((key) => cluster.leaderAt(key).node);
  const node = cluster.nodes.find((each) => !leaders.includes(each))!;
  cluster.crash(node);
  cluster.start(node);
  node.misses = (message) => {
    if (message.type !== "safe_timestamps") return false;
    const regions = message.regions.filter(({ region }) => region !== locked);
    const from = leaders[0]!.state!.identity!.store;
    node.inbox.push({ type: "received", from, message: { ...message, regions } });
    return true;
  };
  cluster.run(1000);
  const report = (): bigint | undefined => cluster.resolved.get(node.state!.identity!.store);
  assert.ok(safeTs(cluster, node, "a", "b") > bound);
  assert.is(report(), 0n);
  node.misses = () => false;
  cluster.run(500);
  assert.is(report(), bound);
});

test("a new replica gets a safe ts without waiting for the next round", () => {
  const cluster = new RunningCluster(3, { resolveMs: RESOLVE_MS });
  const { node: leader, replica } = cluster.leaderAt("a");
  const node = cluster.nodes.find((each) => each !== leader)!;
  cluster.placement.shunned.set(replica.region.id, node.state!.identity!.store);
  untilRound(cluster, leader, -100);
  assert.is(cluster.leaderAt("a").replica.region.peers.length, 2);
  cluster.placement.shunned.clear();
  cluster.run(5000);
  assert.ok(safeTs(cluster, node) > 0n);
  assert.is(safeTs(cluster, node), safeTs(cluster, leader));
});

/** Three regions that hibernate, just after a round. */
function unchangedRegions(): { cluster: RunningCluster; leader: Node; follower: Node } {
  const hibernation = { idleMs: 1000, checkMs: 600_000 };
  const cluster = new RunningCluster(3, { resolveMs: RESOLVE_MS, hibernation });
  cluster.split(["h", "p"]);
  cluster.run(2 * RESOLVE_MS);
  const leader = cluster.leaderAt("a").node;
  untilRound(cluster, leader, -500);
  return { cluster, leader, follower: cluster.nodes.find((node) => node !== leader)! };
}

test("a round names only the regions that have changed, and advances all without locks", () => {
  const { cluster, follower } = unchangedRegions();
  const named = new Set<number>();
  follower.misses = (message) => {
    if ("regions" in message) for (const { region } of message.regions) named.add(region);
    if ("added" in message) for (const { region } of message.added) named.add(region);
    return false;
  };
  const startTs = lock(cluster, "a");
  cluster.run(RESOLVE_MS);
  assert.equal([...named], [cluster.leaderAt("a").replica.region.id]);
  for (const node of cluster.nodes) {
    assert.is(safeTs(cluster, node, "a", "b"), startTs - 1n);
    assert.ok(safeTs(cluster, node, "i") > startTs);
  }
});

test("the reported minimum visits only changed regions, and equals that over all", () => {
  const { cluster } = unchangedRegions();
  const expectVisits = (count: number) => {
    cluster.run(RESOLVE_MS / 4);
    for (const node of cluster.nodes) {
      const { replicas, identity } = node.state!;
      assert.is(replicas.worklists.unshared.size, count);
      assert.is(cluster.resolved.get(identity!.store), safeTs(cluster, node));
    }
  };
  expectVisits(0);
  const startTs = lock(cluster, "a");
  cluster.run(RESOLVE_MS);
  expectVisits(1);
  assert.equal([...new Set(cluster.resolved.values())], [startTs - 1n]);
  cluster.split(["t"]);
  cluster.run(2 * RESOLVE_MS);
  expectVisits(1);
});

test("a follower that misses a removal keeps its safe ts, and recovers with a new series", () => {
  const { cluster, follower } = unchangedRegions();
  const before = safeTs(cluster, follower);
  const startTs = lock(cluster, "a");
  follower.misses = ({ type }) => type === "shared_ts";
  cluster.run(RESOLVE_MS);
  follower.misses = () => false;
  cluster.run(RESOLVE_MS);
  assert.is(safeTs(cluster, follower, "a", "b"), startTs - 1n);
  assert.is(safeTs(cluster, follower, "i"), before);
  cluster.run(RESOLVE_MS);
  assert.ok(safeTs(cluster, follower, "i") > startTs);
});

test("unchanged regions do not advance without leases, and do without one follower", () => {
  const { cluster, leader, follower } = unchangedRegions();
  const before = safeTs(cluster, leader);
  untilRound(cluster, leader, 750);
  leader.misses = () => true;
  cluster.run(850);
  assert.is(safeTs(cluster, leader), before);
  leader.misses = () => false;
  cluster.crash(follower);
  const ts = timestamp(cluster);
  cluster.run(2 * RESOLVE_MS);
  assert.ok(safeTs(cluster, leader) > ts);
});

test.run();
