/** A store executes the plans of unsafe recovery, with a power loss at every disk operation. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { previousIndex } from "../../../engine/base/ids.ts";
import { entryAt } from "../../../engine/raft/log.ts";
import { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import {
  ErrorType,
  RegionHeartbeatResponse,
  ScanRegionsResponse,
} from "../../../engine/protocol/gen/pdpb.ts";
import {
  RecoveryPlan,
  type ReplicaReport,
  ReplicaStatus,
} from "../../../engine/protocol/gen/recoverypb.ts";
import { encodeEntry } from "../../../engine/region/command.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { replicas } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";
import { MergeCluster, rangesOn, storedOn } from "../../rig/store/merge-cluster.ts";
import {
  filled,
  get,
  keyOf,
  meetDamage,
  put,
  rot,
  tablesOf,
  valueOf,
} from "../../rig/store/damage-kit.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { readSections } from "../../../engine/storage/table/open-table.ts";

const test = suite("store/unsafe recovery");

/** Returns the report that follows the plan. */
function execute(cluster: Cluster, plan: Partial<RecoveryPlan>): readonly ReplicaReport[] {
  const { placement } = cluster;
  const answer = placement.answer.bind(placement);
  const reports: (readonly ReplicaReport[])[] = [];
  placement.answer = (call) => {
    const reply = answer(call);
    if (call.method !== "StoreHeartbeat" || reply.method !== call.method) return reply;
    const { recovery } = call.request;
    if (recovery !== undefined && recovery.round === plan.round) reports.push(recovery.replicas);
    return { ...reply, response: { ...reply.response, recovery: RecoveryPlan.make(plan) } };
  };
  for (let ticks = 0; ticks < 200 && reports.length === 0; ticks++) cluster.run(50);
  placement.answer = answer;
  assert.ok(reports[0], "the store reports");
  return reports[0];
}

/** Runs `step`, and repeats it after a power loss before each of its disk operations. */
function withPowerLosses(
  cluster: Cluster,
  node: Node,
  step: (cluster: Cluster, node: Node) => void,
): void {
  const forks: Cluster[] = [];
  cluster.beforeOperation = () => void forks.push(cluster.fork());
  step(cluster, node);
  cluster.beforeOperation = () => undefined;
  assert.ok(forks.length > 2);
  for (const fork of [...forks, cluster.fork()]) {
    fork.placement = cluster.placement;
    const copy = fork.nodes[cluster.nodes.indexOf(node)]!;
    fork.crash(copy);
    fork.start(copy);
    step(fork, copy);
  }
}

/** While `holds`, the node gets the entries of the region of "z", but not their commit index. */
function hideCommits(cluster: Cluster, node: Node, holds: () => boolean): void {
  const { id } = cluster.replicaAt(node, "z").region;
  node.misses = (envelope) => {
    if (envelope.type === "raft" && envelope.region === id && holds())
      Object.assign(envelope.message, { commit: 0 });
    return false;
  };
}

function detachAll(cluster: Cluster, node: Node, ranges: readonly string[]): void {
  for (const other of cluster.nodes) if (other !== node) cluster.crash(other);
  const detach = replicas(node.state!).map(({ region }) => region.id);
  withPowerLosses(cluster, node, (fork) => {
    assert.equal(
      execute(fork, { round: 1, detach }).map(({ start, end }) => `${start}-${end}`),
      ranges,
    );
  });
}

const regionOn = ({ state }: Node, id: number, start: string, end: string): Region =>
  Region.make({
    id,
    startKey: Key(start),
    endKey: Key(end),
    regionEpoch: { confVer: 1, version: 100 },
    peers: [Peer.make({ id: id + 1, storeId: state!.identity!.store })],
  });

test("a survivor keeps the writes after a merge that it has not applied", () => {
  const cluster = new MergeCluster();
  const node = cluster.follower();
  hideCommits(cluster, node, () => cluster.replicaAt(node, "z").merge !== undefined);
  cluster.orderMerge("a", "z");
  cluster.untilMerged(cluster.nodes.filter((other) => other !== node));
  cluster.put("a", "merged");
  assert.is(storedOn(node, "a"), "left");
  detachAll(cluster, node, ["-", "-m"]);
  withPowerLosses(cluster, node, (fork, copy) => {
    execute(fork, { round: 2, create: [regionOn(copy, 900, "", "")] });
    assert.equal(
      [rangesOn(copy), storedOn(copy, "a"), storedOn(copy, "z")],
      ["-", "merged", "right"],
    );
  });
  cluster.put("b", "new");
  assert.is(cluster.get("b"), "new");
});

test("an unapplied split creates no region, and data that no new region takes is deleted", () => {
  const cluster = new MergeCluster();
  const node = cluster.follower();
  hideCommits(cluster, node, () => true);
  cluster.put("n", "before");
  cluster.put("q", "dropped");
  cluster.split("t");
  cluster.put("z", "after");
  assert.is(storedOn(node, "n"), "");
  detachAll(cluster, node, ["m-", "-m"]);
  const destroy = [cluster.replicaAt(node, "a").region.id];
  withPowerLosses(cluster, node, (fork, copy) => {
    execute(fork, {
      round: 2,
      destroy,
      create: [regionOn(copy, 900, "m", "p"), regionOn(copy, 902, "t", "")],
    });
    assert.is(rangesOn(copy), "m-p t-");
    assert.equal(
      ["a", "n", "q", "z"].map((key) => storedOn(copy, key)),
      ["", "before", "", "after"],
    );
  });
});

