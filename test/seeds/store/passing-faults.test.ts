/** Tables and logs that are unreadable for a while, and quarantines of earlier releases. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { RegionId } from "../../../engine/base/ids.ts";
import { RawCASRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { DiskReader } from "../../../engine/storage/disk.ts";
import type { ManifestEdit } from "../../../engine/storage/lsm/manifest/edit.ts";
import { editOf, noFacts } from "../../../engine/storage/lsm/manifest/edit.ts";
import { appendEdit } from "../../../engine/storage/lsm/manifest/manifest.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { open } from "../../../engine/storage/open.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { damage } from "../../../engine/store/index.ts";
import { faultyReader, type ReadFault } from "../../../sim/disk/read-fault.ts";
import { suite } from "../../harness.ts";
import {
  bytes,
  context,
  filled,
  get,
  keyOf,
  meetDamage,
  put,
  rot,
} from "../../rig/store/damage-kit.ts";
import { split, valueOf } from "../../rig/store/damage-kit.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";
import { idKey } from "../../../engine/base/big-endian.ts";
import * as tree from "../../../engine/base/tree.ts";

const test = suite("store/passing faults");

function heal({ disk }: Node, rotten: readonly TableMeta[]): void {
  for (const { number } of rotten) disk.flip(tableFile(number), 40, 0xff);
}

function restart(cluster: Cluster, node: Node): void {
  cluster.crash(node);
  cluster.start(node);
  cluster.run(4000);
}

function assertServes(cluster: Cluster, node: Node, from: number = 0): void {
  assert.equal(damage(node.state!), []);
  for (let i = from; i < 100; i++) assert.is(get(cluster, node, keyOf(i)), valueOf(i));
}

/** Flushes and compacts, without a change of any value. */
function rewriteFrom(cluster: Cluster, from: number): void {
  for (let round = 0; round < 10; round++)
    for (let i = from; i < 100; i++) put(cluster, keyOf(i), valueOf(i));
}

function swap(cluster: Cluster, key: string, from: string, to: string): void {
  const { node, replica } = cluster.leaderAt(key);
  const values = { previousValue: bytes(from), value: bytes(to) };
  const request = RawCASRequest.make({ context: context(replica), key: key as Key, ...values });
  cluster.call(node, { method: "RawCompareAndSwap", request });
}

test("all replicas, or the only one, serve again once their tables are readable", () => {
  for (const stores of [1, 3]) {
    const { cluster, leader } = filled(stores);
    split(cluster, 45);
    const rotten = cluster.nodes.map((node) => rot(node, keyOf(10)));
    meetDamage(cluster, leader);
    rewriteFrom(cluster, 45);
    // A successor that finds its damage only for a repair stays in service, until a read meets it.
    for (let i = 1; i < stores; i++) {
      cluster.run(15_000);
      meetDamage(cluster, cluster.leaderAt("").node);
    }
    cluster.run(15_000);
    for (const node of cluster.nodes) assert.is(damage(node.state!).length, 1);
    for (const [i, node] of cluster.nodes.entries()) heal(node, rotten[i]!);
    cluster.run(8000);
    for (const node of cluster.nodes) assertServes(cluster, node);
    assert.equal(leader.state!.storage.tree.unreadable, []);
  }
});

test("swaps that a start cannot replay take effect later, also after flushes and restarts", () => {
  for (const healsWhileDown of [false, true]) {
    const { cluster, leader } = filled(1);
    while (leader.state!.disk.loggedBytes > 500) put(cluster, keyOf(99), valueOf(99));
    swap(cluster, keyOf(0), valueOf(0), "first");
    swap(cluster, keyOf(0), "first", "second");
    swap(cluster, keyOf(0), valueOf(0), "never");
    swap(cluster, keyOf(1), valueOf(1), "overwritten");
    put(cluster, keyOf(1), valueOf(1));
    split(cluster, 45);
    const rotten = rot(leader, keyOf(10));
    restart(cluster, leader);
    rewriteFrom(cluster, 45);
    assert.is(leader.state!.storage.tree.deferred.length, 3);
    restart(cluster, leader);
    assert.is(get(cluster, leader, keyOf(0)), "region not found");
    heal(leader, rotten);
    if (!healsWhileDown) cluster.run(4000);
    else restart(cluster, leader);
    assert.is(get(cluster, leader, keyOf(0)), "second");
    rewriteFrom(cluster, 45);
    assert.equal(leader.state!.storage.tree.deferred, []);
    restart(cluster, leader);
    assert.is(get(cluster, leader, keyOf(0)), "second");
    assertServes(cluster, leader, 1);
  }
});

test("a quarantined replica keeps its log while other regions are flushed", () => {
  const { cluster, leader } = filled(1);
  split(cluster, 45);
  for (let i = 20; i < 30; i++) put(cluster, keyOf(i), valueOf(i));
  rot(leader, keyOf(10));
  meetDamage(cluster, leader);
  const { base, last } = cluster.replicaAt(leader, "").raft.log;
  assert.ok(base < last);
  rewriteFrom(cluster, 45);
  assert.is(cluster.replicaAt(leader, "").raft.log.base, base);
});

