import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { SimulationError } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";
import { APPLICATIONS } from "../../rig/applications/index.ts";

const test = suite("applications");

/** Most bugs take fewer than ten runs. With this many, the rarest does not depend on the seed. */
const MAX_RUNS = 1000;

for (const { name, bugs, property } of APPLICATIONS) {
  test(`${name} passes without a bug`, () => fc.assert(property(), { numRuns: 30 }));

  for (const { id } of bugs) {
    test(`${name} fails one of its own assertions with the bug ${id}`, async () => {
      const parameters = { numRuns: MAX_RUNS, endOnFailure: true };
      const { errorInstance: error } = await detailsOf(property(id), parameters);
      assert.instance(error, SimulationError);
      assert.is(((error as Error).cause as { code?: string }).code, "ERR_ASSERTION", String(error));
    });
  }
}

test.run();
