import { test } from "node:test";
import * as fc from "fast-check";
import { shrinkFaults } from "rutile/sim/fast-check";
import { property } from "./property.js";

test("no money is lost, made or paid twice", async ({ mock }) => {
  mock.method(console, "error", () => {});
  const { RUNS = 100, SEED = Date.now() } = process.env;
  await fc.assert(property, {
    numRuns: Number(RUNS),
    seed: Number(SEED),
    plugins: [shrinkFaults],
  });
});
