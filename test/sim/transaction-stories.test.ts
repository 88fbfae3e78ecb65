import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { PART_SCENARIOS } from "../../scenarios/parts.ts";
import { createDecisionLog } from "../../sim/base/decisions/decision-log.ts";
import { laidDown } from "../../sim/base/decisions/laid-down.ts";
import { DEFAULT_OPTIONS } from "../../sim/build.ts";
import { runSeed } from "../../sim/run.ts";
import { byName } from "../../sim/runs/scenario.ts";
import { suite } from "../harness.ts";

const test = suite("sim/parts: transaction-stories");

const scenario = byName(PART_SCENARIOS, "transaction-stories");

test("a seed passes, and its schedule replays it and runs with stories left out", async () => {
  const decisionLog = createDecisionLog();
  const run = await runSeed(scenario, "10", drain, { ...DEFAULT_OPTIONS, decisionLog });
  assert.is(run.violation?.text, undefined);
  for (const kind of ["library story", "protocol story", "transaction", "read a watch"])
    assert.ok(new Map(run.operations).get(kind)?.ok, kind);
  const whole = laidDown(decisionLog);
  const replay = (operations = whole.operations) =>
    runSeed(scenario, "10", drain, { ...DEFAULT_OPTIONS, schedule: { ...whole, operations } });
  assert.is((await replay()).trace, run.trace);
  const some = whole.operations.filter((_, i) => i % 3 === 0);
  assert.is((await replay(some)).violation?.text, undefined);
});

test.run();