test("the only survivor is damaged, and loses only the keys of its unreadable block", () => {
  const { cluster, follower: node } = filled(3);
  put(cluster, keyOf(1), "newer than the block");
  rot(node, keyOf(10));
  node.misses = ({ type }) => type.startsWith("snapshot");
  meetDamage(cluster, node);
  put(cluster, keyOf(100), valueOf(100));
  for (const other of cluster.nodes) if (other !== node) cluster.crash(other);
  const reports = execute(cluster, { round: 1, detach: [cluster.replicaAt(node, "").region.id] });
  const [lost, ...others] = reports.filter(({ damaged }) => damaged);
  assert.equal([lost?.start, lost!.end < keyOf(9), others], [keyOf(0), true, []]);
  withPowerLosses(cluster, node, (fork, copy) => {
    // After a restart, a damaged source creates nothing until it has reported again.
    const create = reports.map(({ start, end }, i) => regionOn(copy, 900 + 2 * i, start, end));
    for (const round of [2, 3]) execute(fork, { round, create });
    fork.run(3000);
    for (let i = 0; i <= 100; i++) {
      const kept = i === 1 ? "newer than the block" : keyOf(i) < lost!.end ? "" : valueOf(i);
      assert.is(get(fork, copy, keyOf(i)), kept);
    }
  });
});

for (const name of ["a malformed entry", "an ingestion without tables"]) {
  test(`the only survivor has logged ${name}, and keeps the writes of its other entries`, () => {
    const cluster = new MergeCluster();
    const node = cluster.follower();
    hideCommits(cluster, node, () => true);
    for (const key of ["n", "o", "p"]) cluster.put(key, "kept");
    for (const other of cluster.nodes) if (other !== node) cluster.crash(other);
    const { region, raft } = cluster.replicaAt(node, "z");
    const { version } = epochOf(region);
    const ingest = { type: "ingest", version, id: 7, start: Key("o"), end: Key("p") } as const;
    const data = name.endsWith("entry") ? Uint8Array.of(0xc1) : encodeEntry(ingest, cluster.wire);
    Object.assign(entryAt(raft.log, previousIndex(raft.log.last)), { data });
    const reports = execute(cluster, { round: 1, detach: [region.id] });
    assert.ok(reports.find(({ start }) => start === "m")!.damaged);
    execute(cluster, { round: 2, create: [regionOn(node, 900, "m", "")] });
    assert.is(cluster.replicaAt(node, "z").region.id, 900);
    assert.equal(
      ["n", "o", "p"].map((key) => storedOn(node, key)),
      ["kept", "", "kept"],
    );
  });
}

test("a source with unnoticed damage replaces no other copy, and a bad filter costs no key", () => {
  const { cluster, leader: node } = filled(1);
  const { number, size } = tablesOf(node)[0]!;
  const sections = readSections(node.disk, number, size);
  assert.ok(sections.ok);
  const { offsets, count } = sections.value.index;
  node.disk.flip(tableFile(number), offsets[count]!, 1);
  const isDamaged = (plan: Partial<RecoveryPlan>): boolean =>
    execute(cluster, plan).some(({ damaged }) => damaged);
  assert.not(isDamaged({ round: 1, detach: [cluster.replicaAt(node, "").region.id] }));
  const plan = { survivors: [1, 2], create: [regionOn(node, 900, "", "")] };
  assert.ok(isDamaged({ ...plan, round: 2 }));
  assert.not(isDamaged({ ...plan, round: 3 }));
  cluster.run(3000);
  for (let i = 0; i < 100; i++) assert.is(get(cluster, node, keyOf(i)), valueOf(i));
});

test("a region whose only copy is quarantined does not count as served", () => {
  const { cluster, leader } = filled(1);
  rot(leader);
  meetDamage(cluster, leader);
  const [report] = execute(cluster, { round: 1, survivors: [leader.state!.identity!.store] });
  assert.is(report?.status, ReplicaStatus.VIABLE);
});

test("a group that still has its quorum is destroyed once PD says that it was replaced", () => {
  const cluster = new MergeCluster();
  const { placement, nodes } = cluster;
  const answer = placement.answer.bind(placement);
  const { id } = cluster.replicaAt(nodes[0]!, "z").region;
  const successor = {
    ...regionOn(nodes[0]!, 900, "m", ""),
    peers: [Peer.make({ id: 901, storeId: 99 })],
  };
  const error = { type: ErrorType.REGION_NOT_FOUND, message: "region is stale" };
  placement.regions.delete(id);
  placement.answer = (call) => {
    const { method } = call;
    if (method === "ScanRegions")
      return { method, response: ScanRegionsResponse.make({ regionMetas: [successor] }) };
    if (method !== "RegionHeartbeat" || call.request.region?.id !== id) return answer(call);
    return { method, response: RegionHeartbeatResponse.make({ header: { clusterId: 0n, error } }) };
  };
  cluster.run(20_000);
  assert.equal(nodes.map(rangesOn), ["-m", "-m", "-m"]);
});

test.run();
