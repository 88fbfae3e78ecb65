import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { type Schedule, WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { runSeed } from "../../../sim/run.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/stuck disk");

test("a disk stall ends with the faults, even if it was drawn longer than the recovery time", async () => {
  const strike = {
    type: "sticking_disk",
    machine: "store 1",
    stuckUs: 300e6,
    percent: 100,
  } as const;
  const schedule: Schedule = {
    ...WHOLE,
    drawn: ["operation/client1"],
    strikes: [{ name: "stall", atUs: 5e6, lastsUs: 1e6, strike }],
    safetyUs: 6e6,
  };
  const { violation, virtualUs } = await runSeed(calm, "1", drain, {
    ...DEFAULT_OPTIONS,
    schedule,
  });
  assert.is(violation, undefined, violation?.text);
  assert.ok(virtualUs >= 9e6, "a write was stalled when the faults ended");
});

test.run();
