/** The checker of mixed feature levels catches what the old build could not read. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { createWire } from "../../engine/base/wire.ts";
import { withLevel } from "../../engine/storage/state.ts";
import { rollingUpgrade } from "../../scenarios/rolling-upgrade.ts";
import { BASE_FORMATS } from "../../sim/checkers/base-formats.ts";
import { runUntil } from "../../sim/world.ts";
import { suite } from "../harness.ts";
import { running, THREE, violation } from "./running.ts";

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

test("a store that takes the new level beside an old node is caught", async () => {
  const world = await running({ ...THREE, faults: rollingUpgrade.faults });
  for (const store of world.stores) {
    store.state &&= { ...store.state, storage: withLevel(store.state.storage, LATEST_LEVEL) };
  }
  await runUntil(world, 8_000_000);
  assert.match(violation(world), /store \d uses .* supports only feature level 1/);
});

test.run();
