/** A repair that cannot be made is reported with the reason for each store. */
import * as assert from "uvu/assert";
import type { Store } from "../../engine/protocol/gen/metapb.ts";
import { suite } from "../harness.ts";
import { bootstrapped, heartbeat } from "./cluster.ts";
import { regionOf, storeOf, voter } from "./region-kit.ts";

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

test.run();
