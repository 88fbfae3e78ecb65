import * as assert from "uvu/assert";
import { leaderOf, order } from "../../../sim/cluster/admin.ts";
import { drain, endDrains } from "../../../sim/faults/drains.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";

const test = suite("sim/drains");

test("a drained store is replaced even if its tombstone was deleted first", async () => {
  const cluster = { stores: [2], members: [1], replicas: [1] };
  const world = await running({ ...THREE, cluster }, false);
  const [store, leader] = [world.stores[1]!, leaderOf(world)!];
  const { id } = store;
  const known = () => leader.state!.catalog.stores.map((one) => one.id);
  drain(world, { type: "drain_store", store: store.name });
  for (let i = 0; i < 30 && known().includes(id); i++) {
    order(world, leader, { type: "change_policy", changes: [{ type: "remove_tombstones" }] });
    await runUntil(world, world.timeUs + 1_000_000);
  }
  assert.is(known().length, 1);
  endDrains(world);
  await runUntil(world, world.timeUs + 3_000_000);
  assert.ok(store.id !== id && known().includes(store.id));
  assert.is(violation(world), "none");
});

test.run();
