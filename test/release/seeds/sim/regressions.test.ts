/**
 * Failures that were found and mended, and the smallest schedules of planted bugs: the engine as it
 * is passes them all. That the latter still fail with their bug is asked by `npm run planted --
 * --replay`.
 */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { play, scheduleIn, untilUsOf } from "../../../rig/sim/playing.ts";

const test = suite("sim/regressions");

const folder = new URL("../../../../../scenarios/regressions/", import.meta.url);

for (const name of readdirSync(fileURLToPath(folder)).sort()) {
  if (!name.endsWith(".schedule")) continue;
  test(`what ${name} was made of no longer fails`, async () => {
    const file = scheduleIn(readFileSync(new URL(name, folder)));
    const violation = await play(file, untilUsOf(file));
    assert.is(violation, undefined, violation?.text);
  });
}

test.run();
