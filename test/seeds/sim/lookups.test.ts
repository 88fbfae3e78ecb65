import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { OUTAGES, outages } from "../../../scenarios/outages.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";
import { QUICK } from "../../rig/sim/running.ts";

const test = suite("sim: lookups");

test("the Rust client skips no key while the stores return after PD", async () => {
  const variants = OUTAGES.filter(({ name }) => name === "stores that return after PD");
  const { violation, checks, marks } = await runSeed({ ...outages, variants }, "1", drain, QUICK);
  assert.is(violation?.text, undefined);
  assert.ok(marks.has("lookup was protected"));
  assert.ok(checks.has("lookups"));
});

test.run();
