import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { asDecoded } from "../../../sim/checkers/variants/steps.ts";
import { loadScenario } from "../../../cli/sim/scenarios/load.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/variants");

async function runsOf(reference: string) {
  const scenario = await loadScenario(reference, SCENARIOS);
  return Array.from({ length: 12 }, (_, seed) =>
    build(scenario, String(seed), drain, DEFAULT_OPTIONS),
  );
}

test("no variant undoes --stores or --duration", async () => {
  for (const name of ["swarm", "swarm-transactions", "transitions", "outages"]) {
    for (const { world } of await runsOf(`${name} --stores 6`)) assert.is(world.stores.length, 6);
    for (const { scenario } of await runsOf(`${name} --duration 7s`))
      assert.is(scenario.safetyMs, 7000);
  }
});

test("a variant of an append keeps its previous index, and its entries follow that", () => {
  const append = (previousIndex: number, indexes: number[]) => {
    const entries = indexes.map((index) => ({ index, term: 6 }));
    const message = { type: "append_request", previousIndex, entries };
    return { type: "received", message: { type: "raft", message } } as never;
  };
  assert.equal(asDecoded(append(0, [41, 42])), append(0, [1, 2]));
  assert.equal(asDecoded(append(40, [41, 42])), append(40, [41, 42]));
});

test.run();
