/** What a `KvDeleteRange` costs, and what it leaves for repeated calls and imports. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { FeedGap_Cause } from "../../../engine/protocol/gen/metapb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import { fileBytes, keys, meter, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store: KvDeleteRange");

/** Their kept records fill four parts. */
const LONG_KEYS = keys(200).map((key) => Key(key.padEnd(2000, "-")));

type Responses = { [Reply in TikvReply as Reply["method"]]: Reply["response"] };

class Deleter extends SpaceCluster {
  constructor(all: readonly Key[], bytes: number) {
    super(1);
    for (let at = 0; at < all.length; at += 20) this.commit(all.slice(at, at + 20), 10n, bytes);
  }

  respond<M extends TikvCall["method"]>(method: M, request: object): Responses[M] {
    const { node, replica } = this.leaderAt("");
    const call = { method, request: { ...request, context: contextOf(replica) } };
    return this.call(node, call as TikvCall).response as Responses[M];
  }

  /** Returns the number of log entries. */
  deleteRange(startKey = Key("k"), endKey = Key("l")): number {
    const before = this.leaderAt("").replica.applied;
    const request = kv.DeleteRangeRequest.make({ startKey, endKey });
    assert.equal(this.respond("KvDeleteRange", request), kv.DeleteRangeResponse.make());
    return this.leaderAt("").replica.applied - before;
  }

  pairs(): readonly kv.KvPair[] {
    const request = kv.ScanRequest.make({ limit: 1000, version: 1000n });
    return this.respond("KvScan", request).pairs;
  }
}

test("a repeated call continues after the parts that are done", () => {
  const cluster = new Deleter(LONG_KEYS, 10);
  assert.ok(cluster.deleteRange() >= 4);
  assert.is(cluster.deleteRange(), 1);
  assert.equal(cluster.pairs(), []);
});

test("a repeated call also deletes what was written since", async () => {
  const index = fc.nat(LONG_KEYS.length - 1);
  const rounds = fc.array(fc.tuple(index, index, index), { minLength: 3, maxLength: 5 });
  const property = fc.property(rounds, (all) => {
    const cluster = new Deleter(LONG_KEYS, 10);
    cluster.deleteRange();
    let live: Key[] = [];
    for (const [round, [written, a, b]] of all.entries()) {
      cluster.commit([LONG_KEYS[written]!], BigInt(20 + 2 * round), 10);
      const [start, end] = [LONG_KEYS[a >> 2]!, LONG_KEYS.at(-1 - (b >> 2))!];
      cluster.deleteRange(start, end);
      live = [...new Set([...live, LONG_KEYS[written]!])].filter(
        (key) => key < start || key >= end,
      );
      assert.equal(
        cluster.pairs().map(({ key }) => key),
        live.toSorted(),
      );
    }
  });
  await fc.assert(property, { numRuns: 4 });
});

test("settled keys are deleted in one entry without being read, and free their space", () => {
  const cluster = new Deleter(keys(2000), 200);
  cluster.run(15_000);
  const { node } = cluster.leaderAt("");
  const stored = fileBytes(node, "table");
  node.state = { ...node.state!, gc: { ...node.state!.gc, safePoint: Timestamp(12n) } };
  const read = meter(node);
  assert.is(cluster.deleteRange(), 1);
  assert.ok(read.bytes < stored / 20, `${read.bytes} of ${stored} bytes were read`);
  cluster.run(15_000);
  assert.ok(fileBytes(node, "table") < stored / 20);
});

test("a rollback at the safe point stays, also if its table has no later record", () => {
  const all = keys(2000);
  const cluster = new Deleter(all, 200);
  const [key, startVersion] = [all[0]!, 12n];
  cluster.respond("KvBatchRollback", kv.BatchRollbackRequest.make({ keys: [key], startVersion }));
  cluster.run(15_000);
  const { node } = cluster.leaderAt("");
  node.state = { ...node.state!, gc: { ...node.state!.gc, safePoint: Timestamp(startVersion) } };
  cluster.deleteRange();
  const mutations = [kv.Mutation.make({ op: kv.Op.Del, key })];
  const prewrite = kv.PrewriteRequest.make({ mutations, primaryLock: key, startVersion });
  const { errors } = cluster.respond("KvPrewrite", prewrite);
  assert.is(errors[0]?.conflict?.reason, kv.WriteConflict_Reason.SelfRolledBack);
});

for (const bytes of [10, 300]) {
  test(`an import restores a value of ${bytes} bytes, and its transaction stays committed`, () => {
    const key = Key("k1");
    const cluster = new Deleter([key], bytes);
    const saved = cluster.pairs();
    const restore = (value: Uint8Array): string => {
      const mutations = [kv.Mutation.make({ op: kv.Op.Put, key, value })];
      const request = kv.ImportRequest.make({ mutations, commitVersion: 11n });
      return cluster.respond("KvImport", request).error;
    };
    assert.match(restore(Uint8Array.of(1)), "has a transaction's commit at 11");
    cluster.deleteRange();
    assert.equal([restore(saved[0]!.value), restore(saved[0]!.value)], ["", ""]);
    assert.equal(cluster.pairs(), saved);
    assert.is(cluster.leaderAt("").replica.region.feedGaps.at(-1)!.cause, FeedGap_Cause.Ingestion);
    const status = kv.CheckTxnStatusRequest.make({ primaryKey: key, lockTs: 10n });
    assert.is(cluster.respond("KvCheckTxnStatus", status).commitVersion, 11n);
  });
}

test.run();
