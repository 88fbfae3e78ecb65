/** The schedules of `rutile chaos` load whole. `cluster/upgrade-chaos` replays them. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { LAST_RELEASE } from "../../../bench/released.ts";
import { loadSchedule } from "../../../chaos/schedule.ts";
import { suite } from "../../harness.ts";
import { chaosSchedules } from "../../rig/upgrade/fixture.ts";
import { KINDS } from "../../../chaos/faults/kinds.ts";

const test = suite("upgrade/chaos schedules");

for (const { name, path } of chaosSchedules()) {
  test(`${name} loads with its cluster and all its faults`, () => {
    const saved = JSON.parse(readFileSync(path, "utf8")) as ReturnType<typeof loadSchedule>;
    const { stores, members, faults } = loadSchedule(path);
    assert.equal([stores, members], [saved.stores, saved.members]);
    assert.ok(faults.length > 0);
    assert.is(faults.length, saved.faults.length);
    // A later build may add fields to a fault.
    for (const [i, fault] of faults.entries())
      assert.equal({ ...fault, ...saved.faults[i] }, fault);
  });
}

test("each kind of fault is in a schedule of the last release", () => {
  const ofRelease = chaosSchedules().filter(({ name }) => name.startsWith(`${LAST_RELEASE}/`));
  const kinds = ofRelease.flatMap(({ path }) => loadSchedule(path).faults.map(({ kind }) => kind));
  assert.equal(new Set(kinds), new Set(KINDS));
});

test.run();
