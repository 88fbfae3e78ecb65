import * as assert from "uvu/assert";
import { RawScanRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isDrained, replicas } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, LATE, lockCall, said } from "../../rig/store/calls.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("store: merge with hibernation, suspended reads and clean stops");

const HIBERNATING = { hibernation: { idleMs: 500, checkMs: 3000 } };

const untilHibernating = (cluster: MergeCluster): void =>
  cluster.until("all replicas hibernate", () =>
    cluster.nodes.every(({ state }) => state?.replicas.activity.awake.size === 0),
  );

test("hibernating regions merge without an election, and the result hibernates", () => {
  const cluster = new MergeCluster(HIBERNATING);
  untilHibernating(cluster);
  const { term } = cluster.leaderAt("z").replica.raft;
  cluster.orderMerge("a", "z");
  cluster.untilMerged();
  untilHibernating(cluster);
  assert.is(cluster.get("a"), "left");
  assert.is(cluster.leaderAt("a").replica.raft.term, term);
});

test("suspended scans of the source and the target end with EpochNotMatch", () => {
  const cluster = new MergeCluster({
    reads: { sliceWork: 1, stepWork: 1, resumeWork: 1, replyBytes: 1 << 20 },
  });
  for (let i = 0; i < 200; i++) cluster.put(`${i % 2 === 0 ? "b" : "y"}${i}`, "value");
  const tickets = ["a", "z"].map((key) => {
    const { node, replica } = cluster.leaderAt(key);
    const { startKey } = replica.region;
    const request = RawScanRequest.make({ context: contextOf(replica), startKey, limit: 1000 });
    return cluster.ask(node, { method: "RawScan", request });
  });
  assert.not.ok(tickets.some((ticket) => cluster.replies.has(ticket)));
  cluster.orderMerge("a", "z");
  cluster.untilMerged();
  cluster.run(100);
  for (const ticket of tickets) {
    const reply = cluster.replies.get(ticket);
    assert.ok(reply?.method === "RawScan" && reply.response.regionError?.epochNotMatch);
  }
  for (const { state } of cluster.nodes) assert.is(state?.readPool.pinned.length, 0);
});

for (const phase of ["prepared", "reserved", "sealed"]) {
  test(`a clean stop in the phase "${phase}" keeps the in-memory locks of both regions`, () => {
    const cluster = new MergeCluster(HIBERNATING);
    const lock = (ts: bigint): string[] =>
      ["b", "y"].map((key) => {
        const { node, replica } = cluster.leaderAt(key);
        return said(
          cluster.call(node, lockCall(contextOf(replica), key, ts, { waitTimeout: -1n })),
        );
      });
    assert.equal(lock(LATE), ["done", "done"]);
    const { node } = cluster.leaderAt("a");
    assert.is(node.state?.locks.held.tables.size, 2);
    cluster.orderMerge("a", "z");
    cluster.until(phase, () => replicas(node.state!).some(({ merge }) => merge?.phase === phase));
    node.inbox.push({ type: "drain" });
    cluster.until("drained", () => isDrained(node.state!));
    cluster.crash(node);
    cluster.start(node);
    cluster.untilMerged();
    assert.equal(lock(LATE + 1n), [`locked by ${LATE}`, `locked by ${LATE}`]);
  });
}

test.run();
