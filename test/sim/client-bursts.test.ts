import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { runSeed } from "../../sim/run.ts";
import { suite } from "../harness.ts";
import { QUICK, THREE } from "./running.ts";

const test = suite("sim: bursts of a client");

test("bursts share their lookups, and read what they have locked", async () => {
  const workload = { bursts: 2, contenders: 1, thinkMs: 1000 };
  const cluster = { stores: [1], members: [1], replicas: [1] };
  const scenario = { ...THREE, cluster, workload, safetyMs: 10_000 };
  const { violation, checks } = await runSeed(scenario, "1", drain, QUICK);
  assert.is(violation?.text, undefined);
  assert.ok(checks.has("shared lookups") && checks.has("locked batches"));
});

test.run();
