import * as assert from "uvu/assert";
import { hex, type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { createWire } from "../../../engine/base/wire.ts";
import {
  decodeCatalog,
  decodeChunk,
  encodeChunk,
} from "../../../engine/placement/catalog/catalog-codec.ts";
import { prefixSpan } from "../../../engine/placement/etcd-service/key-call.ts";
import { collectorScopes } from "../../../engine/placement/index.ts";
import {
  type ConfigEntries,
  idOfName,
  type KeyspaceCommand,
  listKeyspaces,
} from "../../../engine/placement/keyspaces/keyspaces.ts";
import { PutRequest, RangeRequest } from "../../../engine/protocol/gen/etcdserverpb.ts";
import { KeyspaceState, KeyspaceStateName } from "../../../engine/protocol/gen/keyspacepb.ts";
import type { KeyspaceScope } from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, Cluster, heartbeat } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/keyspaces");

const ttlSeconds = 3600n;
const scope = (id: number | undefined): KeyspaceScope | undefined =>
  id === undefined ? undefined : { keyspace: { case: "keyspaceId", value: id } };

/** The cause of a refusal, or an empty string. */
function order(cluster: Cluster, command: KeyspaceCommand): string {
  const answer = cluster.order(cluster.leader(), { type: "keyspace", command });
  return answer.type === "admin_done" ? answer.message : answer.type;
}

const create = (cluster: Cluster, id: number, name: string, config: ConfigEntries = []): string =>
  order(cluster, { type: "create", id, name, config, now: 1 });

/** With the keyspaces 1 and 2, and 3 with unified GC. */
function v2Cluster(): Cluster {
  const cluster = new Cluster(1, 1);
  cluster.call("Bootstrap", {
    store: { ...storeOf(1), apiVersion: 2 },
    region: regionOf({ id: 2, peers: [voter(3, 1)] }),
  });
  assert.is(
    create(cluster, 1, "a") +
      create(cluster, 2, "b") +
      create(cluster, 3, "c", [["gc_management_type", "unified"]]),
    "",
  );
  return cluster;
}

function advance(cluster: Cluster, id: number | undefined, target: bigint): string {
  const moved = cluster.call("AdvanceTxnSafePoint", { keyspaceScope: scope(id), target });
  return moved.header?.error?.message ?? `${moved.newTxnSafePoint}`;
}

function hold(cluster: Cluster, id: number, barrierTs: bigint): void {
  cluster.call("SetGCBarrier", { keyspaceScope: scope(id), barrierId: "b", barrierTs, ttlSeconds });
}

test("the id of a name is fixed", () => assert.is(idOfName("shop"), 7_142_735));

test("a store of the other API version is refused", () => {
  const v1 = v2Cluster().call("PutStore", { store: storeOf(9) });
  assert.match(v1.header?.error?.message ?? "", "storage.api-version = 1, the cluster has 2");
  const v2 = bootstrapped().call("PutStore", { store: { ...storeOf(9), apiVersion: 2 } });
  assert.match(v2.header?.error?.message ?? "", "storage.api-version = 2, the cluster has 1");
});

test("nothing is created with a taken id or with an invalid config", () => {
  const cluster = v2Cluster();
  assert.match(create(cluster, 1, "d"), "which a has");
  assert.match(create(cluster, 1 << 24, "d"), "at most 16777215");
  assert.match(create(cluster, 4, "d", [["k", "v".repeat(2048)]]), "at most 2048 bytes");
  assert.match(
    order(cluster, {
      type: "edit_config",
      id: 1,
      config: [["gc_management_type", undefined]],
      expected: [],
    }),
    "is fixed",
  );
});

test("states change only along PD's transitions", () => {
  const cluster = v2Cluster();
  const set = (value: number, state: KeyspaceState): string => {
    const { keyspace } = cluster.call("UpdateKeyspaceState", {
      keyspace: { case: "id", value },
      state,
    });
    return keyspace === undefined ? "no" : KeyspaceStateName(keyspace.state);
  };
  const { ENABLED, DISABLED, ARCHIVED, TOMBSTONE } = KeyspaceState;
  const steps = [ARCHIVED, -1, DISABLED, ENABLED, DISABLED, ARCHIVED, ENABLED, TOMBSTONE, DISABLED];
  assert.is(
    steps.map((state) => set(1, state)).join(" "),
    "no no DISABLED ENABLED DISABLED ARCHIVED no TOMBSTONE no",
  );
  assert.equal([set(0, DISABLED), set(9, DISABLED)], ["no", "no"]);
});

