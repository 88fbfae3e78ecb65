/** Timestamps ahead of the oracle, and the bounds of region scans. */
import * as assert from "uvu/assert";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import * as pd from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster, heartbeat } from "../../rig/placement/cluster.ts";
import { key, regionOf } from "../../rig/placement/region-kit.ts";

const test = suite("placement/call bounds");

const ENDLESS = 2n ** 63n - 1n;
const serviceId = new TextEncoder().encode("backup");

/** The error of every call that takes a timestamp. */
function errorsOf(cluster: Cluster, ts: bigint): readonly string[] {
  const service = { serviceId, ttl: ENDLESS, safePoint: ts };
  const barrier = { barrierId: "b", barrierTs: ts, ttlSeconds: 60n };
  return [
    cluster.call("UpdateGCSafePoint", { safePoint: ts }),
    cluster.call("UpdateGCSafePointV2", pd.UpdateGCSafePointV2Request.make({ safePoint: ts })),
    cluster.call("UpdateServiceGCSafePoint", service),
    cluster.call("UpdateServiceGCSafePoint", {
      ...service,
      serviceId: new TextEncoder().encode("gc_worker"),
    }),
    cluster.call("UpdateServiceSafePointV2", pd.UpdateServiceSafePointV2Request.make(service)),
    cluster.call("AdvanceTxnSafePoint", pd.AdvanceTxnSafePointRequest.make({ target: ts })),
    cluster.call("AdvanceGCSafePoint", pd.AdvanceGCSafePointRequest.make({ target: ts })),
    cluster.call("SetGCBarrier", pd.SetGCBarrierRequest.make(barrier)),
    cluster.call("SetGlobalGCBarrier", barrier),
    cluster.call("ReportMinResolvedTS", { storeId: 1, minResolvedTs: ts }),
  ].map(({ header }) => header?.error?.message ?? "");
}

test("a timestamp ahead of the oracle is refused and changes nothing; an issued one is accepted", () => {
  const cluster = bootstrapped();
  const { physical, logical } = cluster.call("Tso", pd.TsoRequest.make({ count: 1 })).timestamp!;
  const before = cluster.stateOf(1).catalog.safePoints;
  for (const ts of [composeTimestamp(physical + 1000, 0), 2n ** 64n - 1n]) {
    for (const error of errorsOf(cluster, ts))
      assert.match(error, "is ahead of the timestamp oracle");
  }
  assert.is(cluster.stateOf(1).catalog.safePoints, before);
  for (const error of errorsOf(cluster, composeTimestamp(physical, logical))) assert.is(error, "");
  const removal = { serviceId, ttl: 0n, safePoint: 2n ** 64n - 1n };
  assert.is(cluster.call("UpdateServiceGCSafePoint", removal).header?.error, undefined);
});

test("a region in two scanned ranges counts once, and a range may start at its end", () => {
  const cluster = bootstrapped();
  for (const i of [1, 2, 3]) {
    heartbeat(cluster, {
      region: regionOf({ id: 10 + i, start: `a${i}`, end: `a${i + 1}`, version: 2 }),
    });
  }
  const rangeOf = (text: string): pd.KeyRange => ({
    startKey: key(text.slice(0, 3)),
    endKey: key(text.slice(4)),
  });
  const batch = (limit: number, ...ranges: string[]): unknown[] => {
    const request = pd.BatchScanRegionsRequest.make({
      limit,
      ranges: ranges.map(rangeOf),
      containAllKeyRange: true,
    });
    return cluster.call("BatchScanRegions", request).regions.map(({ region }) => region?.id);
  };
  assert.equal(batch(2, "a1a-a1b", "a1c-a2c", "a3a-a3b"), [11, 12]);
  assert.equal(batch(2, "a1a-a1b", "a1c-a1d", "a2a-a3b"), [11, 12]);
  assert.equal(batch(0, "a2a-a2a"), [12]);
  assert.equal(
    cluster
      .call("ScanRegions", { ...rangeOf("a2a-a2a"), limit: 0 })
      .regionMetas.map(({ id }) => id),
    [12],
  );
});

test.run();
