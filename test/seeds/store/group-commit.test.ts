import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { holdsWrites } from "../../../engine/store/group-commit.ts";
import { suite } from "../../harness.ts";
import { bytes, contextOf } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store/group commit");

function put(cluster: RunningCluster, count: number): void {
  const { node, replica } = cluster.leaderAt("a");
  const request = RawPutRequest.make({
    context: contextOf(replica),
    key: Key("a"),
    value: bytes("1"),
  });
  for (let i = 0; i < count; i++) cluster.ask(node, { method: "RawPut", request });
}

test("writes are held while the log is synced, and not on an idle store", () => {
  const cluster = new RunningCluster(3);
  const { node } = cluster.leaderAt("a");
  assert.not.ok(holdsWrites(node.state!, 1));
  node.stalled = true;
  put(cluster, 1);
  assert.ok(holdsWrites(node.state!, 1));
  cluster.unstall(node);
  cluster.settle();
  assert.not.ok(holdsWrites(node.state!, 1));
});

test("writes wait for the replication of a larger group, but not for that of a few", () => {
  const cluster = new RunningCluster(3);
  const { node } = cluster.leaderAt("a");
  const followers = cluster.nodes.filter((other) => other !== node);
  for (const follower of followers) follower.stalled = true;
  put(cluster, 5);
  assert.not.ok(holdsWrites(node.state!, 1));
  put(cluster, 15);
  assert.equal(
    [1, 19, 20].map((held) => holdsWrites(node.state!, held)),
    [true, true, false],
  );
  for (const follower of followers) cluster.unstall(follower);
  cluster.settle();
  assert.not.ok(holdsWrites(node.state!, 1));
});

test("the writes of a leader that has lost its quorum hold up no others", () => {
  const cluster = new RunningCluster(3);
  const { node } = cluster.leaderAt("a");
  node.misses = () => true;
  put(cluster, 20);
  assert.ok(holdsWrites(node.state!, 1));
  cluster.run(1300);
  assert.is(cluster.replicaAt(node, "a").pending.length, 20);
  assert.not.ok(holdsWrites(node.state!, 1));
});

test.run();