test("a barrier holds its own scope, and a global one holds all", () => {
  const cluster = v2Cluster();
  hold(cluster, 1, 10n);
  hold(cluster, 3, 20n);
  cluster.call("SetGlobalGCBarrier", { barrierId: "b", barrierTs: 50n, ttlSeconds });
  assert.equal(
    [1, 2, undefined].map((id) => advance(cluster, id, 90n)),
    ["10", "50", "20"],
  );
  const late = cluster.call("SetGlobalGCBarrier", { barrierId: "c", barrierTs: 40n, ttlSeconds });
  assert.match(late.header?.error?.message ?? "", "50 of keyspace b");
  cluster.call("DeleteGlobalGCBarrier", { barrierId: "b" });
  assert.is(advance(cluster, 2, 90n), "90");
  assert.match(advance(cluster, 3, 90n), "ErrGCOnInvalidKeyspace");
  assert.match(advance(cluster, 9, 90n), "does not exist");
  cluster.call("UpdateGCSafePointV2", { ...scope(2)!, safePoint: 70n });
  assert.equal(
    cluster.call("GetAllGCSafePointV2", {}).gcSafePoints.map((one) => one.gcSafePoint),
    [0n, 70n],
  );
  assert.is(cluster.call("GetGCSafePoint", {}).safePoint, 0n);
});

test("a TiDB holds and collects only its own scope", () => {
  const cluster = v2Cluster();
  for (const key of [
    "/tidb/ddl/global_schema_version",
    "/keyspaces/tidb/1/tidb/ddl/global_schema_version",
    "/keyspaces/tidb/1/tidb/server/minstartts/x",
  ]) {
    cluster.call("EtcdPut", PutRequest.make({ key: key as Key, value: keyToBytes("30" as Key) }));
  }
  assert.equal(
    [1, 2, undefined].map((id) => advance(cluster, id, 90n)),
    ["30", "90", "90"],
  );
  assert.equal(collectorScopes(cluster.stateOf(1), { lifeTimeMs: 1, intervalMs: 1 }, Infinity), [
    { keyspace: 2 },
  ]);
});

test("a keyspace's safe point moves alone and is published, with either API version", () => {
  const published = (cluster: Cluster): string[] => {
    assert.is(advance(cluster, 1, 90n), "90");
    const { kvs } = cluster.call("Range", RangeRequest.make(prefixSpan("/" as Key)));
    return kvs.map(({ key, value }) => `${key}=${keyFromBytes(value)}`);
  };
  const v1 = bootstrapped();
  create(v1, 1, "a");
  const own = ["/keyspaces/tidb/1/tidb/store/gcworker/saved_safe_point=90"];
  assert.equal([v1, v2Cluster()].map(published), [own, own]);
  assert.is(v1.stateOf(1).catalog.safePoints.transaction, 0n);
});

test("with API version 2, regions are split at both ends of every keyspace", () => {
  const splitKeys = (cluster: Cluster): unknown =>
    heartbeat(cluster, { region: regionOf({ id: 2, peers: [voter(3, 1)] }) }).splitRegion?.keys.map(
      (key) => hex(key).slice(0, 8),
    );
  const ends = (mode: string): string[] => [0, 1, 2, 3, 4].map((id) => `${mode}00000${id}`);
  assert.equal(splitKeys(v2Cluster()), [...ends("72"), ...ends("78")]);
  assert.is(splitKeys(bootstrapped()), undefined);
});

test("keyspaces and their barriers survive a restart and a checkpoint in pages", () => {
  const cluster = v2Cluster();
  hold(cluster, 1, 10n);
  cluster.crash(1);
  cluster.start(1);
  assert.is(advance(cluster, 1, 90n), "10");
  const [{ catalog }, wire] = [cluster.stateOf(1), createWire()];
  let chunk = encodeChunk(catalog, undefined, 1, wire);
  let read = decodeCatalog(chunk.bytes, wire, []);
  while (read.ok && chunk.next !== undefined) {
    chunk = encodeChunk(catalog, chunk.next, 1, wire);
    read = decodeChunk(read.value, chunk.bytes, wire);
  }
  assert.equal(read.ok && listKeyspaces(read.value.keyspaces), listKeyspaces(catalog.keyspaces));
});

test.run();
