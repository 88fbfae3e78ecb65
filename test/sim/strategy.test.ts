import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import { replayCommand } from "../../sim/frontends/batch/summary.ts";
import { decodeSchedule, encodeSchedule } from "../../sim/runs/schedule-file.ts";
import { WHOLE } from "../../sim/base/decisions/schedule.ts";
import { type RunResult, runSeed } from "../../sim/run.ts";
import { byName } from "../../sim/runs/scenario.ts";
import { isStrategyName } from "../../sim/checkers/search/strategy.ts";
import { suite } from "../harness.ts";

const test = suite("sim/search");

test("the strategies of earlier releases are still names", () => {
  for (const name of ["random", "pct", "hold", "guided", "turns:5920953.26,8110321.87"]) {
    assert.ok(isStrategyName(name), name);
    const command = replayCommand({
      scenario: "calm",
      seed: "1",
      strategy: name,
      byReference: false,
    });
    assert.is(command.endsWith(`--strategy ${name}`), name !== "random");
  }
  for (const name of ["", "luck", "turns:", "turns:1", "pct2"])
    assert.not(isStrategyName(name), name);
});

test("a schedule that was saved with a strategy is read without it", () => {
  for (const strategy of [{ type: "pct" }, { type: "turns", turns: [{ atUs: 2, seed: 17 }] }]) {
    const schedule = { ...WHOLE, strategy };
    const decoded = decodeSchedule(
      encodeSchedule({ scenario: "calm", seed: "1", check: "", text: "", schedule }),
    );
    assert.ok(decoded.ok);
    assert.ok(decoded.hadStrategy);
    assert.equal(decoded.file.schedule, WHOLE);
  }
});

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
