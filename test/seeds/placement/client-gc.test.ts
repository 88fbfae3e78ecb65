/** The built-in collector and a client that runs its own GC. */
import * as assert from "uvu/assert";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { collectorScopes } from "../../../engine/placement/index.ts";
import { BUILT_IN_COLLECTOR, checkedSafePoint } from "../../../engine/protocol/collector.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, Cluster } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/client gc");

const HOUR_MS = 3_600_000;
const keyspaceScope = undefined;

const wallOf = (cluster: Cluster): number => cluster.clock(cluster.node(cluster.leader())).wallMs;
const ago = (cluster: Cluster, ms: number): bigint => composeTimestamp(wallOf(cluster) - ms, 0);

/** The keyspaces that the leader's collector would collect by its own life time after `ms`. */
const collected = (cluster: Cluster, ms = 0): readonly (number | "unified")[] =>
  collectorScopes(
    cluster.stateOf(cluster.leader()),
    { lifeTimeMs: 1, intervalMs: 1 },
    wallOf(cluster) + ms,
  )
    .filter(({ requested, limit }) => requested === undefined && limit === undefined)
    .map(({ keyspace }) => keyspace ?? "unified");

test("the collector pauses for three life times of a client, also after a failover", () => {
  const cluster = bootstrapped(3);
  // The built-in collector is ahead of the client, whose call therefore moves nothing.
  const target = ago(cluster, 600_000);
  const header = { ...cluster.header(), callerComponent: BUILT_IN_COLLECTOR };
  const advance = { header, keyspaceScope, target };
  cluster.ask(cluster.leader(), "AdvanceTxnSafePoint", advance);
  cluster.call("AdvanceGCSafePoint", { keyspaceScope, target });
  assert.equal(collected(cluster), ["unified"]);
  cluster.call("UpdateGCSafePoint", { safePoint: ago(cluster, 3 * HOUR_MS) });
  cluster.crash(cluster.leader());
  cluster.run(5000);
  assert.equal(
    [0, 8.9, 9.1].map((hours) => collected(cluster, hours * HOUR_MS)),
    [[], [], ["unified"]],
  );
});

test("a client's mark holds back no client, and is not listed as a barrier", () => {
  const cluster = bootstrapped();
  cluster.call("AdvanceTxnSafePoint", { keyspaceScope, target: ago(cluster, HOUR_MS) });
  const safePoint = ago(cluster, 2000);
  assert.is(cluster.call("UpdateGCSafePoint", { safePoint }).newSafePoint, safePoint);
  assert.equal(collected(cluster, 2 * HOUR_MS), [], "a shorter life time does not end the pause");
  const request = { keyspaceScope, excludeGcBarriers: false, includeGlobalGcBarriers: false };
  assert.equal(cluster.call("GetGCState", request).gcState?.gcBarriers, []);
  cluster.call("DeleteGCBarrier", { keyspaceScope, barrierId: "client-gc" });
  assert.equal(collected(cluster), ["unified"]);
});

test("a pause lasts a week at most, and calls that free no version begin none", () => {
  const cluster = bootstrapped();
  cluster.call("UpdateGCSafePoint", { safePoint: 0n });
  const serviceId = new TextEncoder().encode("gc_worker");
  const safePoint = ago(cluster, HOUR_MS);
  cluster.call("UpdateServiceGCSafePoint", { serviceId, safePoint, ttl: 2n ** 63n - 1n });
  assert.equal(collected(cluster), ["unified"]);
  cluster.call("UpdateGCSafePoint", { safePoint: 1n });
  assert.equal(
    [167, 169].map((hours) => collected(cluster, hours * HOUR_MS)),
    [[], ["unified"]],
  );
});

function withKeyspaces(): Cluster {
  const cluster = new Cluster(1, 1);
  const region = regionOf({ id: 2, peers: [voter(3, 1)] });
  cluster.call("Bootstrap", { store: { ...storeOf(1), apiVersion: 2 }, region });
  for (const id of [1, 2]) {
    const command = { type: "create", id, name: `k${id}`, config: [], now: 1 } as const;
    cluster.order(cluster.leader(), { type: "keyspace", command });
  }
  return cluster;
}

test("a client that collects one keyspace leaves the others to the collector", () => {
  const cluster = withKeyspaces();
  const keyspace = { case: "keyspaceId", value: 1 } as const;
  cluster.call("UpdateGCSafePointV2", { keyspace, safePoint: ago(cluster, HOUR_MS) });
  assert.equal(collected(cluster), ["unified", 2]);
});

test("all keyspaces follow a client that names none, and their locks are still resolved", () => {
  const cluster = withKeyspaces();
  const safePoint = ago(cluster, HOUR_MS);
  cluster.call("UpdateGCSafePoint", { safePoint });
  const excluded = new Set([1, 2]);
  const plan = { lifeTimeMs: 1, intervalMs: 1 };
  assert.equal(collectorScopes(cluster.stateOf(1), plan, wallOf(cluster)), [
    { excluded, requested: safePoint },
    { excluded, limit: 0n },
    { keyspace: 1, limit: safePoint },
    { keyspace: 2, limit: safePoint },
  ]);
});

test("stores get a client's safe point only as far as the collector has checked it", () => {
  const keyspace = { case: "keyspaceId", value: 1 } as const;
  for (const scope of [undefined, { keyspace }]) {
    const cluster = withKeyspaces();
    const to = (target: bigint): { keyspaceScope: typeof scope; target: bigint } => ({
      keyspaceScope: scope,
      target,
    });
    const header = { ...cluster.header(), callerComponent: BUILT_IN_COLLECTOR };
    /** The points of clients and of stores, and the rounds with `gc.enable = false`. */
    const state = (): unknown => {
      const request = {
        keyspaceScope: scope,
        excludeGcBarriers: true,
        includeGlobalGcBarriers: false,
      };
      const { gcSafePoint, uncheckedFrom } = cluster.call("GetGCState", request).gcState!;
      const rounds = collectorScopes(cluster.stateOf(1), undefined, wallOf(cluster));
      return [
        gcSafePoint,
        checkedSafePoint(gcSafePoint, uncheckedFrom),
        rounds.map((one) => one.requested),
      ];
    };
    if (scope === undefined) cluster.call("UpdateGCSafePoint", { safePoint: 50n });
    else cluster.call("UpdateGCSafePointV2", { keyspace, safePoint: 50n });
    assert.equal(state(), [50n, 0n, [50n]]);
    cluster.ask(1, "AdvanceGCSafePoint", { header, ...to(30n) });
    cluster.call("AdvanceTxnSafePoint", to(80n));
    cluster.call("AdvanceGCSafePoint", to(70n));
    assert.equal(state(), [70n, 30n, [70n]]);
    cluster.ask(1, "AdvanceGCSafePoint", { header, ...to(70n) });
    assert.equal(state(), [70n, 70n, []]);
  }
});

test.run();
