import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { recognizeClient } from "../../../engine/protocol/clients.ts";
import { RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { bytes, contextOf } from "../../rig/store/calls.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("store: leader transfer to a failed store");

const isTransferring = (cluster: MergeCluster): boolean =>
  cluster.leaderAt("a").replica.raft.transfer !== undefined;

function beginTransferToCrashedStore(cluster: MergeCluster): void {
  const target = cluster.follower();
  const { region, raft } = cluster.leaderAt("a").replica;
  // A restarted peer replicates at once, but does not campaign for an election timeout.
  cluster.placement.leaders.set(region.id, target.state!.identity!.store);
  cluster.until("the transfer begins", () => {
    if (isTransferring(cluster)) return true;
    cluster.crash(target);
    cluster.start(target);
    cluster.run(2 * raft.config.heartbeatMs);
    return isTransferring(cluster);
  });
  cluster.crash(target);
  cluster.placement.leaders.clear();
}

test("a write during a transfer gets NotLeader without a hint, which every client retries", () => {
  const cluster = new MergeCluster();
  beginTransferToCrashedStore(cluster);
  const { node, replica } = cluster.leaderAt("a");
  const request = RawPutRequest.make({
    context: contextOf(replica),
    key: Key("a"),
    value: bytes("new"),
  });
  const reply = cluster.call(node, { method: "RawPut", request });
  const error = reply.method === "RawPut" ? reply.response.regionError : undefined;
  assert.equal(error?.notLeader, { regionId: replica.region.id, leader: undefined });
  assert.is(error?.serverIsBusy, undefined);
  assert.is(cluster.get("a"), "left");
});

test("a follower names a dead leader to all clients but those that would keep that route", () => {
  const cluster = new MergeCluster();
  const [{ node, replica }, follower] = [cluster.leaderAt("a"), cluster.follower()];
  const peer = replica.region.peers.find((one) => one.storeId === follower.state!.identity!.store);
  const context = { ...contextOf(replica), peer };
  const hintFor = (agent: string): number | undefined => {
    const { traits } = recognizeClient({ "user-agent": agent });
    const request = RawPutRequest.make({ context, key: Key("a") });
    const reply = cluster.call(follower, { method: "RawPut", request, traits });
    assert.ok(reply.method === "RawPut" && reply.response.regionError?.notLeader);
    return reply.response.regionError.notLeader.leader?.storeId;
  };
  const { store } = node.state!.identity!;
  assert.is(hintFor("tonic/0.10.2"), store);
  cluster.crash(node);
  follower.inbox.push({ type: "unreachable", store });
  assert.equal([hintFor("tonic/0.10.2"), hintFor("grpc-go/1.54.0")], [undefined, store]);
});

test("a transfer is aborted after an election timeout although reads keep coming", () => {
  const cluster = new MergeCluster();
  beginTransferToCrashedStore(cluster);
  const { raft } = cluster.leaderAt("a").replica;
  for (let ms = 0; ms < 2 * raft.config.electionMs; ms += 50) {
    assert.is(cluster.get("a"), "left");
    cluster.run(50);
  }
  assert.not(isTransferring(cluster));
  cluster.put("a", "new");
});

test("an order waits until its target is back, and blocks no write", () => {
  const cluster = new MergeCluster();
  const target = cluster.follower();
  const { store } = target.state!.identity!;
  const { region, raft } = cluster.leaderAt("a").replica;
  cluster.crash(target);
  cluster.run(raft.config.electionMs);
  cluster.placement.leaders.set(region.id, store);
  for (let i = 0; i < 40; i++) {
    cluster.run(100);
    cluster.put("a", `${i}`);
  }
  cluster.start(target);
  cluster.run(8000);
  assert.ok(cluster.leaderAt("a").node === target);
});

test.run();
