import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { PART_SCENARIOS, partScenario } from "../../../scenarios/parts.ts";
import { DEFINITIONS } from "../../../sim/parts/functions/definitions.ts";
import { functionsPart } from "../../../sim/parts/functions/functions.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/parts: sql-functions");

async function failureWith(examples: string): Promise<string> {
  const scenario = partScenario("examples", 1, "", (world) => functionsPart(world, examples));
  return (await runSeed(scenario, "1", drain)).violation?.text ?? "none";
}

test("a seed passes", async () => {
  const { violation, checks } = await runSeed(byName(PART_SCENARIOS, "sql-functions"), "1", drain);
  assert.is(violation?.text, undefined);
  assert.ok(checks.get("queries")! > 2000);
});

test("another value, warning or error than that of an example is reported", async () => {
  for (const [examples, text] of Object.entries({
    "PlusInt: 1; 2 | 2; 2 = 3": "PlusInt(2; 2) is 4, but must be 3",
    "CastStringAsInt: 1x = 1": "CastStringAsInt(1x) is 1 !1292, but must be 1",
    "DivideReal: 1; 0\n  | .InInsert: 1; 0 = NULL !1365":
      "DivideReal.InInsert(1; 0) is error 1365, but must be NULL !1365",
  }))
    assert.is(await failureWith(examples), text);
});

test("a double that differs from its definition in the ninth digit is reported", async () => {
  const { Sin } = DEFINITIONS;
  Object.assign(DEFINITIONS, { Sin: (x: number) => Math.sin(x) * (1 + 1e-9) });
  try {
    assert.match(await failureWith("PlusInt: 1; 2 = 3"), /^Sin\(/);
  } finally {
    Object.assign(DEFINITIONS, { Sin });
  }
});

test.run();
