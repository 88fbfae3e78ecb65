import { once } from "node:events";
import { Worker } from "node:worker_threads";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { checkBurst } from "../../rig/client/cost/bursts.ts";
import { CALL_NAMES, type Costs, type Load } from "../../rig/client/cost/measure.ts";

const test = suite("client: the cost of each call");
const STATES = ["cold", "warm", "failover"] as const;
/** The numbers of calls and of their rows. */
const SHAPES = [
  [1, 100],
  [1, 1000],
  [20, 1],
  [200, 1],
] as const;

async function measureWork(workerData: readonly Load[]): Promise<Costs[]> {
  const thread = new Worker(new URL("../../rig/client/cost/work-thread.js", import.meta.url), {
    workerData,
  });
  const [costs] = (await once(thread, "message")) as [Costs[]];
  return costs;
}

test("ten times the rows or the calls take about ten times the work, and rows go in batches", async () => {
  const loads = CALL_NAMES.flatMap((name) =>
    SHAPES.map(([calls, size]) => ({ name, calls, size, regions: 2 })),
  );
  const costs = await measureWork(loads);
  for (const name of CALL_NAMES) {
    const [small, large, few, many] = costs.splice(0, 4) as [Costs, Costs, Costs, Costs];
    const text = `${name}: ${JSON.stringify({ small, large, few, many })}`;
    for (const state of STATES) {
      assert.ok(small[state].work > 0, text);
      // Sorting and trees add a logarithmic factor.
      assert.ok(large[state].work <= 16 * small[state].work, text);
      assert.ok(many[state].work <= 12 * few[state].work, text);
    }
    assert.ok(many.cold.work <= 4 * many.warm.work, text);
    assert.ok(large.cold.pd + large.cold.stores <= (name.endsWith("each key") ? 1010 : 40), text);
  }
});

test("a watch takes about the same work among 1,000 as among 100", async () => {
  const name = "client.watch, open before the failover";
  const loads = [100, 1000].map((calls) => ({ name, calls, size: 1, regions: 2 }));
  const [few, many] = (await measureWork(loads)) as [Costs, Costs];
  for (const state of STATES)
    assert.ok(many[state].work <= 11 * few[state].work, JSON.stringify({ few, many }));
});

test("300 concurrent calls of each kind share their lookups and searches", async () => {
  for (const name of CALL_NAMES) await checkBurst(name, 300, 3);
});

test("a burst does not follow a hint to a leader that has just failed", () =>
  checkBurst("client.transaction, in a subspace", 1000, 1));

// `large-bursts.test.ts` tries every kind.
test("so do 10,000 calls of a drawn kind, in any number of regions", async () => {
  const [names, regions] = [fc.constantFrom(...CALL_NAMES), fc.integer({ min: 1, max: 300 })];
  const property = fc.property(names, regions, (name, count) => checkBurst(name, 10_000, count));
  await fc.assert(property, { numRuns: 1, endOnFailure: true });
});

test.run();
