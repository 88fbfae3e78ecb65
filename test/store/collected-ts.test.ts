/** What GC has removed stays known to a replica that takes over the data. */
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../engine/base/bytes.ts";
import { composeTimestamp } from "../../engine/base/timestamp.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import { replicas } from "../../engine/store/index.ts";
import { suite } from "../harness.ts";
import { contextOf } from "./calls.ts";
import { MergeCluster } from "./merge-cluster.ts";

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
