/** Shared by the tests of the oracle's time. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Cluster } from "./cluster.ts";
import { storeOf } from "./region-kit.ts";

/** Raises the level as far as the members allow, with a store that has values that expire. */
export function withExpiry(cluster: Cluster): Cluster {
  const store = storeOf(1, { hasExpiry: true });
  assert.is(cluster.call("PutStore", { store }).header?.error, undefined);
  const { maxLevel = LATEST_LEVEL } = cluster.config(1);
  cluster.until(() => cluster.stateOf(cluster.leader()).catalog.level === maxLevel);
  return cluster;
}
