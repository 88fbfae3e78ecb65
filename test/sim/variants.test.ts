import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { build, DEFAULT_OPTIONS } from "../../sim/build.ts";
import { loadScenario } from "../../simhost/scenarios/load.ts";
import { suite } from "../harness.ts";

const test = suite("sim/variants");

async function runsOf(reference: string) {
  const scenario = await loadScenario(reference, SCENARIOS);
  return Array.from({ length: 12 }, (_, seed) =>
    build(scenario, String(seed), drain, DEFAULT_OPTIONS),
  );
}

test("no variant undoes --stores or --duration", async () => {
  for (const name of ["swarm", "swarm-transactions", "transitions"]) {
    for (const { world } of await runsOf(`${name} --stores 6`)) assert.is(world.stores.length, 6);
    for (const { scenario } of await runsOf(`${name} --duration 7s`))
      assert.is(scenario.safetyMs, 7000);
  }
});

test.run();
