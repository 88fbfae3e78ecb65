import * as assert from "uvu/assert";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";
import { runSeeds, sizesOf, type Use, USES } from "../../rig/scenarios/plan.ts";

const test = suite("scenarios: plan");

/** Which of the seeds 3 to 7 run if each has `events` events. */
async function seedsRun(events: number, maxEvents?: number, failing?: number): Promise<number[]> {
  const ran: number[] = [];
  const run = (seed: number) => {
    ran.push(seed);
    return Promise.resolve({ passed: seed !== failing, events });
  };
  await runSeeds({ first: 3, last: 7 }, run, maxEvents);
  return ran;
}

test("longer runs get fewer seeds, at least one and at most the range", async () => {
  assert.equal(await seedsRun(5000, 100), [3]);
  assert.equal(await seedsRun(50, 100), [3, 4]);
  assert.equal(await seedsRun(49, 100), [3, 4, 5]);
  assert.equal(await seedsRun(0, 100), [3, 4, 5, 6, 7]);
});

test("a failure ends the seeds only under a limit of events", async () => {
  assert.equal(await seedsRun(0, 100, 4), [3, 4]);
  assert.equal(await seedsRun(5000, undefined, 4), [3, 4, 5, 6, 7]);
});

test("a scenario runs at each extreme size that its own runs do not always have", () => {
  const sizes = (name: string, uses: readonly Use[] = USES): readonly number[] =>
    sizesOf(byName(NAMED_SCENARIOS, name), uses);
  assert.equal(sizes("bank"), [1, 9]);
  assert.equal(sizes("bank", ["greatest"]), [9]);
  assert.equal(sizes("missed-merges"), [9]);
  assert.equal(sizes("missed-merges", ["least"]), [4]);
  assert.equal(sizes("outages"), [3, 9]);
  assert.equal(sizes("damaged-exports", ["least", "greatest"]), [1]);
  assert.equal(sizes("mvcc-storage"), []);
});

test.run();
