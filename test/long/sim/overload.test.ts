import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { arrivalOrder, overload } from "../../../scenarios/overload.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";
import { QUICK } from "../../rig/sim/running.ts";

const test = suite("sim: overload");

test("a measured spike of writes overloads a store, and passes all its checks", async () => {
  const scenario = { ...overload, variants: undefined };
  const { violation, checks, marks, skips } = await runSeed(scenario, "2", drain, QUICK);
  assert.is(violation?.text, undefined);
  assert.ok(marks.has("store overloaded"));
  for (const name of ["refused calls", "write order", "service under load"]) {
    assert.ok(checks.has(name), name);
    assert.not(
      [...skips.keys()].some((skip) => skip.startsWith(name)),
      name,
    );
  }
});

test("loads that succeed in order of arrival succeed with admission", async () => {
  const { violation, checks, marks, skips } = await runSeed(arrivalOrder, "1", drain, QUICK);
  assert.is(violation?.text, undefined);
  assert.ok(marks.has("rollback behind a waiting lock"));
  assert.ok(checks.has("order of arrival") && checks.has("admitted requests"));
  assert.not([...skips.keys()].some((skip) => skip.startsWith("order of arrival")));
});

test.run();
