import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/novelty");

test("counting abstract states changes nothing, and they come again and again", async () => {
  const scenario = { ...byName(SCENARIOS, "deposed-leaders"), safetyMs: 4000 };
  const run = (novelty: boolean): Promise<RunResult> =>
    runSeed(scenario, "2", drain, { ...DEFAULT_OPTIONS, novelty });
  const [plain, counted] = [await run(false), await run(true)];
  assert.is(plain.novelty.size, 0);
  assert.is(counted.trace, plain.trace);
  const [states, events] = [counted.novelty.size, counted.events];
  assert.ok(states > 5 && states < events / 10, `${states} states in ${events} events`);
});

test.run();
