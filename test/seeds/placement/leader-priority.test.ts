/** The member of the highest priority leads whenever it can, and priorities last. */
import * as assert from "uvu/assert";
import { isLeader } from "../../../engine/placement/index.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/leader priority");

function prioritise(cluster: Cluster, member: number, priority: number): string {
  const changes = [{ type: "set_leader_priority", member, priority }] as const;
  const answer = cluster.order(cluster.leader(), { type: "change_policy", changes });
  return answer.type === "admin_done" ? answer.message : answer.type;
}

const awaitLeader = (cluster: Cluster, id: number, ms: number): void =>
  cluster.until(() => isLeader(cluster.stateOf(id)), ms);

test("the highest running member leads, also after a restart of all from their checkpoints", () => {
  const cluster = bootstrapped(3, 1, { checkpointEntries: 4 });
  const first = cluster.leader();
  const [near, far] = [1, 2, 3].filter((id) => id !== first) as [number, number];
  assert.is(prioritise(cluster, far, -1), "");
  assert.is(prioritise(cluster, near, 5), "");
  awaitLeader(cluster, near, 4000);
  cluster.crash(near);
  awaitLeader(cluster, first, 16_000);
  cluster.run(12_000);
  cluster.start(near);
  awaitLeader(cluster, near, 5000);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [first, far]) cluster.start(id);
  cluster.leader();
  cluster.start(near);
  awaitLeader(cluster, near, 8000);
  const { term } = cluster.stateOf(near).raft;
  cluster.run(15_000);
  assert.is(cluster.stateOf(near).raft.term, term);
  const { members } = cluster.call("GetMembers", {});
  assert.equal(
    [near, first, far].map((id) => members[id - 1]!.leaderPriority),
    [5, 0, -1],
  );
});

test("a leader that resigns picks the next priority, and is not chosen again while it stops", () => {
  const cluster = bootstrapped(3, 2);
  const first = cluster.leader();
  const second = [1, 2, 3].findLast((id) => id !== first)!;
  prioritise(cluster, first, 9);
  prioritise(cluster, second, 1);
  cluster.run(300);
  cluster.order(first, { type: "transfer_leadership" });
  awaitLeader(cluster, second, 1000);
  cluster.run(8000);
  assert.is(cluster.leader(), second);
  awaitLeader(cluster, first, 5000);
});

test("a member that is cut off gets no transfer, which would stop timestamps", () => {
  const cluster = bootstrapped(3, 3);
  const first = cluster.leader();
  const other = (first % 3) + 1;
  cluster.isolated.add(other);
  prioritise(cluster, other, 1);
  for (let ms = 0; ms < 8000; ms += 200) {
    cluster.run(200);
    assert.is(cluster.stateOf(first).raft.transfer, undefined);
  }
});

test("an equal priority moves nothing", () => {
  const cluster = bootstrapped(3, 4);
  const first = cluster.leader();
  for (const id of [first, (first % 3) + 1]) prioritise(cluster, id, 2);
  const { term } = cluster.stateOf(first).raft;
  cluster.run(5000);
  assert.is(cluster.stateOf(first).raft.term, term);
});

test("a priority needs a member, 32 bits and feature level 14", () => {
  const cluster = bootstrapped();
  assert.match(prioritise(cluster, 7, 1), "member 7 not found");
  assert.match(prioritise(cluster, 1, 2 ** 31), "32 bits");
  assert.match(prioritise(bootstrapped(1, 1, { maxLevel: 13 }), 1, 1), "feature level 14");
});

test.run();
