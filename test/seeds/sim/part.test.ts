import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { partScenario } from "../../../scenarios/parts.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { below } from "../../../sim/base/random.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/part");

/** Throws when a step draws a number for the second time. */
const repeats = partScenario("repeats", 1, "", () => {
  const seen = new Set<number>();
  return {
    steps: 100,
    meanGapUs: 1000,
    step(random) {
      const drawn = below(random, 50);
      if (seen.has(drawn)) throw new Error(`${drawn} again`);
      seen.add(drawn);
      return ["draw", String(drawn)];
    },
  };
});

test("a part's failure replays from its schedule, also with only the steps that it needs", async () => {
  const decisionLog = createDecisionLog();
  const first = await runSeed(repeats, "1", drain, { ...DEFAULT_OPTIONS, decisionLog });
  assert.is(first.violation?.check, "assertions");
  const whole = explicitSchedule(decisionLog);
  const replay = (operations = whole.operations) =>
    runSeed(repeats, "1", drain, { ...DEFAULT_OPTIONS, schedule: { ...whole, operations } });
  assert.is((await replay()).trace, first.trace);
  const drawn = first.violation?.text.match(/\d+/)?.[0];
  const earlier = first.lines.findIndex(({ text }) => text === `draw ${drawn}`);
  const needed = [whole.operations[earlier]!, whole.operations.at(-1)!];
  assert.is((await replay(needed)).violation?.text, first.violation?.text);
  assert.is((await replay(needed.slice(1))).violation, undefined);
});

test.run();
