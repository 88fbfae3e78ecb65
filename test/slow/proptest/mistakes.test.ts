/** The manual's recipe finds each mistake, and passes its correction. `RUNS` sets those runs. */
import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { CALL_FAULT_NAMES, Coverage, simulate } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { MISTAKES } from "../../rig/proptest/mistakes.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("mistakes that faults at calls find");

for (const [name, program] of Object.entries(MISTAKES)) {
  const property = (isWrong: boolean) =>
    fc.property(arbitraryScenario({ faults: CALL_FAULT_NAMES }), async (world) => {
      await simulate((sim) => program(sim, isWrong), { ...world, coverage: new Coverage() });
    });
  test(name, async () => {
    const found = await detailsOf(property(true), { seed: 1, numRuns: 100, endOnFailure: true });
    assert.match(String(found.errorInstance), /^SimulationError: the mistake shows/);
    await fc.assert(property(false), {
      numRuns: Number(process.env["RUNS"] ?? 5),
      examples: [found.counterexample!],
    });
  });
}

test.run();
