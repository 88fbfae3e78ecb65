/** Calls about garbage collection beyond the few that everybody makes. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { resolved } from "../../../engine/placement/index.ts";
import { bootstrapped, heartbeat } from "../../rig/placement/cluster.ts";
import type { Cluster } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/gc calls");

const HOUR = 3600n;
const keyspaceScope = undefined;
const keyspace = { case: "keyspaceId", value: 1 } as const;

function leastOf(cluster: Cluster): bigint | undefined {
  const { state } = cluster.node(cluster.leader());
  return state === undefined ? undefined : resolved(state)?.least;
}

const advance = (cluster: Cluster, target: bigint): readonly [bigint, string] => {
  const moved = cluster.call("AdvanceTxnSafePoint", { keyspaceScope, target });
  return [moved.newTxnSafePoint, moved.blockerDescription];
};

test("a barrier of all keyspaces holds the transaction safe point until it is deleted", () => {
  const cluster = bootstrapped();
  const barrier = { barrierId: "backup", barrierTs: 50n, ttlSeconds: HOUR };
  const { newBarrierInfo } = cluster.call("SetGlobalGCBarrier", barrier);
  assert.equal(newBarrierInfo, barrier);
  assert.equal(advance(cluster, 90n), [50n, 'GlobalBarrierID:"backup", BarrierTS:50']);
  const { deletedBarrierInfo } = cluster.call("DeleteGlobalGCBarrier", { barrierId: "backup" });
  assert.is(deletedBarrierInfo?.barrierTs, 50n);
  assert.equal(advance(cluster, 90n), [90n, ""]);
  const again = cluster.call("DeleteGlobalGCBarrier", { barrierId: "backup" });
  assert.is(again.deletedBarrierInfo, undefined);
});

test("deleting an expired barrier reports none, as the listing does", () => {
  const cluster = bootstrapped();
  const barrier = { keyspaceScope, barrierId: "backup", barrierTs: 50n, ttlSeconds: 1n };
  cluster.call("SetGCBarrier", barrier);
  cluster.call("SetGlobalGCBarrier", barrier);
  cluster.run(2000);
  assert.is(cluster.call("DeleteGCBarrier", barrier).deletedBarrierInfo, undefined);
  assert.is(cluster.call("DeleteGlobalGCBarrier", barrier).deletedBarrierInfo, undefined);
});

test("barriers of a keyspace and of all are two, though they have one name", () => {
  const cluster = bootstrapped();
  const [barrierId, ttlSeconds] = ["backup", HOUR];
  cluster.call("SetGlobalGCBarrier", { barrierId, barrierTs: 60n, ttlSeconds });
  cluster.call("SetGCBarrier", { keyspaceScope, barrierId, barrierTs: 50n, ttlSeconds });
  const { gcState, globalGcBarriers } = cluster.call("GetGCState", {
    keyspaceScope,
    excludeGcBarriers: false,
    includeGlobalGcBarriers: true,
  });
  assert.equal(
    [gcState?.gcBarriers, globalGcBarriers?.barriers].map((list) => list?.map((b) => b.barrierTs)),
    [[50n], [60n]],
  );
  const deleted = cluster.call("DeleteGCBarrier", { keyspaceScope, barrierId });
  assert.is(deleted.deletedBarrierInfo?.barrierTs, 50n);
  const left = cluster.call("GetAllKeyspacesGCStates", {
    excludeGcBarriers: false,
    excludeGlobalGcBarriers: false,
  });
  assert.equal(left.gcStates[0]?.gcBarriers, []);
  assert.is(left.globalGcBarriers[0]?.barrierTs, 60n);
  const without = cluster.call("GetAllKeyspacesGCStates", {
    excludeGcBarriers: true,
    excludeGlobalGcBarriers: true,
  });
  assert.equal(without.globalGcBarriers, []);
});

test("a barrier of all keyspaces behind the transaction safe point is refused by name", () => {
  const cluster = bootstrapped();
  advance(cluster, 90n);
  const barrier = { barrierId: "late", barrierTs: 89n, ttlSeconds: HOUR };
  const { header } = cluster.call("SetGlobalGCBarrier", barrier);
  assert.match(header?.error?.message ?? "", "ErrGlobalGCBarrierTSBehindTxnSafePoint");
});

test("a barrier of all keyspaces outlives the member that took it", () => {
  const cluster = bootstrapped();
  cluster.call("SetGlobalGCBarrier", { barrierId: "b", barrierTs: 50n, ttlSeconds: HOUR });
  const leader = cluster.leader();
  cluster.crash(leader);
  cluster.start(leader);
  assert.equal(advance(cluster, 90n), [50n, 'GlobalBarrierID:"b", BarrierTS:50']);
});

test("the second generation of calls moves the safe point that all keyspaces share", () => {
  const cluster = bootstrapped();
  const service = {
    keyspace,
    serviceId: new TextEncoder().encode("br"),
    safePoint: 50n,
    ttl: HOUR,
  };
  const { minSafePoint } = cluster.call("UpdateServiceSafePointV2", service);
  assert.is(minSafePoint, 0n);
  assert.is(cluster.call("UpdateGCSafePointV2", { keyspace, safePoint: 40n }).newSafePoint, 40n);
  assert.is(cluster.call("UpdateGCSafePointV2", { keyspace, safePoint: 30n }).newSafePoint, 40n);
  assert.is(cluster.call("GetGCSafePointV2", { keyspace }).safePoint, 40n);
  assert.is(cluster.call("GetGCSafePoint", {}).safePoint, 40n);
  // No keyspace has a GC of its own.
  assert.equal(cluster.call("GetAllGCSafePointV2", {}).gcSafePoints, []);
});

test("the older call for the safe point stops at a backup's, until that expires", () => {
  const cluster = bootstrapped();
  const service = { serviceId: new TextEncoder().encode("br"), safePoint: 50n, ttl: 60n };
  cluster.call("UpdateServiceGCSafePoint", service);
  const update = (safePoint: bigint): bigint =>
    cluster.call("UpdateGCSafePoint", { safePoint }).newSafePoint;
  assert.is(update(90n), 50n);
  cluster.run(61_000);
  assert.is(update(90n), 90n);
});

test("min-resolved-ts is the least of the latest reports of the stores that lead a region", () => {
  const cluster = bootstrapped();
  cluster.call("PutStore", { store: storeOf(9) });
  const report = (storeId: number, minResolvedTs: bigint): string =>
    cluster.call("ReportMinResolvedTS", { storeId, minResolvedTs }).header?.error?.message ?? "";
  const least = (): bigint => leastOf(cluster) ?? -1n;
  assert.is(report(1, 50n), "");
  assert.is(least(), 0n, "nobody knows who leads");
  heartbeat(cluster, { region: regionOf({ id: 2, peers: [voter(3, 1)] }) });
  assert.is(least(), 50n);
  heartbeat(cluster, { region: regionOf({ id: 2, end: "m", version: 2, peers: [voter(3, 1)] }) });
  assert.is(least(), 0n, "the other side of the split has not reported");
  heartbeat(cluster, { region: regionOf({ id: 4, start: "m", version: 2, peers: [voter(5, 9)] }) });
  assert.is(least(), 0n, "a store that leads has not told");
  assert.is(report(9, 70n), "");
  assert.is(least(), 50n);
  report(1, 60n);
  report(1, 40n);
  assert.is(least(), 40n);
  assert.match(report(77, 1n), "store ID 77, not found");
});

test("a report from before a store got a region does not count for that region", () => {
  const cluster = bootstrapped();
  cluster.call("PutStore", { store: storeOf(9) });
  heartbeat(cluster, { region: regionOf({ id: 2, peers: [voter(3, 1)] }) });
  cluster.call("ReportMinResolvedTS", { storeId: 1, minResolvedTs: 50n });
  cluster.call("ReportMinResolvedTS", { storeId: 9, minResolvedTs: 70n });
  const region = regionOf({ id: 2, confVer: 4, peers: [voter(5, 9)] });
  heartbeat(cluster, { region });
  assert.is(leastOf(cluster), 50n);
  cluster.call("ReportMinResolvedTS", { storeId: 9, minResolvedTs: 60n });
  heartbeat(cluster, { region, term: 99 });
  assert.is(leastOf(cluster), 60n);
});

test("the external timestamp goes up to what the oracle has reached", () => {
  const cluster = bootstrapped();
  const set = (timestamp: bigint): string =>
    cluster.call("SetExternalTimestamp", { timestamp }).header?.error?.message ?? "";
  assert.match(set(2n ** 64n - 1n), "should not be larger than global ts");
  assert.is(set(5n), "");
  assert.match(set(5n), "should be larger");
  assert.is(cluster.call("GetExternalTimestamp", {}).timestamp, 5n);
});

test.run();
