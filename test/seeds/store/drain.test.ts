import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isDrained } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, LATE, lockCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: clean stop");

function drain(cluster: RunningCluster, nodes: readonly Node[]): void {
  for (const node of nodes) node.inbox.push({ type: "drain" });
  cluster.run(600);
  for (const node of nodes) assert.ok(isDrained(node.state!));
  for (const node of nodes) cluster.crash(node);
}

function withLock(stores: number): RunningCluster {
  const cluster = new RunningCluster(stores, { hibernation: { idleMs: 500, checkMs: 5000 } });
  assert.is(said(cluster.send(lockCall(cluster.context(), "k", LATE))), "done");
  cluster.run(3000);
  assert.ok(cluster.leaderAt("").node.state!.locks.held.bytes > 0);
  return cluster;
}

const rivalLock = (cluster: RunningCluster): string =>
  said(cluster.send(lockCall(cluster.context(), "k", LATE + 1n, { waitTimeout: -1n })));

test("another store leads at once, and has the in-memory locks", () => {
  const cluster = withLock(3);
  drain(cluster, [cluster.leaderAt("").node]);
  assert.is(rivalLock(cluster), `locked by ${LATE}`);
});

test("the store that PD ranks best gets the leader", () => {
  for (const choice of [0, 1]) {
    const cluster = withLock(3);
    const { node } = cluster.leaderAt("");
    const others = cluster.nodes.filter((one) => one !== node);
    const stores = others.map(({ state }) => state!.identity!.store);
    const ranges = [{ startKey: "" as Key, ranks: choice === 0 ? [2, 4] : [4, 2] }];
    const answer = cluster.placement.answer.bind(cluster.placement);
    cluster.placement.answer = (call) => {
      const reply = answer(call);
      if (reply.method !== "StoreHeartbeat") return reply;
      return { ...reply, response: { ...reply.response, leaderRanks: { stores, ranges } } };
    };
    drain(cluster, [node]);
    assert.is(cluster.leaderAt("").node, others[choice]);
  }
});

for (const stores of [1, 3]) {
  test(`in-memory locks survive when all of ${stores} stores stop together`, () => {
    const cluster = withLock(stores);
    drain(cluster, cluster.nodes);
    // A store starts to serve only once the oracle has passed its locks.
    cluster.placement.oracleMs! += 1;
    for (const node of cluster.nodes) cluster.start(node);
    cluster.run(5000);
    assert.is(rivalLock(cluster), `locked by ${LATE}`);
  });
}

test("in-memory locks survive a stop that begins while a split is being replicated", () => {
  const cluster = withLock(3);
  const { node } = cluster.leaderAt("");
  for (const one of cluster.nodes) one.stalled = true;
  const request = SplitRegionRequest.make({ context: cluster.context(), splitKeys: ["c" as Key] });
  cluster.ask(node, { method: "SplitRegion", request });
  node.inbox.push({ type: "drain" });
  cluster.run(50);
  for (const one of cluster.nodes) cluster.unstall(one);
  drain(cluster, [node]);
  const next = cluster.leaderAt("k");
  assert.is.not(next.replica.region.startKey, "");
  const rival = lockCall(contextOf(next.replica), "k", LATE + 1n, { waitTimeout: -1n });
  assert.is(said(cluster.call(next.node, rival)), `locked by ${LATE}`);
});

test.run();
