import * as assert from "uvu/assert";
import { grantLocally } from "../../../engine/placement/local-timestamp.ts";
import { suite } from "../../harness.ts";
import { bootstrapped } from "../../rig/placement/cluster.ts";

const test = suite("placement/suspension");

test("a leader whose machine has slept through an election grants no timestamp", () => {
  const cluster = bootstrapped(3, 6);
  const old = cluster.leader();
  const request = { header: cluster.header(), count: 1, dcLocation: "" };
  assert.is(cluster.ask(old, "Tso", request).type, "reply");
  cluster.isolated.add(old);
  cluster.suspend(old, 6000);
  assert.is(grantLocally(cluster.stateOf(old), cluster.clock(cluster.node(old))), undefined);
  assert.is(cluster.ask(old, "Tso", request).type, "refuse");
  assert.is.not(cluster.leader(), old);
});

test("a step of the wall clock delays timestamps by one heartbeat at most, and keeps the leader", () => {
  for (const size of [1, 3]) {
    const cluster = bootstrapped(size, 6);
    const leader = cluster.leader();
    const request = { header: cluster.header(), count: 1, dcLocation: "" };
    const startMs = cluster.nowMs;
    for (const node of cluster.nodes) {
      node.wallOffsetMs += 500;
      node.resumedAtMs = cluster.clock(node).monotonicMs;
    }
    assert.is(cluster.ask(leader, "Tso", request).type, "reply");
    const delayMs = cluster.nowMs - startMs;
    assert.ok(delayMs <= cluster.config(leader).raft.heartbeatMs + 50, `${delayMs} ms`);
    cluster.run(3000);
    assert.is(cluster.leader(), leader);
  }
});

test.run();
