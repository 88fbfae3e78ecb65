/** The checker of mixed feature levels catches what the old build could not read. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { withLevel } from "../../../engine/storage/state.ts";
import { rollingUpgrade } from "../../../scenarios/rolling-upgrade.ts";
import { isUpgrading } from "../../../sim/checkers/feature-level.ts";
import { LEVEL_11_FORMATS } from "../../../sim/checkers/level-11-formats.ts";
import { LEVEL_12_FORMATS } from "../../../sim/checkers/level-12-formats.ts";
import { crash, startLater } from "../../../sim/kernel/machines/process.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";
import { drain, endDrains } from "../../../sim/faults/drains.ts";

const test = suite("sim/feature level");

test("level 11 has the formats of its releases, and no later tag, setting, section or item", () => {
  const wire = createWire();
  const batch = (...command: unknown[]): unknown => [
    1,
    [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]],
  ];
  const edit = (added: unknown[], ...lists: unknown[]): unknown => [
    1,
    1,
    added,
    [],
    [],
    [],
    [],
    [],
    [],
    ...lists,
  ];
  const tombstone = (items: number): unknown => [
    1,
    [[4, 0, wire.encode([1, ...Array(items).fill(0)])]],
  ];
  const table = [1, 2, 3, 4, 0, [], "a", "b", false, 0, null, 7];
  const address = ["pd", ["peer"], ["client"], 0];
  const pass = [1000, 50, 3, 9, [[4, 0, 1, "a", "b", false, "checksum"]]];
  const ids = [1, 2, 3, 4, 5, 6];
  const { store, placement, catalogChunk, fileName } = LEVEL_11_FORMATS;
  for (const [shape, released, later] of [
    [placement.log, batch(17, 11), batch(17, 12)],
    [placement.log, batch(39, 1, address), batch(40, 1, address)],
    [placement.log, batch(27, 1, [23, 5, 6]), batch(27, 1, [23, 5, 6, 7])],
    [placement.log, batch(20, [[0, [["max-replicas", 5]]]]), batch(20, [[0, [["witnesses", 1]]]])],
    [placement.message, [0, [6, 2, 70, 1, 3000]], [0, [6, 2, 70, 1, 3000, 1]]],
    [catalogChunk, [["etcd", [1, 0, 0]]], [["etcd", [1, 0, 0, 0]]]],
    [catalogChunk, [["removed_stores", [4]]], [["quotas", []]]],
    [store.log, batch(11, 5), batch(13, 5)],
    [store.log, tombstone(6), tombstone(7)],
    [store.message, [31, ...ids, 5], [31, ...ids, 6]],
    [store.message, [33, ...ids, true, ""], [34, ...ids, true, ""]],
    [store.manifest, edit([[0, table]]), edit([[0, [...table, 1]]])],
    [store.manifest, edit([], null, [4], null, pass), edit([], null, [4], null, pass, 1)],
  ] as const) {
    assert.ok(shape(wire.encode(released), wire), JSON.stringify(released));
    assert.not(shape(wire.encode(later), wire), JSON.stringify(later));
  }
  const isSent = (kind: number, ...rest: number[]): boolean =>
    store.message(Uint8Array.of(1, kind, 2, 3, 4, 1, 1, 6, ...new Uint8Array(8), ...rest), wire);
  const append = (entry: Uint8Array): number[] => [0, 0, 5, 6, 5, 1, 6, 0, entry.length, ...entry];
  assert.equal([isSent(2, 9, 100), isSent(2, 9), isSent(3, 9, 100, 1)], [true, false, false]);
  assert.ok(isSent(0, ...append(wire.encode([4, 1, 0n]))));
  assert.not(isSent(0, ...append(wire.encode([40, 1, 0n]))));
  assert.equal([fileName.test("current-48-1"), fileName.test("current-48-1-2")], [true, false]);
});

test("level 12 adds only its own number", () => {
  const wire = createWire();
  const raises = (level: number): boolean =>
    LEVEL_12_FORMATS.placement.log(
      wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode([17, level])]]]]]),
      wire,
    );
  assert.equal([11, 12, 13].map(raises), [true, true, false]);
  assert.equal(LEVEL_12_FORMATS.magic.log, ["RUTILEL\x0c", "RUTILEL\x0d"]);
  assert.equal(LEVEL_11_FORMATS.magic.log, ["RUTILEL\x0c"]);
});

test("a store that takes the new level beside a node of the old one is caught", async () => {
  const world = await running({ ...THREE, faults: rollingUpgrade.faults }, true);
  for (const store of world.stores) {
    assert.is(store.state?.storage.log.level, world.knobs.firstLevel);
    store.state &&= { ...store.state, storage: withLevel(store.state.storage, LATEST_LEVEL) };
  }
  await runUntil(world, 8_000_000);
  assert.match(violation(world), /store \d uses .* only feature level 1[123]/);
});

test("the level rises when the last old store is removed, and its replacement joins", async () => {
  const cluster = { stores: [4], members: [1], replicas: [3] };
  const scenario = { ...THREE, cluster, faults: rollingUpgrade.faults };
  const world = await running(scenario, false);
  const old = world.stores.find((store) => replicasOf(store).length === 0)!;
  const removedId = old.id;
  const levels = (): unknown => world.servers.map(({ state }) => state?.storage.log.level);
  for (const machine of world.servers.filter((server) => server !== old)) {
    crash(world, machine, "process");
    machine.config = { ...machine.config, maxLevel: LATEST_LEVEL };
    startLater(world, machine, 1000);
  }
  await runUntil(world, 8_000_000);
  assert.ok(isUpgrading(world));
  assert.equal(levels(), Array(5).fill(world.knobs.firstLevel));

  assert.ok(drain(world, { type: "drain_store", store: old.name }));
  await runUntil(world, 11_000_000);
  assert.is(violation(world), "none");
  endDrains(world);
  await runUntil(world, 15_000_000);
  assert.is(violation(world), "none");
  assert.ok(old.id > removedId);
  assert.equal(levels(), Array(5).fill(LATEST_LEVEL));
});

test.run();
