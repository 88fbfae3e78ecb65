/**
 * Checks transactions of every kind on a few keys against a serial model. Requests are lost,
 * delayed and repeated in any order, clients crash, and pessimistic locks are lost.
 */
import fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { runModel } from "./world/run.ts";

const test = suite("mvcc: worlds");

const anyChoice = fc.tuple(fc.nat(31), fc.nat(255), fc.nat(255));
const anyLife = fc.array(anyChoice, { minLength: 20, maxLength: 150, size: "max" });

test("transactions stay atomic, ordered and as acknowledged when requests are lost, late or repeated", () => {
  fc.assert(
    fc.property(anyLife, (choices) => {
      const { world, violations } = runModel(choices);
      assert.ok(violations.length === 0, [...violations, ...world.log].join("\n"));
    }),
    { includeErrorInReport: true, numRuns: Number(process.env["MVCC_RUNS"] ?? 300) },
  );
});

test.run();
