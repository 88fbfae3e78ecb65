import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { Now } from "../../../engine/base/time.ts";
import { RawGetRequest, RawPutRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import type { StoreMessage } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: leader leases");

interface Group {
  readonly cluster: RunningCluster;
  readonly leader: Node;
  readonly followers: readonly [Node, Node];
}

function idleGroup(): Group {
  const cluster = new RunningCluster(3, { hibernation: { idleMs: 1000, checkMs: 60_000 } });
  // Tables made for the first snapshots keep their region awake for a while.
  cluster.run(12_000);
  const leader = cluster.leaderAt("a").node;
  const followers = cluster.nodes.filter((node) => node !== leader) as [Node, Node];
  return { cluster, leader, followers };
}

const awake = ({ nodes }: RunningCluster): number =>
  nodes.reduce((sum, { state }) => sum + (state?.replicas.activity.awake.size ?? 0), 0);

const hasLease = (cluster: RunningCluster, node: Node): boolean =>
  leaseValid(
    creditedRaft(node.state!.replicas.activity, cluster.replicaAt(node, "a"), cluster.nowMs),
    cluster.nowMs,
  );

/** The types of the messages about regions that arrive from now on. */
function recordMessages({ nodes }: RunningCluster): string[] {
  const types: string[] = [];
  for (const node of nodes) {
    node.misses = (message) => {
      if (message.type === "raft") types.push(message.message.type);
      else if ("regions" in message && message.regions.length > 0) types.push(message.type);
      return false;
    };
  }
  return types;
}

function get(cluster: RunningCluster, node: Node): string {
  const context = contextOf(cluster.replicaAt(node, "a"));
  const request = RawGetRequest.make({ context, key: "a" as Key });
  const reply = cluster.call(node, { method: "RawGet", request });
  if (reply.method !== "RawGet" || reply.response.regionError !== undefined) return said(reply);
  return String.fromCharCode(...reply.response.value);
}

/** Wakes a follower as a pre-vote of the other one does. */
function wakeFollower({ cluster, followers }: Group, node: Node): void {
  const other = followers.find((one) => one !== node)!;
  const { region, peer, raft } = cluster.replicaAt(node, "a");
  const request = {
    type: "vote_request",
    term: raft.term + 1,
    pre: true,
    lastIndex: 0,
    lastTerm: 0,
    transfer: undefined,
    priority: 0,
  };
  const from = cluster.replicaAt(other, "a").peer.id;
  const envelope = { ...region, ...region.regionEpoch, region: region.id, from, to: peer.id };
  const message = { ...envelope, type: "raft", message: request } as unknown as StoreMessage;
  node.inbox.push({ type: "received", from: other.state!.identity!.store, message });
  cluster.settle();
}

/** From now on, the stores' clocks report a suspension that has just ended. */
function resume(cluster: RunningCluster): void {
  const resumedAtMs = cluster.nowMs;
  const plain = (): Now => Reflect.get(RunningCluster.prototype, "now", cluster);
  const now = (): Now => ({ ...plain(), resumedAtMs });
  Object.defineProperty(cluster, "now", { get: now, configurable: true });
}

const isPoll = (message: StoreMessage): boolean =>
  message.type === "hibernate_request" && message.regions.length > 0;

const renewsSupport = (message: StoreMessage): boolean =>
  isPoll(message) || (message.type === "raft" && message.message.type === "heartbeat_request");

test("reads of a hibernating region send no message and wake nothing", () => {
  const { cluster, leader } = idleGroup();
  cluster.put(["a"], "1");
  cluster.run(5000);
  const types = recordMessages(cluster);
  for (let i = 0; i < 20; i++) {
    assert.is(get(cluster, leader), "1");
    assert.is(awake(cluster), 0);
    cluster.run(300);
  }
  assert.equal(types, []);
});

test("after a suspension, a leader reads only once a quorum has answered it again", () => {
  const { cluster, leader, followers } = idleGroup();
  cluster.put(["a"], "1");
  cluster.run(5000);
  assert.is(get(cluster, leader), "1");
  resume(cluster);
  const types = recordMessages(cluster);
  assert.is(get(cluster, leader), "1");
  assert.ok(types.includes("heartbeat_response"), "the old lease was used");

  cluster.run(200);
  types.length = 0;
  assert.is(get(cluster, leader), "1");
  assert.equal(types, [], "the new lease was not used");

  const readAtFollower = (): boolean => {
    types.length = 0;
    const context = { ...contextOf(cluster.replicaAt(followers[0], "a")), replicaRead: true };
    const request = RawGetRequest.make({ context, key: "a" as Key });
    cluster.call(followers[0], { method: "RawGet", request });
    return types.slice(0, types.indexOf("read_index_response")).includes("heartbeat_response");
  };
  assert.not(readAtFollower());
  resume(cluster);
  assert.ok(readAtFollower(), "a follower's read was answered under the old lease");
});

test("a write takes appends and one request with the commit index, and no heartbeat", () => {
  const { cluster, followers } = idleGroup();
  // A round of the split checker would report the new size.
  cluster.run(300);
  const types = recordMessages(cluster);
  cluster.pdCalls.length = 0;
  cluster.put(["a"], "1");
  assert.is(awake(cluster), 0);
  cluster.run(150);
  assert.is(awake(cluster), 0);
  assert.equal(
    types.toSorted((a, b) => (a < b ? -1 : 1)),
    ["append_request", "append_response", "hibernate_request", "hibernate_response"].flatMap(
      (type) => [type, type],
    ),
  );
  assert.not(cluster.pdCalls.includes("RegionHeartbeat"));
  const { applied } = cluster.leaderAt("a").replica;
  for (const node of followers) assert.is(cluster.replicaAt(node, "a").applied, applied);
});

test("steady writes take only appends, and wake nothing", () => {
  const { cluster } = idleGroup();
  const types = recordMessages(cluster);
  for (let i = 0; i < 60; i++) {
    cluster.put(["a"], `${i}`);
    cluster.run(50);
    assert.is(awake(cluster), 0);
  }
  assert.equal([...new Set(types)], ["append_request", "append_response"]);
  assert.is(types.length, 4 * 60);
});

test("a hibernating leader repeats lost appends after a heartbeat interval", () => {
  const { cluster, leader, followers } = idleGroup();
  const start = cluster.nowMs;
  for (const node of followers) node.misses = () => cluster.nowMs === start;
  cluster.put(["a"], "1");
  assert.is(cluster.nowMs - start, 150);
  assert.is(get(cluster, leader), "1");
  cluster.run(200);
  assert.is(awake(cluster), 0);
});

test("followers learn of a commit although its request is lost", () => {
  const { cluster, followers } = idleGroup();
  for (const node of followers) node.misses = isPoll;
  cluster.put(["a"], "1");
  cluster.run(300);
  const { applied } = cluster.leaderAt("a").replica;
  for (const node of followers) assert.is(cluster.replicaAt(node, "a").applied, applied);
});

test("an isolated leader loses its lease before another is elected, within 3 s", () => {
  const { cluster, leader, followers } = idleGroup();
  leader.misses = () => true;
  const perform = cluster.perform.bind(cluster);
  cluster.perform = (node, effects) =>
    perform(node, node === leader ? effects.filter(({ type }) => type !== "send") : effects);
  const isElected = (): boolean =>
    followers.some((node) => cluster.replicaAt(node, "a").raft.role === "leader");
  const start = cluster.nowMs;
  while (!isElected()) {
    assert.ok(cluster.nowMs - start < 3000, "the leader is replaced in time");
    cluster.run(50);
  }
  assert.not(hasLease(cluster, leader));
});

test("the followers of a store that cannot hear them elect another leader", () => {
  const { cluster, leader, followers } = idleGroup();
  leader.misses = () => true;
  cluster.run(3500);
  assert.ok(followers.some((node) => cluster.replicaAt(node, "a").raft.role === "leader"));
});

test("a follower that wakes no longer counts, also if the first notice is lost", () => {
  const group = idleGroup();
  const { cluster, leader, followers } = group;
  let lost = 0;
  leader.misses = (message) =>
    message.type === "hibernate_response" && message.rejected.length > 0 && lost++ < 2;
  for (const node of followers) {
    node.misses = renewsSupport;
    wakeFollower(group, node);
  }
  cluster.run(900);
  assert.ok(lost > 2);
  assert.not(hasLease(cluster, leader));
});

test("a woken follower supports its leader again, without an election", () => {
  const group = idleGroup();
  const { cluster, leader, followers } = group;
  const { term } = cluster.leaderAt("a").replica.raft;
  for (const node of followers) wakeFollower(group, node);
  cluster.run(3000);
  assert.is(awake(cluster), 0);
  assert.ok(hasLease(cluster, leader));
  assert.is(cluster.leaderAt("a").replica.raft.term, term);
});

test("a response that is overtaken by a withdrawal does not restore support", () => {
  const group = idleGroup();
  const { cluster, leader, followers } = group;
  const held: StoreMessage[] = [];
  cluster.crash(followers[1]);
  cluster.run(2000);
  leader.misses = (message) =>
    message.type === "hibernate_response" && message.regions.length > 0 && held.push(message) > 0;
  cluster.put(["a"], "1");
  cluster.run(150);
  cluster.start(followers[1]);
  followers[1].misses = () => true;
  followers[0].misses = renewsSupport;
  wakeFollower(group, followers[0]);
  cluster.run(400);
  assert.is(held.length, 1);
  leader.inbox.push({
    type: "received",
    from: followers[0].state!.identity!.store,
    message: held[0]!,
  });
  cluster.run(500);
  assert.not(hasLease(cluster, leader));
});

test("support does not outlast the restart of the store that gave it", () => {
  const { cluster, leader, followers } = idleGroup();
  for (const node of followers) {
    cluster.crash(node);
    node.config = { ...node.config, seed: node.config.seed + 100 };
    cluster.start(node);
    node.misses = (message) => isPoll(message) || message.type === "raft";
  }
  cluster.run(900);
  assert.not(hasLease(cluster, leader));
});

test("a leader whose disk stalls under a write hands over", () => {
  const { cluster, leader, followers } = idleGroup();
  leader.stalled = true;
  const context = cluster.context("a");
  const request = RawPutRequest.make({ context, key: "a" as Key, value: Uint8Array.of(49) });
  leader.inbox.push({
    type: "request",
    ticket: 9999 as Ticket,
    call: { method: "RawPut", request },
  });
  cluster.run(2500);
  assert.ok(followers.some((node) => cluster.replicaAt(node, "a").raft.role === "leader"));
});

test.run();
