import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import { applyEtcd } from "../../../engine/placement/etcd/apply.ts";
import { etcdOf, SAFE_POINT_KEY } from "../../../engine/placement/etcd/gc-keys.ts";
import {
  bytesOfText,
  deleteOp,
  prefixSpan,
  putOp,
  rangeOp,
  txnOf,
} from "../../../engine/placement/etcd-service/key-call.ts";
import { HISTORY_BYTES, HISTORY_EVENTS } from "../../../engine/placement/etcd/limits.ts";
import { emptyStore, eventsFrom } from "../../../engine/placement/etcd/store.ts";
import { runsCollector } from "../../../engine/placement/index.ts";
import { RangeRequest, type RequestOp } from "../../../engine/protocol/gen/etcdserverpb.ts";
import { AdvanceTxnSafePointRequest } from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/etcd store");

const put = (key: string, value = "", lease = 0n): RequestOp =>
  putOp({ key: Key(key), value: bytesOfText(value), lease });

/** The error, or "ok". */
function run(cluster: Cluster, ...operations: RequestOp[]): string {
  const answer = cluster.ask(cluster.leader(), "Txn", txnOf(operations));
  return answer.type === "refuse" ? answer.message : "ok";
}

const get = (cluster: Cluster, key: string): string[] =>
  cluster
    .call("Range", RangeRequest.make({ key: Key(key) }))
    .kvs.map(({ value }) => keyFromBytes(value));

test("an invalid transaction is refused and changes nothing", () => {
  const cluster = bootstrapped();
  assert.match(run(cluster, put("a"), put("b", "", 7n)), "requested lease not found");
  assert.match(run(cluster, put("a"), put("a")), "duplicate key");
  assert.match(run(cluster, put("a"), deleteOp({ key: Key("a") })), "duplicate key");
  assert.match(run(cluster, put("")), "key is not provided");
  assert.match(run(cluster, put("a", "x".repeat(2 << 20))), "request is too large");
  assert.match(run(cluster, ...Array.from({ length: 129 }, (_, i) => put(`${i}`))), "too many");
  assert.is(etcdOf(cluster.stateOf(1).catalog).revision, 1);
  assert.equal(get(cluster, "a"), []);
});

test("history, stored bytes and reads are bounded", () => {
  let store = emptyStore();
  const apply = (...operations: RequestOp[]): string => {
    const applied = applyEtcd(store, { type: "txn", request: txnOf(operations) }, 1n);
    store = applied.store;
    return applied.result.type === "refuse" ? applied.result.message : "ok";
  };
  for (let i = 0; i < HISTORY_EVENTS; i++) apply(put("a"), put("b"), put("c"));
  assert.is(store.history.size, HISTORY_EVENTS - 1);
  assert.is(store.history.size, 3 * (store.revision - store.compacted + 1));
  const large = (i: number): RequestOp =>
    putOp({ key: Key(`l${i}`), value: new Uint8Array(1 << 20) });
  for (let i = 0; i < 30; i++) assert.is(apply(large(i % 15)), "ok");
  assert.ok(store.historyBytes <= HISTORY_BYTES);
  assert.match(apply(large(15)), "database space exceeded");
  assert.match(
    apply(...Array.from({ length: 5 }, () => rangeOp(prefixSpan(Key("l"))))),
    "reads more",
  );
  assert.is(apply(deleteOp({ key: Key("l0") })), "ok");
  assert.is(apply(large(15)), "ok");
});

test("keys, history and leases survive a chunked snapshot and a loss of power", () => {
  const cluster = bootstrapped(3, 1, { checkpointEntries: 8, chunkBytes: 64 });
  cluster.run(500);
  const lagging = (cluster.leader() % 3) + 1;
  cluster.crash(lagging);
  cluster.call("LeaseGrant", { id: -5n, ttl: 600 });
  for (let i = 0; i < 80; i++) run(cluster, put(`z${i % 7}`, `${i}`), put("a", `${i}`, -5n));
  cluster.call("Compact", { revision: 70, physical: false });
  const contents = (id: number): unknown => {
    const store = etcdOf(cluster.stateOf(id).catalog);
    const leases = Array.from(tree.entries(store.leases), ([, lease]) => [
      lease.id,
      lease.keys.size,
    ]);
    return {
      ...store,
      leases,
      keys: [...tree.entries(store.keys)],
      history: [...eventsFrom(store, 0)],
    };
  };
  const expected = contents(cluster.leader());
  cluster.start(lagging);
  cluster.run(5000);
  assert.equal(contents(lagging), expected);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2, 3]) cluster.start(id);
  cluster.run(5000);
  for (const id of [1, 2, 3]) assert.equal(contents(id), expected);
  assert.equal(get(cluster, "a"), ["79"]);
  cluster.call("LeaseRevoke", { id: -5n });
  assert.equal(get(cluster, "a"), []);
});

test("safe points stop at TiDB's oldest transaction until its lease expires", () => {
  const cluster = bootstrapped();
  const advance = (target: bigint): bigint =>
    cluster.call("AdvanceTxnSafePoint", AdvanceTxnSafePointRequest.make({ target }))
      .newTxnSafePoint;
  advance(10n);
  const { id } = cluster.call("LeaseGrant", { id: 0n, ttl: 5 });
  assert.equal(get(cluster, SAFE_POINT_KEY), ["10"]);
  run(cluster, put("/tidb/server/minstartts/a", "700"), put("/tidb/server/minstartts/b", "80", id));
  assert.is(advance(1000n), 80n);
  assert.is(cluster.call("UpdateGCSafePoint", { safePoint: 1000n }).newSafePoint, 80n);
  cluster.run(4000);
  assert.is(cluster.call("LeaseKeepAlive", { id }).ttl, 5);
  cluster.run(4900);
  assert.is(advance(1000n), 80n);
  cluster.run(500);
  assert.is(advance(1000n), 700n);
  assert.equal(get(cluster, SAFE_POINT_KEY), ["700"]);
  run(cluster, put("/tidb/server/minstartts/a", "5"));
  assert.is(advance(1000n), 700n);
});

test("the built-in collector does not run in a cluster that TiDB uses", () => {
  const cluster = bootstrapped();
  assert.is(runsCollector(cluster.stateOf(1)), true);
  run(cluster, put("/tidb/ddl/global_schema_version", "0"));
  assert.is(runsCollector(cluster.stateOf(1)), false);
  run(cluster, deleteOp(prefixSpan(Key("/tidb/ddl/"))));
  assert.is(runsCollector(cluster.stateOf(1)), true);
});

test.run();
