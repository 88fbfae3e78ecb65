import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { PART_SCENARIOS } from "../../../../scenarios/parts.ts";
import { runSeed } from "../../../../sim/run.ts";
import { suite } from "../../../harness.ts";

const test = suite("tree against a model");

const scenario = PART_SCENARIOS.find(({ name }) => name === "mvcc-storage")!;

test("reads and recoveries agree with the model over a long life, which its seed repeats", async () => {
  const { violation, events, trace } = await runSeed(scenario, "1", drain);
  assert.is(violation?.text, undefined);
  assert.ok(events >= 1000, `${events} steps`);
  assert.is((await runSeed(scenario, "1", drain)).trace, trace);
});

test.run();
