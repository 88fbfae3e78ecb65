/** Removed stores stay out of the cluster, also without their tombstones. */
import { equal, is, match } from "uvu/assert";
import { createWire } from "../../../engine/base/wire.ts";
import { decodeCatalog, encodeChunk } from "../../../engine/placement/catalog/catalog-codec.ts";
import { apply, type Catalog } from "../../../engine/placement/catalog/catalog.ts";
import type { AdminOrder } from "../../../engine/placement/types.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import {
  ErrorType,
  RegionHeartbeatRequest,
  StoreHeartbeatRequest,
  type StoreHeartbeatResponse,
  StoreStats,
} from "../../../engine/protocol/gen/pdpb.ts";
import { StoreEvidence } from "../../../engine/protocol/gen/recoverypb.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/removed-stores");

const REGION = regionOf({ id: 10, peers: [voter(11, 1)] });
const catalogOf = (cluster: Cluster): Catalog => cluster.stateOf(1).catalog;

/** Stores 1 to 4, which have been silent for long enough to be given up. */
function started(): Cluster {
  const cluster = new Cluster(1, 1, { storeDisconnectedMs: 100 });
  cluster.call("AllocID", { count: 20 });
  cluster.call("Bootstrap", { store: storeOf(1), region: REGION });
  for (const id of [2, 3, 4]) cluster.call("PutStore", { store: storeOf(id) });

  cluster.run(200);
  return cluster;
}

function order(cluster: Cluster, what: AdminOrder): void {
  match(JSON.stringify(cluster.order(1, what)), '"ok":true');
}

const removeTombstones = (cluster: Cluster): void =>
  order(cluster, { type: "change_policy", changes: [{ type: "remove_tombstones" }] });

function giveUp(cluster: Cluster, id: number): void {
  order(cluster, { type: "remove_failed_stores", stores: [id], timeoutMs: 60_000 });
  order(cluster, { type: "abort_recovery" });
  removeTombstones(cluster);
}

function restart(cluster: Cluster): void {
  cluster.crash(1);
  cluster.start(1);

  cluster.leader();
  cluster.run(200);
}

const heartbeat = (cluster: Cluster, storeId: number): StoreHeartbeatResponse =>
  cluster.call(
    "StoreHeartbeat",
    StoreHeartbeatRequest.make({
      stats: StoreStats.make({ storeId }),
      evidence: StoreEvidence.make({ address: storeOf(storeId).address, maxId: storeId }),
    }),
  );

const report = (cluster: Cluster, region: Region): ErrorType | undefined =>
  cluster.call("RegionHeartbeat", RegionHeartbeatRequest.make({ region, leader: region.peers[0] }))
    .header?.error?.type;

function assertOut(cluster: Cluster, id: number): void {
  const { removedAsFailed, mustRegister } = heartbeat(cluster, id);
  equal([removedAsFailed, mustRegister], [true, false]);
  match(cluster.call("PutStore", { store: storeOf(id) }).header!.error!.message, "was removed");
  is(report(cluster, { ...REGION, peers: [voter(12, id)] }), ErrorType.STORE_TOMBSTONE);
  is(catalogOf(cluster).stores.filter((store) => store.id === id).length, 0);
}

test("the stores of every unsafe recovery stay out, also after a restart", () => {
  const cluster = started();
  giveUp(cluster, 1);
  giveUp(cluster, 2);
  for (const id of [1, 2]) assertOut(cluster, id);
  is(catalogOf(cluster).removedStores.length, 2);
  restart(cluster);
  giveUp(cluster, 3);
  for (const id of [1, 2, 3]) assertOut(cluster, id);
  is(heartbeat(cluster, 5).mustRegister, true);
});

test("a drained store stays out, also if its registration was proposed before the removal", () => {
  const cluster = started();
  for (const state of ["offline", "tombstone"] as const)
    order(cluster, { type: "set_store_state", store: 4, state });
  removeTombstones(cluster);
  assertOut(cluster, 4);
  const wire = createWire();
  const read = decodeCatalog(
    encodeChunk(catalogOf(cluster), undefined, 1 << 20, wire).bytes,
    wire,
    [],
  );
  is(
    read.ok && apply(read.value, { type: "put_store", store: storeOf(4) }).outcome.type,
    "refused",
  );
  const wiped = { ...storeOf(4), id: 5 };
  is(cluster.call("PutStore", { store: wiped }).header?.error, undefined);
});

test("a catalog that knows of no recovery tells a replaced region from an outdated one", () => {
  const cluster = started();
  const successor = (version: number): Region => ({
    ...regionOf({ id: 12, peers: [voter(13, 2)] }),
    regionEpoch: { confVer: 1, version },
  });
  report(cluster, successor(5));
  is(report(cluster, REGION), ErrorType.UNKNOWN);
  report(cluster, successor(10_001));
  is(report(cluster, REGION), ErrorType.REGION_NOT_FOUND);
});

test.run();
