/** The checker of mixed feature levels catches what the old build could not read. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { createWire } from "../../engine/base/wire.ts";
import { withLevel } from "../../engine/storage/state.ts";
import { rollingUpgrade } from "../../scenarios/rolling-upgrade.ts";
import { BASE_FORMATS } from "../../sim/checkers/base-formats.ts";
import { isUpgrading } from "../../sim/checkers/feature-level.ts";
import { LEVEL_2_FORMATS } from "../../sim/checkers/level-2-formats.ts";
import { LEVEL_3_FORMATS } from "../../sim/checkers/level-3-formats.ts";
import { LEVEL_4_FORMATS } from "../../sim/checkers/level-4-formats.ts";
import { LEVEL_5_FORMATS } from "../../sim/checkers/level-5-formats.ts";
import { LEVEL_6_FORMATS } from "../../sim/checkers/level-6-formats.ts";
import { LEVEL_7_FORMATS } from "../../sim/checkers/level-7-formats.ts";
import { LEVEL_8_FORMATS } from "../../sim/checkers/level-8-formats.ts";
import { LEVEL_9_FORMATS } from "../../sim/checkers/level-9-formats.ts";
import { LEVEL_10_FORMATS } from "../../sim/checkers/level-10-formats.ts";
import { crash, startLater } from "../../sim/kernel/machines/process.ts";
import { runUntil } from "../../sim/kernel/loop.ts";
import { suite } from "../harness.ts";
import { QUICK, running, THREE, violation } from "./running.ts";
import { replicasOf } from "../../sim/cluster/replicas.ts";
import { drain, endDrains } from "../../sim/faults/drains.ts";

const test = suite("sim/feature level");

test("a new message, a new field and a new kind of entry do not have the base format", () => {
  const wire = createWire();
  const fits = (message: unknown): boolean =>
    BASE_FORMATS.store.message(wire.encode(message), wire);
  const append = (entry: unknown): unknown[] => [
    0,
    2,
    3,
    4,
    1,
    1,
    "",
    "",
    [3, 6, 5, 5, [6, 0, wire.encode(entry)], 5, 0],
  ];
  assert.ok(fits(append([4, 1, 0n])));
  assert.not(fits(append([5, 1, 0n])));
  assert.not(fits([...append([4, 1, 0n]), true]));
  assert.not(fits([6, []]));
});

test("a new command, setting, catalog section and tuple item do not have the format of level 2", () => {
  const wire = createWire();
  const { store, placement, catalogChunk } = LEVEL_2_FORMATS;
  const isLogged = (command: unknown): boolean =>
    placement.log(wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]), wire);
  assert.ok(isLogged([17, 2]));
  assert.not(isLogged([17, 3]));
  assert.not(isLogged([19, 1]));
  assert.ok(isLogged([20, [[0, [["max-replicas", 5]]]]]));
  assert.not(isLogged([20, [[0, [["max-witnesses", 1]]]]]));
  assert.ok(catalogChunk(wire.encode([["etcd", [1, 0, 0]]]), wire));
  assert.not(catalogChunk(wire.encode([["etcd", [1, 0, 0, 0]]]), wire));
  assert.not(catalogChunk(wire.encode([["quotas", []]]), wire));
  assert.ok(store.message(wire.encode([6, 1n, [[2, 6, 9]]]), wire));
  assert.not(store.message(wire.encode([6, 1n, [[2, 6, 9, 9]]]), wire));
  assert.not(store.message(wire.encode([8, 1]), wire));
});

test("level 3 has the commands and sections of release 0.3.0, and no later ones", () => {
  const wire = createWire();
  const { store, placement, catalogChunk } = LEVEL_3_FORMATS;
  const isLogged = (command: unknown): boolean =>
    placement.log(wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]), wire);
  assert.ok(isLogged([17, 3]));
  assert.not(isLogged([17, 4]));
  assert.ok(isLogged([20, [[12, 1000]]]));
  assert.not(isLogged([20, [[13, 1000]]]));
  assert.ok(catalogChunk(wire.encode([["access", new Uint8Array()]]), wire));
  assert.not(catalogChunk(wire.encode([["quotas", []]]), wire));
  assert.ok(store.message(wire.encode([21, 1, "", "", ""]), wire));
  assert.not(store.message(wire.encode([22, 1, "", "", ""]), wire));
});

test("level 4 has the messages and sections of release 0.4.0, and no later ones", () => {
  const wire = createWire();
  const { store, placement, catalogChunk } = LEVEL_4_FORMATS;
  const isLogged = (command: unknown): boolean =>
    placement.log(wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]), wire);
  assert.ok(isLogged([17, 4]));
  assert.not(isLogged([17, 5]));
  assert.ok(catalogChunk(wire.encode([["removed_stores", [4]]]), wire));
  assert.not(catalogChunk(wire.encode([["quotas", []]]), wire));
  assert.ok(store.message(wire.encode([7, 1n, [2, 6, 9], [], [1, 2, 3, 4, 5]]), wire));
  assert.not(store.message(wire.encode([7, 1n, [2, 6, 9], [], [1, 2, 3, 4, 5, 6]]), wire));
  const isSent = (kind: number, ...rest: number[]): boolean =>
    store.message(Uint8Array.of(1, kind, 2, 3, 4, 1, 1, 6, ...new Uint8Array(8), ...rest), wire);
  const append = (entry: Uint8Array): number[] => [0, 0, 5, 6, 5, 1, 6, 0, entry.length, ...entry];
  assert.ok(isSent(1, 9));
  assert.not(isSent(1, 9, 9));
  assert.not(isSent(2, 9));
  assert.ok(isSent(0, ...append(wire.encode([4, 1, 0n]))));
  assert.not(isSent(0, ...append(wire.encode([40, 1, 0n]))));
});

test("level 5 has the messages and sections of release 0.5.0, and no later ones", () => {
  const wire = createWire();
  const { store, placement, catalogChunk } = LEVEL_5_FORMATS;
  const isLogged = (command: unknown): boolean =>
    placement.log(wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]), wire);
  assert.ok(isLogged([17, 5]));
  assert.not(isLogged([17, 6]));
  assert.ok(isLogged([37, 9000, 5]));
  assert.not(isLogged([38, 9000, 5, 3000, 0, null]));
  assert.ok(catalogChunk(wire.encode([["clock_offset", 5]]), wire));
  assert.not(catalogChunk(wire.encode([["window", [5, 3000, 0, null]]]), wire));
  assert.ok(placement.message(wire.encode([5, 9000]), wire));
  assert.not(placement.message(wire.encode([5, 9000, 1]), wire));
  assert.ok(placement.message(wire.encode([0, [6, 2, 70, 1, 3000]]), wire));
  assert.not(placement.message(wire.encode([0, [6, 2, 70, 1, 3000, 1]]), wire));
  assert.ok(store.message(wire.encode([7, 1n, [], [], [1, 2, 3, 4, 5, 6]]), wire));
  assert.not(store.message(wire.encode([7, 1n, [], [], [1, 2, 3, 4, 5, 6, 7]]), wire));
  const isSent = (kind: number, ...rest: number[]): boolean =>
    store.message(Uint8Array.of(1, kind, 2, 3, 4, 1, 1, 6, ...new Uint8Array(8), ...rest), wire);
  assert.ok(isSent(2, 9, 100));
  assert.not(isSent(2, 9));
  assert.not(isSent(3, 9, 100, 1));
});

test("level 6 has the windows and table summaries of release 0.6.0, and nothing later", () => {
  const wire = createWire();
  const { store, placement, catalogChunk } = LEVEL_6_FORMATS;
  const isLogged = (command: unknown): boolean =>
    placement.log(wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]), wire);
  assert.ok(isLogged([17, 6]));
  assert.not(isLogged([17, 7]));
  assert.ok(isLogged([38, 9000, 5, 3000, 0, null]));
  assert.not(isLogged([39, 9000]));
  assert.ok(catalogChunk(wire.encode([["window", [5, 3000, 0, [1, 20]]]]), wire));
  const hasSummaryOf = (fields: number): boolean => {
    const table = [1, 2, 3, 4, 0, [], "a", "b", false, 0, Array(fields).fill(0)];
    return store.manifest(wire.encode([1, 1, [[0, table]], [], [], [], [], [], []]), wire);
  };
  assert.ok(hasSummaryOf(7));
  assert.not(hasSummaryOf(8));
});

test("level 7 has the marks, applied writes and safe points of release 0.7.0, and nothing later", () => {
  const wire = createWire();
  const batch = (command: unknown): Uint8Array =>
    wire.encode([1, [[1, 1, null, [[5, 2, 0, wire.encode(command)]]]]]);
  for (const [node, added, later] of [
    ["placement", [17, 7], [17, 8]],
    ["placement", [22, 5], [24, 5]],
    ["placement", [27, 1, [23, 5, 6]], [27, 1, [23, 5, 6, 7]]],
    ["store", [11, 5], [13, 5]],
    ["store", [12, 1, 2, 3, 4, null], [12, 1, 2, 3, 4, null, 5]],
    ["store", [5, 1, 1, 1, "", [0, 0, [[1, 2]]]], [5, 1, 1, 1, "", [0, 0, [[1, 2, 3]]]]],
  ] as const) {
    assert.not(LEVEL_6_FORMATS[node].log(batch(added), wire));
    assert.ok(LEVEL_7_FORMATS[node].log(batch(added), wire));
    assert.not(LEVEL_7_FORMATS[node].log(batch(later), wire));
  }
});

test("level 9 has the moves, required tables and manifest lists of 0.9.0, and nothing later", () => {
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
  const table = [1, 2, 3, 4, 0, [], "a", "b", false, 0, null, 7];
  const address = ["pd", ["peer"], ["client"], 0];
  const ids = [1, 2, 3, 4, 5, 6];
  for (const [node, kind, added, later] of [
    ["placement", "log", batch(17, 9), batch(17, 10)],
    ["placement", "log", batch(39, 1, address), batch(40, 1, address)],
    ["store", "message", [31, ...ids, 5], [31, ...ids, 6]],
    ["store", "message", [33, ...ids, true, ""], [34, ...ids, true, ""]],
    ["store", "manifest", edit([[0, table]]), edit([[0, [...table, 1]]])],
    ["store", "manifest", edit([], null, [4]), edit([], null, [[4]])],
    ["store", "manifest", edit([], null, null, [Uint8Array.of(1)]), edit([], null, null, [], [])],
  ] as const) {
    assert.not(LEVEL_8_FORMATS[node][kind](wire.encode(added), wire));
    assert.ok(LEVEL_9_FORMATS[node][kind](wire.encode(added), wire));
    assert.not(LEVEL_9_FORMATS[node][kind](wire.encode(later), wire));
  }
  assert.ok(LEVEL_9_FORMATS.fileName.test("current-48-1"));
  assert.not(LEVEL_9_FORMATS.fileName.test("current-48-1-2"));
});

test("level 10 has the verification and the refused repair of 0.10.0, and nothing later", () => {
  const wire = createWire();
  const raise = (level: number): unknown => [
    1,
    [[1, 1, null, [[5, 2, 0, wire.encode([17, level])]]]],
  ];
  const edit = (...last: unknown[]): unknown => [
    1,
    1,
    ...Array.from({ length: 7 }, () => []),
    null,
    [4],
    null,
    ...last,
  ];
  const pass = [1000, 50, 3, 9, [[4, 0, 1, "a", "b", false, "checksum"]]];
  const ids = [1, 2, 3, 4, 5, 6];
  for (const [node, kind, added, later] of [
    ["placement", "log", raise(10), raise(11)],
    ["store", "message", [2, ...ids, 4], [2, ...ids, 5]],
    ["store", "manifest", edit(pass), edit([...pass, 1])],
    ["store", "manifest", edit(pass), edit(pass, 1)],
  ] as const) {
    assert.not(LEVEL_9_FORMATS[node][kind](wire.encode(added), wire));
    assert.ok(LEVEL_10_FORMATS[node][kind](wire.encode(added), wire));
    assert.not(LEVEL_10_FORMATS[node][kind](wire.encode(later), wire));
  }
});

for (const firstLevel of [1, 2, 3, 4, 5, 10]) {
  test(`a store that takes the new level beside a node of level ${firstLevel} is caught`, async () => {
    const scenario = { ...THREE, faults: rollingUpgrade.faults };
    const schedule = { ...QUICK.schedule, settings: { firstLevel } };
    const world = await running(scenario, true, { ...QUICK, schedule });
    for (const store of world.stores) {
      assert.is(store.state?.storage.log.level, firstLevel);
      store.state &&= { ...store.state, storage: withLevel(store.state.storage, LATEST_LEVEL) };
    }
    await runUntil(world, 8_000_000);
    assert.match(
      violation(world),
      new RegExp(`store \\d uses .* only feature level ${firstLevel}`),
    );
  });
}

test("the level rises when the last old store is removed, and its replacement joins", async () => {
  const cluster = { stores: [4], members: [1], replicas: [3] };
  const scenario = { ...THREE, cluster, faults: rollingUpgrade.faults };
  const schedule = { ...QUICK.schedule, settings: { firstLevel: 1 } };
  const world = await running(scenario, false, { ...QUICK, schedule });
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
  assert.equal(levels(), [1, 1, 1, 1, 1]);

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
