/** A repair that cannot be made is reported with the reason for each store. */
import * as assert from "uvu/assert";
import { describeProblems } from "../../../engine/base/problems.ts";
import type { Store } from "../../../engine/protocol/gen/metapb.ts";
import { StoreHeartbeatRequest, StoreStats } from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, heartbeat } from "../../rig/placement/cluster.ts";
import { regionOf, storeOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/rejections");
const labelled = (key: string, value: string): Partial<Store> => ({ labels: [{ key, value }] });

test("the cause names each store and the filter that rejects it", () => {
  const cluster = bootstrapped(1, 1, {
    maxReplicas: 2,
    schedule: { "location-labels": ["zone"], "isolation-level": "zone" },
  });
  const put = (id: number, changes: Partial<Store>): unknown =>
    cluster.call("PutStore", { store: storeOf(id, changes) });
  const cause = (): string | undefined => {
    heartbeat(cluster, {
      region: regionOf({ id: 2, version: 2, peers: [voter(3, 1), voter(4, 2)] }),
    });
    return cluster.stateOf(1).problems.find(({ subject }) => subject === "region 2")?.cause;
  };
  put(1, labelled("zone", "a"));
  put(2, labelled("zone", "b"));
  assert.is(cause(), undefined);
  cluster.order(1, { type: "set_store_state", store: 2, state: "offline" });
  assert.is(cause(), "its replica must leave store 2, but there is no other store");
  put(3, labelled("zone", "a"));
  put(4, labelled("engine", "tiflash"));
  assert.is(
    cause(),
    "its replica must leave store 2, but no store can take a replica of rule pd/default: " +
      "store 3 is not isolated from the other replicas, " +
      "store 4 does not match the label constraints",
  );
});

test("a repair without an operator, and an operator that times out, are listed", () => {
  const cluster = bootstrapped(1, 1, { maxReplicas: 2, operatorMs: 3000 });
  const region = regionOf({ id: 2, version: 2, peers: [voter(3, 1), voter(4, 2)] });
  const problemsAfter = (seconds: number): string => {
    for (let i = 0; i <= seconds; i += 5) {
      for (const storeId of [1, 2])
        cluster.call(
          "StoreHeartbeat",
          StoreHeartbeatRequest.make({ stats: StoreStats.make({ storeId }) }),
        );
      heartbeat(cluster, { region });
      cluster.run(5000);
    }
    return describeProblems(cluster.stateOf(1).problems, cluster.clock(cluster.node(1))).join("\n");
  };
  cluster.call("PutStore", { store: storeOf(2) });
  assert.is(problemsAfter(0), "");
  cluster.order(1, { type: "transfer_region_leader", region: 2, store: 2 });
  assert.match(problemsAfter(5), /^an operator timed out: region 2: .* did not get past/);
  cluster.order(1, { type: "set_store_state", store: 2, state: "offline" });
  assert.not.match(problemsAfter(20), "no operator");
  assert.match(problemsAfter(40), "no operator can be made: region 2: its replica must leave");
});

test("an operator waits for a slow snapshot, but not for attempts that begin after its time", () => {
  const cluster = bootstrapped(1, 1, { maxReplicas: 2, operatorMs: 3000 });
  cluster.call("PutStore", { store: storeOf(2) });
  for (const storeId of [1, 2]) {
    const stats = StoreStats.make({ storeId, capacity: 2 ** 40, available: 2 ** 40 });
    cluster.call("StoreHeartbeat", StoreHeartbeatRequest.make({ stats }));
  }
  const alone = regionOf({ id: 2, peers: [voter(3, 1)] });
  const learner = heartbeat(cluster, { region: alone }).changePeer!.peer!;
  const region = regionOf({ id: 2, confVer: 2, peers: [voter(3, 1), learner] });
  const timesOut = (ages: readonly number[]): boolean => {
    for (const seconds of ages) {
      heartbeat(cluster, { region, pendingPeers: [learner], slowSnapshotMs: 1000 * seconds });
      cluster.run(1000);
    }
    return cluster.stateOf(1).problems.some(({ message }) => message === "an operator timed out");
  };
  assert.not(timesOut([0, 1, 2, 3, 4, 5, 6, 7]));
  assert.ok(timesOut([1, 2, 1, 2]));
});

test.run();
