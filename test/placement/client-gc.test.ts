/** The built-in collector and a client that runs its own GC. */
import * as assert from "uvu/assert";
import { composeTimestamp } from "../../engine/base/timestamp.ts";
import { collectorScopes } from "../../engine/placement/index.ts";
import { BUILT_IN_COLLECTOR } from "../../engine/protocol/collector.ts";
import { suite } from "../harness.ts";
import { bootstrapped, Cluster } from "./cluster.ts";
import { regionOf, storeOf, voter } from "./region-kit.ts";

const test = suite("placement/client gc");

const HOUR_MS = 3_600_000;
const keyspaceScope = undefined;

const wallOf = (cluster: Cluster): number => cluster.clock(cluster.node(cluster.leader())).wallMs;
const ago = (cluster: Cluster, ms: number): bigint => composeTimestamp(wallOf(cluster) - ms, 0);

/** The keyspaces that the leader's collector would visit after `ms`. */
const collected = (cluster: Cluster, ms = 0): readonly (number | "unified")[] =>
  collectorScopes(
    cluster.stateOf(cluster.leader()),
    { lifeTimeMs: 1, intervalMs: 1 },
    wallOf(cluster) + ms,
  ).map(({ keyspace }) => keyspace ?? "unified");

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

test("a client that collects one keyspace leaves the others to the collector", () => {
  const cluster = new Cluster(1, 1);
  const region = regionOf({ id: 2, peers: [voter(3, 1)] });
  cluster.call("Bootstrap", { store: { ...storeOf(1), apiVersion: 2 }, region });
  for (const id of [1, 2]) {
    const command = { type: "create", id, name: `k${id}`, config: [], now: 1 } as const;
    cluster.order(cluster.leader(), { type: "keyspace", command });
  }
  const keyspace = { case: "keyspaceId", value: 1 } as const;
  cluster.call("UpdateGCSafePointV2", { keyspace, safePoint: ago(cluster, HOUR_MS) });
  assert.equal(collected(cluster), ["unified", 2]);
});

test.run();