test("a quarantined replica applies a logged split before a snapshot can erase its new region", () => {
  const { cluster, follower } = filled(3);
  const parent = cluster.replicaAt(follower, "").region.id;
  let blocksAll = true;
  follower.misses = (message) =>
    message.type.startsWith("snapshot") &&
    (blocksAll || ("region" in message && message.region !== parent));
  const rotten = rot(follower, keyOf(10));
  meetDamage(cluster, follower);
  swap(cluster, keyOf(0), valueOf(0), "swapped");
  swap(cluster, keyOf(30), "another value", "never");
  split(cluster, 20, 45);
  blocksAll = false;
  cluster.run(15_000);
  assert.equal(damage(follower.state!).length, 1);
  assert.is(get(cluster, follower, keyOf(30)), valueOf(30));
  heal(follower, rotten);
  cluster.run(3000);
  assert.is(get(cluster, follower, keyOf(0)), "swapped");
  assertServes(cluster, follower, 1);
});

/** Restarts with the edit by which earlier releases quarantined the first region, and `later`. */
function quarantineAsBefore(cluster: Cluster, node: Node, ...later: Partial<ManifestEdit>[]): void {
  const quarantined = [RegionId(cluster.replicaAt(node, "").region.id)];
  let manifest = node.state!.storage.tree.manifest!;
  for (const change of [{ quarantined }, ...later]) {
    const write = appendEdit(manifest, { ...editOf(noFacts()), ...change }, cluster.wire);
    for (const operation of write.operations) node.disk.perform(operation, () => 0.5);
    ({ manifest } = write);
  }
  restart(cluster, node);
}

test("an earlier release's quarantine ends if nothing was dropped, once all tables are readable", () => {
  const { cluster, leader } = filled(1);
  const rotten = rot(leader);
  quarantineAsBefore(cluster, leader);
  assert.is(damage(leader.state!).length, 1);
  heal(leader, rotten);
  restart(cluster, leader);
  assertServes(cluster, leader);
  assert.is(leader.state!.storage.tree.quarantined.size, 0);
});

test("it stays if a compaction may have dropped data, or a flush may lack a swap", () => {
  for (const kind of ["compaction", "swap"]) {
    const { cluster, leader } = filled(1);
    swap(cluster, keyOf(0), valueOf(0), "swapped");
    const { version, applyStates } = leader.state!.storage.tree;
    const { level, table } = [...allTables(version)][0]!;
    const { applied, region } = cluster.replicaAt(leader, "");
    const flushed = { ...tree.get(applyStates, idKey(region.id))!, applied };
    const removed = [{ cf: table.cf, level, number: table.number }];
    quarantineAsBefore(cluster, leader, kind === "swap" ? { applyStates: [flushed] } : { removed });
    assert.is(get(cluster, leader, keyOf(0)), "region not found", kind);
  }
});

const under = (
  { disk }: Node,
  fault: Pick<ReadFault, "kind" | "affects"> & Partial<ReadFault>,
): DiskReader =>
  faultyReader(disk, {
    hidden: new Set(),
    readFault: { period: 1, reads: 0, onHit() {}, ...fault },
  });

test("a start refuses a wrong read of the log or manifest, and the absence of such a file", () => {
  const { cluster, leader } = filled(1);
  // The newest segment then has one batch, and no flush has followed it.
  const newest = (): unknown => leader.state!.storage.log.segments.at(-1)!.number;
  for (const last = newest(); newest() === last;) put(cluster, keyOf(0), valueOf(0));
  const opens = (reader: DiskReader): boolean =>
    open(reader, leader.config.storage, cluster.wire).ok;
  assert.ok(opens(leader.disk));
  const framed = leader.disk.list().filter((file) => /^(log|manifest)/.test(file));
  const assertRefusals = (file: string): void => {
    const affects = (one: string): boolean => one === file;
    assert.not(opens(under(leader, { kind: "absent_file", affects })), file);
    for (let period = 1; period < 20; period++)
      assert.not(
        opens(under(leader, { kind: "wrong_read", affects, period, reads: period - 1 })),
        file,
      );
  };
  framed.forEach(assertRefusals);
  assert.not(opens(under(leader, { kind: "absent_file", affects: (one) => framed.includes(one) })));
  // The marker file names only the first batch, so only a second read protects the next one.
  put(cluster, keyOf(0), valueOf(0));
  assertRefusals(leader.state!.storage.log.segments.at(-1)!.file);
});

test("an obsolete segment that was absent at its deletion does not prevent a start", () => {
  const { cluster, leader } = filled(1);
  const { file, size } = leader.state!.storage.log.segments[0]!;
  const read = leader.disk.read(file, 0, size);
  assert.ok(read.ok);
  rewriteFrom(cluster, 45);
  leader.disk.perform({ type: "create", file }, () => 0.5);
  leader.disk.perform({ type: "append", file, bytes: read.bytes }, () => 0.5);
  cluster.start(leader);
  cluster.run(4000);
  assertServes(cluster, leader);
  assert.is(leader.disk.size(file), undefined);
});

test.run();
