import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { checkIsolation } from "../../rig/histories/isolation.ts";
import { checkSnapshots } from "../../rig/histories/snapshots.ts";
import { suite } from "../../harness.ts";
import { type Bug, modelHistory, type Shape } from "../../rig/histories/model.ts";
import { STRONG } from "../../rig/histories/words.ts";

const test = suite("histories/agreement");

const BUGS: readonly Bug[] = [
  "blind commit",
  "newest read",
  "old snapshot",
  "kept writes",
  "dirty read",
  "weak locks",
  "torn commit",
];

const shapes = (bug: fc.Arbitrary<Bug | undefined>): fc.Arbitrary<Shape> =>
  fc.record({
    lists: fc.boolean(),
    clients: fc.integer({ min: 1, max: 6 }),
    keys: fc.integer({ min: 1, max: 4 }),
    allLock: fc.boolean(),
    bug,
  });
const choices = fc.array(fc.nat(), { maxLength: 150, size: "max" });

test("both checkers accept the histories of a correct store", async () => {
  const right = shapes(fc.constant(undefined));
  await fc.assert(
    fc.property(right, choices, (shape, steps) => {
      const history = modelHistory(shape, steps);
      const isolation = shape.allLock ? "serializable" : "snapshot";
      assert.equal(checkIsolation(history, { isolation, order: "real time" }), []);
      assert.equal(checkSnapshots(history), []);
    }),
    { numRuns: 300 },
  );
});

test("a history that fails by its values also fails by its timestamps", async () => {
  await fc.assert(
    fc.property(shapes(fc.constantFrom(...BUGS)), choices, (shape, steps) => {
      const history = modelHistory(shape, steps);
      const byData = checkIsolation(history, STRONG);
      if (byData.length > 0) assert.ok(checkSnapshots(history).length > 0, byData[0]?.text);
    }),
    { numRuns: 400 },
  );
});

test("each bug of a store is found by both checkers in most histories of 600 steps", async () => {
  // About one history in twenty hides its bug, so fewer samples would fail with some seeds.
  const samples = await fc.sample(fc.array(fc.nat(), { minLength: 600, maxLength: 600 }), {
    numRuns: 30,
  });
  for (const bug of BUGS) {
    const found = { byData: 0, byTimestamps: 0 };
    for (const steps of samples) {
      const shape = { lists: true, clients: 5, keys: 3, allLock: false, bug };
      const history = modelHistory(shape, steps);
      if (checkIsolation(history, STRONG).length > 0) found.byData += 1;
      if (checkSnapshots(history).length > 0) found.byTimestamps += 1;
    }
    assert.ok(found.byData >= 21, `${bug}: found by data in ${found.byData} of 30`);
    assert.ok(found.byTimestamps >= found.byData, `${bug}: ${JSON.stringify(found)}`);
  }
});

test.run();
