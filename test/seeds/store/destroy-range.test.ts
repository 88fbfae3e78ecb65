import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import {
  Context,
  DeleteRangeRequest,
  UnsafeDestroyRangeRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { commitCall, getCall, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: UnsafeDestroyRange on followers");

/** Three stores with the keys "a", "c" and "e". Calls destroy "b" to "f". */
class Destroyer extends RunningCluster {
  readonly leader: Node;
  readonly followers: readonly [Node, Node];

  constructor() {
    super(3, {});
    for (const key of ["a", "c", "e"]) {
      this.send(prewriteCall(this.context(), key, "v", LATE));
      assert.is(said(this.send(commitCall(this.context(), key, LATE, LATE + 1n))), "done");
    }
    this.leader = this.leaderAt("c").node;
    this.followers = this.nodes.filter((node) => node !== this.leader) as [Node, Node];
  }

  begin(node: Node, context?: Context): Ticket {
    const request = UnsafeDestroyRangeRequest.make({
      context,
      startKey: "b" as Key,
      endKey: "f" as Key,
    });
    return this.ask(node, { method: "UnsafeDestroyRange", request });
  }

  errorOf(ticket: Ticket): string | undefined {
    const reply = this.replies.get(ticket);
    return reply?.method === "UnsafeDestroyRange" ? reply.response.error : undefined;
  }

  moveLeader({ state }: Node): void {
    this.placement.leaders.set(this.leaderAt("c").replica.region.id, state!.identity!.store);
    this.run(2000);
  }

  values(): string[] {
    return ["a", "c", "e"].map((key) =>
      said(this.send(getCall(this.context(key), key, LATE + 2n), key)),
    );
  }
}

test("the range is destroyed although no store leads when it is called", () => {
  const cluster = new Destroyer();
  for (const node of cluster.followers) assert.is(cluster.errorOf(cluster.begin(node)), "");
  cluster.moveLeader(cluster.followers[0]);
  assert.is(cluster.leaderAt("c").node, cluster.followers[0]);
  assert.is(cluster.errorOf(cluster.begin(cluster.leader)), "");
  assert.equal(cluster.values(), ["v", "none", "none"]);
});

test("one store's success covers the regions that it leads and those that it follows", () => {
  const cluster = new Destroyer();
  cluster.split(["d"]);
  cluster.moveLeader(cluster.followers[0]);
  assert.is.not(cluster.leaderAt("c").node, cluster.leaderAt("e").node);
  assert.is(cluster.errorOf(cluster.begin(cluster.followers[0])), "");
  assert.equal(cluster.values(), ["v", "none", "none"]);
  for (const { state } of cluster.nodes) assert.is(state?.scheduler.destroying.size, 0);
});

test("a store with an outdated view of the leader or the range tries again", () => {
  for (const change of ["leader", "range"]) {
    const cluster = new Destroyer();
    const [node, other] = cluster.followers;
    node.misses = ({ type }) => type === "raft";
    const known = node.state;
    if (change === "leader") cluster.moveLeader(other);
    else cluster.split(["d"]);
    // The node behaves as if it had been paused.
    node.state = known;
    const ticket = cluster.begin(node);
    assert.is(cluster.errorOf(ticket), undefined);
    assert.equal(cluster.values(), ["v", "v", "v"]);
    node.misses = () => false;
    cluster.run(3000);
    assert.is(cluster.errorOf(ticket), "");
    assert.equal(cluster.values(), ["v", "none", "none"]);
  }
});

test("a call waits for a leader for 10 s", () => {
  const cluster = new Destroyer();
  for (const node of cluster.nodes) node.misses = () => true;
  cluster.run(5000);
  const early = cluster.begin(cluster.leader);
  cluster.run(9000);
  assert.is(cluster.errorOf(early), undefined);
  const late = cluster.nodes.map((node) => cluster.begin(node));
  cluster.run(1100);
  assert.match(cluster.errorOf(early) ?? "", "has no leader");
  for (const node of cluster.nodes) node.misses = () => false;
  cluster.run(6000);
  for (const ticket of late) assert.is(cluster.errorOf(ticket), "");
  assert.equal(cluster.values(), ["v", "none", "none"]);
});

test("the success of a repeated call ends the first, so that it deletes nothing later", () => {
  const cluster = new Destroyer();
  const [node] = cluster.followers;
  cluster.leader.misses = ({ type }) => type === "destroy_range_request";
  const first = cluster.begin(node);
  cluster.run(500);
  cluster.leader.misses = () => false;
  assert.equal([cluster.errorOf(cluster.begin(node)), cluster.errorOf(first)], ["", ""]);
  assert.is(node.state?.scheduler.destroying.size, 0);
});

test("a call ends with an error if the leader does not confirm it, or the disk fails", () => {
  const cluster = new Destroyer();
  const [node, failing] = cluster.followers;
  cluster.leader.misses = ({ type }) => type === "destroy_range_request";
  const [unconfirmed, failed] = [cluster.begin(node), cluster.begin(failing)];
  failing.refuses = "io_error";
  cluster.put(["k"]);
  assert.match(cluster.errorOf(failed) ?? "", "has not confirmed");
  assert.is(cluster.errorOf(unconfirmed), undefined);
  cluster.run(10_100);
  assert.match(cluster.errorOf(unconfirmed) ?? "", "has not confirmed");
});

for (const method of ["KvDeleteRange", "UnsafeDestroyRange"] as const) {
  test(`a commit behind ${method} in the log leaves no value; other keys do not wait`, () => {
    const cluster = new Destroyer();
    const { leader } = cluster;
    const [context, startTs] = [cluster.context(), LATE + 2n];
    const values = { b: "short", d: "long".repeat(300), f: "outside" };
    for (const [key, value] of Object.entries(values))
      assert.is(said(cluster.send(prewriteCall(context, key, value, startTs))), "done");
    for (const node of cluster.followers) node.misses = ({ type }) => type === "raft";
    const request = DeleteRangeRequest.make({ context, startKey: "b" as Key, endKey: "f" as Key });
    if (method === "KvDeleteRange") cluster.ask(leader, { method, request });
    else cluster.begin(leader);
    const commits = Object.keys(values).map((key) =>
      cluster.ask(leader, commitCall(context, key, startTs, startTs + 1n)),
    );
    assert.equal(leader.state?.scheduler.deleting[0]?.waiting, commits.slice(0, 2));
    for (const node of cluster.followers) node.misses = () => false;
    cluster.run(1000);
    const isDone = commits.map((ticket) => said(cluster.replies.get(ticket)) === "done");
    // `KvDeleteRange` keeps a prewritten lock, without its value.
    const isKept = method === "KvDeleteRange";
    assert.equal(isDone, [isKept, isKept, true]);
    const read = (key: string): string => said(cluster.send(getCall(context, key, startTs + 2n)));
    assert.equal(Object.keys(values).map(read), ["none", "none", "outside"]);
    assert.equal(leader.state?.scheduler.deleting, []);
  });
}

test("a call for another cluster destroys nothing", () => {
  const cluster = new Destroyer();
  const before = cluster.values();
  cluster.begin(cluster.leader, Context.make({ clusterId: 5n }));
  cluster.run(500);
  assert.equal(cluster.values(), before);
});

test.run();
