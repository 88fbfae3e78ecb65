/** Crashes while a snapshot replaces a damaged replica at the index that it has already applied. */
import * as assert from "uvu/assert";
import { INITIAL_INDEX } from "../../../engine/region/split.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { damage, type StoreInput } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import {
  filled,
  get,
  keyOf,
  meetDamage,
  put,
  rot,
  split,
  tablesOf,
  valueOf,
} from "../../rig/store/damage-kit.ts";
import { type Cluster, type Node, testConfig } from "../../rig/store/harness.ts";

const test = suite("store repair crashes");

/** Lets `ms` pass in which the stalled disk of `node` finishes everything but a flush. */
function runWithoutFlush(cluster: Cluster, node: Node, ms: number): void {
  const endsFlush = (input: StoreInput): boolean => {
    const { flush } = node.state!.storage.tree;
    return input.type === "job_done" && flush.type === "running" && input.ticket === flush.ticket;
  };
  for (let passed = 0; passed < ms; passed += 50) {
    cluster.run(50);
    while (!node.unfinished.every(endsFlush)) {
      node.inbox.push(...node.unfinished.filter((input) => !endsFlush(input)));
      node.unfinished = node.unfinished.filter(endsFlush);
      cluster.settle();
    }
  }
}

/** Crashes a copy of `node` before each write of `work`. Each must get all its keys back. */
function assertSurvivesCrashes(cluster: Cluster, node: Node, work: () => void): void {
  const forks: Cluster[] = [];
  cluster.beforeOperation = (writer) => {
    if (writer === node) forks.push(cluster.fork());
  };
  work();
  assert.is(node.state!.storage.tree.layers.length, 0, "the snapshot's tables are durable");
  for (const fork of forks) {
    const copy = fork.nodes[cluster.nodes.indexOf(node)]!;
    fork.crash(copy);
    fork.start(copy);
    fork.run(500);
    // A start that still has the old tables meets their damage again.
    get(fork, copy, keyOf(0));
    fork.run(2000);
    assert.equal(damage(copy.state!), []);
    for (const i of [0, 50, 99]) assert.is(get(fork, copy, keyOf(i)), valueOf(i));
  }
}

test("a repair behind a running flush of the same index survives a crash at every point", () => {
  const { cluster, follower } = filled(3);
  rot(follower);
  follower.stalled = true;
  put(cluster, "large", "x".repeat(follower.config.memtableBytes));
  runWithoutFlush(cluster, follower, 200);
  const { applied } = cluster.replicaAt(follower, "");
  meetDamage(cluster, follower);
  runWithoutFlush(cluster, follower, 2000);
  const waiting = follower.state!.storage.tree.layers.map((layer) =>
    layer.type === "ingested" ? layer.applyState.applied : layer.applyStates[0]?.applied,
  );
  assert.equal(waiting.slice(0, 3), [applied, applied - 1, applied], "the newest layer is first");

  assertSurvivesCrashes(cluster, follower, () => {
    cluster.unstall(follower);
    cluster.settle();
  });
});

test("a start that repeats a split and the repair of its new region survives a crash", () => {
  // Small tables are sent as they are, so the memtable must delete the old data.
  const { storage } = testConfig(1);
  const lsm = { ...storage.lsm, tableBytes: 4096 };
  const { cluster, follower } = filled(3, { storage: { ...storage, lsm } });
  const parent = cluster.replicaAt(follower, "").region.id;
  const lost = tablesOf(follower).filter(({ entries }) => entries > 0);
  // The new region stays at its first index.
  for (const node of cluster.nodes) {
    node.misses = (sent) =>
      sent.type === "raft" && sent.region !== parent && sent.message.type === "append_request";
  }
  follower.stalled = true;
  put(cluster, "unflushed", "x");
  split(cluster, 100);
  runWithoutFlush(cluster, follower, 2000);
  cluster.crash(follower);
  for (const { number } of lost)
    follower.disk.perform({ type: "remove", file: tableFile(number) }, () => 0.5);
  cluster.start(follower);
  runWithoutFlush(cluster, follower, 3000);
  const { region, applied, damaged } = cluster.replicaAt(follower, "");
  assert.equal([region.id === parent, applied, damaged], [false, INITIAL_INDEX, undefined]);

  cluster.crash(follower);
  follower.stalled = false;
  for (const node of cluster.nodes) node.misses = () => false;
  assertSurvivesCrashes(cluster, follower, () => {
    cluster.start(follower);
    cluster.settle();
  });
});

test.run();
