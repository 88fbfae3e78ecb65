/** A replica that takes over data learns what GC has removed, and the marks of backups. */
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { MAX_MARKS } from "../../../engine/region/backup-marks.ts";
import { replicas } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import { MergeCluster } from "../../rig/store/merge-cluster.ts";

const test = suite("store: timestamps of collected deletes");

const at = (ms: number): bigint => composeTimestamp(ms, 0);

class Stores extends MergeCluster {
  write(text: string, ms: number, op: kv.Op): void {
    const key = Key(text);
    const { node, replica } = this.leaderAt(encodeKey(key));
    const common = { context: contextOf(replica), startVersion: at(ms) - 1n };
    const mutations = [kv.Mutation.make({ op, key, value: keyToBytes(key) })];
    const prewrite = kv.PrewriteRequest.make({ ...common, mutations, primaryLock: key });
    this.call(node, { method: "KvPrewrite", request: prewrite });
    const commit = kv.CommitRequest.make({ ...common, keys: [key], commitVersion: at(ms) });
    this.call(node, { method: "KvCommit", request: commit });
  }

  /** GC removes a delete of `key` at 5 ms, with a safe point of 9 ms. */
  collectDelete(key: string): void {
    this.write(key, 1, kv.Op.Put);
    this.collect(2);
    this.write(key, 5, kv.Op.Del);
    this.collect(9);
  }

  collect(ms: number): void {
    this.placement.safePoints = { transaction: at(ms), gc: at(ms) };
    this.run(3000);
  }

  mark(key: string, id: bigint, baseMark: bigint = 0n): void {
    const { node, replica } = this.leaderAt(key);
    const file = kv.DataFileRequest.make({ mark: id, baseMark });
    const request = kv.ScanRequest.make({ context: contextOf(replica), version: id, file });
    this.call(node, { method: "KvScan", request });
  }

  markLog(key: string, mark: bigint, version: bigint, baseMark = 0n, baseVersion = 0n): void {
    const { node, replica } = this.leaderAt(key);
    const file = kv.DataFileRequest.make({ mark, isLog: true, baseMark, baseVersion });
    const request = kv.ScanRequest.make({ context: contextOf(replica), version, file });
    this.call(node, { method: "KvScan", request });
  }

  marksAt(key: string): readonly bigint[] {
    return this.leaderAt(key).replica.region.backupMarks.map(({ id }) => id);
  }

  /** For each store, of its replica of the region with `key`. */
  collectedAt(key: string): readonly bigint[] {
    const { id } = this.leaderAt(key).replica.region;
    return this.nodes.map(
      ({ state }) => replicas(state!).find(({ region }) => region.id === id)!.region.collectedTs,
    );
  }
}

for (const source of ["a", "z"]) {
  test(`a merge from "${source}" keeps the higher timestamp of the two regions`, () => {
    const stores = new Stores();
    stores.collectDelete("b");
    assert.equal(stores.collectedAt("a"), [at(5), at(5), at(5)]);
    assert.equal(stores.collectedAt("z"), [1n, 1n, 1n]);
    stores.orderMerge(source, source === "a" ? "z" : "a");
    stores.untilMerged();
    assert.equal(stores.collectedAt("z"), [at(5), at(5), at(5)]);
  });
}

test("a merged region has the marks that both regions had", () => {
  const stores = new Stores();
  for (const id of [1n, 2n]) stores.mark("a", id);
  for (const id of [2n, 3n]) stores.mark("z", id);
  stores.orderMerge("a", "z");
  stores.untilMerged();
  assert.equal(stores.marksAt("z"), [2n]);
});

test("a region keeps its newest marks, and that of their common base", () => {
  const stores = new Stores();
  const ids = Array.from({ length: MAX_MARKS + 3 }, (_, i) => BigInt(i + 1));
  for (const id of ids) stores.mark("a", id, 1n);
  assert.equal(stores.marksAt("a"), [1n, ...ids.slice(1 - MAX_MARKS)]);
});

test("the mark of a log outlasts merges, late calls and old commits, and needs its base", () => {
  const stores = new Stores();
  stores.markLog("a", 101n, at(9));
  stores.markLog("a", 101n, at(7));
  stores.markLog("z", 102n, at(10));
  stores.write("b", 5, kv.Op.Put);
  for (let id = 1n; id <= MAX_MARKS + 1; id++) stores.mark("a", id);
  stores.orderMerge("a", "z");
  stores.untilMerged();
  stores.markLog("a", 103n, at(11), 101n, at(9));
  stores.markLog("a", 104n, at(12), 101n, at(10));
  stores.markLog("a", 105n, at(13), 100n, at(1));
  assert.equal(stores.marksAt("a"), [101n, 102n, 103n]);
});

test("a snapshot tells a follower of a delete that it has never seen", () => {
  const stores = new Stores();
  stores.run(11_000);
  const follower = stores.follower();
  stores.crash(follower);
  stores.collectDelete("b");
  for (let i = 0; i < 60; i++) stores.put("c", "x".repeat(500));
  let chunks = 0;
  follower.misses = ({ type }) => {
    if (type === "snapshot_chunk") chunks += 1;
    return false;
  };
  stores.start(follower);
  stores.run(6000);
  assert.ok(chunks > 0);
  assert.equal(stores.collectedAt("a"), [at(5), at(5), at(5)]);
});

test.run();
