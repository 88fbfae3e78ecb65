/** The checker compares timestamps with true time only where a member can know it. */
import * as assert from "uvu/assert";
import { checkTime } from "../../../sim/checkers/timestamps.ts";
import { EPOCH_MS } from "../../../sim/clock/clock.ts";
import { faultLog } from "../../../sim/cluster/fault-log.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";

const test = suite("sim/timestamp lag");

/** The verdict on a grant that is `leadMs` ahead, after a clock was set back at `stepUs`. */
async function verdict(stepUs: number, leadMs: number, isBounded: boolean): Promise<string> {
  const cluster = { stores: [1], members: [3], replicas: [1] };
  const world = await running(
    { ...THREE, cluster, workload: { timestamps: 1, thinkMs: 60 } },
    false,
  );
  const event = { type: "clock_step", machine: "pd 1", us: -5_000_000 };
  const fromUs = stepUs;
  faultLog(world).push({ event, fromUs, toUs: fromUs });
  const physical = Math.floor(EPOCH_MS + world.timeUs / 1000 + leadMs);
  const grant = { client: "client", physical, logical: 1, count: 1 };
  checkTime(world, world.timeUs, grant, isBounded);
  return violation(world);
}

test("a clock that was set back before the first window excuses a lag; a later one does not", async () => {
  assert.is(await verdict(1000, -5000, false), "none");
  assert.match(await verdict(2_900_000, -5000, false), /500\d ms behind true time/);
});

test("in a bounded run, a timestamp must not be ahead of true time either", async () => {
  assert.is(await verdict(1, 900, true), "none");
  assert.match(await verdict(1, 1500, true), /ms ahead of true time/);
});

test.run();
