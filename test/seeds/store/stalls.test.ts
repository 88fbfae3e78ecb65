/** What cannot progress on a store is reported with its cause, until it does. */
import { is, match, not, ok } from "uvu/assert";
import { describeProblems } from "../../../engine/base/problems.ts";
import {
  Error as PdError,
  ResponseHeader,
  StoreHeartbeatResponse,
} from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";
import { keys, KIB, leaveFree, RESERVE, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store/stalls");

const problemsOn = (cluster: Cluster, { state }: Node): string =>
  describeProblems(state!.problems, cluster.now).join("\n");

function needingSnapshot() {
  const cluster = new SpaceCluster(3);
  const [leader, follower] = [cluster.leaderAt("").node, cluster.followers[0]!];
  follower.misses = () => true;
  for (const key of keys(40)) cluster.put([key], 8 * KIB);
  cluster.run(5000);
  return { cluster, leader, follower };
}

test("a malformed snapshot header is reported on both stores, and the peer as pending", () => {
  const { cluster, leader, follower } = needingSnapshot();
  follower.misses = (message) => {
    if (message.type === "snapshot_chunk") Object.assign(message, { bytes: Uint8Array.of(0xc1) });
    return false;
  };
  cluster.run(65_000);
  match(
    problemsOn(cluster, follower),
    /snapshots keep failing: .*header from store \d+ is malformed/,
  );
  match(problemsOn(cluster, leader), /snapshots keep failing: region \d+: store \d+ refuses it/);
  match(problemsOn(cluster, leader), /a peer stays pending: region \d+: store \d+ .* a snapshot/);
  follower.misses = () => false;
  cluster.run(15_000);
  is(problemsOn(cluster, leader) + problemsOn(cluster, follower), "");
});

test("a snapshot that its receiver does not begin is reported with the likely cause", () => {
  const { cluster, leader, follower } = needingSnapshot();
  follower.misses = ({ type }) => type === "snapshot_chunk";
  cluster.run(65_000);
  match(problemsOn(cluster, leader), /does not acknowledge it, perhaps because it is busy/);
});

test("the leader of a new region reports at once that its followers are no longer pending", () => {
  const cluster = new MergeCluster({ regionHeartbeatMs: 60_000 });
  const answer = cluster.placement.answer.bind(cluster.placement);
  const reports: number[] = [];
  cluster.placement.answer = (call) => {
    if (call.method === "RegionHeartbeat" && call.request.region!.endKey === "c")
      reports.push(call.request.pendingPeers.length);
    return answer(call);
  };
  cluster.split("c");
  is(reports.join(), "2,0");
});

for (const change of [{}, { hibernation: { idleMs: 1000, checkMs: 60_000 } }]) {
  const mode = "hibernation" in change ? "with" : "without";
  test(`a leader names a store that is cut off for as long as it is, ${mode} leases`, () => {
    const cluster = new RunningCluster(3, change);
    const all = (): string => cluster.nodes.map((node) => problemsOn(cluster, node)).join("");
    const { node: leader } = cluster.leaderAt("");
    const cut = cluster.nodes.find((node) => node !== leader)!;
    cluster.run(10_000);
    is(all(), "");
    const perform = cluster.perform.bind(cluster);
    cluster.perform = (node, effects) =>
      perform(node, node === cut ? effects.filter(({ type }) => type !== "send") : effects);
    cut.misses = () => true;
    const expected = `a store does not answer Raft messages: store ${cut.state!.identity!.store}: it is down, frozen or cut off from this store`;
    cluster.run(5000);
    is(all(), expected);
    for (let i = 0; i < 20; i++) {
      cluster.run(10_000);
      is(problemsOn(cluster, leader), expected);
    }
    cluster.perform = perform;
    cut.misses = () => false;
    cluster.run(5000);
    is(all(), "");
  });
}

test("a merge that waits for a replica is reported", () => {
  const cluster = new MergeCluster();
  const { node } = cluster.leaderAt("a");
  cluster.orderMerge("a", "z");
  cluster.until("sealed", () => cluster.leaderAt("a").replica.merge?.phase === "sealed");
  const target = cluster.leaderAt("z").replica.region.id;
  for (const each of cluster.nodes)
    each.misses = (message) => "region" in message && message.region === target;
  cluster.run(65_000);
  match(problemsOn(cluster, node), `a merge does not finish: region`);
  match(problemsOn(cluster, node), `waits for region ${target}`);
});

for (const [method, problem] of [
  ["StoreHeartbeat", "store heartbeats fail"],
  ["PutStore", "the store cannot register"],
] as const) {
  test(`${problem} while PD answers ${method} with an error`, () => {
    const cluster = new SpaceCluster(1);
    const node = cluster.nodes[0]!;
    const answer = cluster.placement.answer.bind(cluster.placement);
    const header = ResponseHeader.make({ error: PdError.make({ type: 1, message: "no quorum" }) });
    cluster.placement.answer = (call) =>
      call.method === method
        ? { method, response: StoreHeartbeatResponse.make({ header }) }
        : answer(call);
    cluster.crash(node);
    cluster.start(node);
    cluster.run(5000);
    not.match(problemsOn(cluster, node), problem);
    cluster.run(25_000);
    match(problemsOn(cluster, node), new RegExp(`${problem}: PD: .*no quorum`));
    cluster.placement.answer = answer;
    cluster.run(10_000);
    is(problemsOn(cluster, node), "");
  });
}

test("a store that is down to its reserve reports no available space", () => {
  const cluster = new SpaceCluster(1);
  const answer = cluster.placement.answer.bind(cluster.placement);
  let available = -1;
  cluster.placement.answer = (call) => {
    if (call.method === "StoreHeartbeat") available = call.request.stats!.available;
    return answer(call);
  };
  leaveFree(cluster.nodes[0]!, RESERVE - 20 * KIB);
  cluster.run(5000);
  is(available, 0);
  leaveFree(cluster.nodes[0]!, 2 * RESERVE);
  cluster.run(5000);
  ok(available > RESERVE);
});

test.run();
