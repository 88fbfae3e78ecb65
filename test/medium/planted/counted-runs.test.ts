import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import type { Run } from "../../tools/mutation/worker.ts";
import { runCounted } from "../../tools/planted/counted-runs.ts";

const test = suite("hunts with a number of runs");

async function runsOf(
  count: number,
  jobs: number,
  secondsOf: (run: Run) => number,
): Promise<string[]> {
  const runs: string[] = [];
  const hunter = {
    spentSeconds: 0,
    isOver: false,
    visit(run: Run): Promise<number> {
      runs.push(`${run.scenario} ${run.seed}`);
      hunter.spentSeconds += secondsOf(run);
      return Promise.resolve(secondsOf(run));
    },
  };
  await runCounted(count, { firstSeed: 1, scenarios: [], jobs }, hunter);
  return runs;
}

test("a fast and a slow machine make the same runs, and exactly as many as asked for", async () => {
  for (const count of [1, 7, 200]) {
    const fast = await runsOf(count, 1, () => 0.01);
    assert.is(new Set(fast).size, count);
    assert.equal(await runsOf(count, 1, ({ scenario }) => scenario.length), fast);
    assert.is((await runsOf(count, 3, () => 1)).length, count);
  }
});

test.run();
