import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import { restart } from "../../../sim/kernel/machines/process.ts";
import { runSeed } from "../../../sim/run.ts";
import { ETCD } from "../../../sim/workloads/etcd/workload.ts";
import { suite } from "../../harness.ts";

const test = suite("sim: final checks");

test("the final checks wait for a leader that is lost during a workload's last step", async () => {
  const workload = {
    ...calm.workload,
    inserts: 0,
    registers: 0,
    etcd: true,
    bank: 1,
    thinkMs: 200,
  };
  const original = { ...ETCD };
  ETCD.afterBalance = async ({ world }) => {
    for (const store of world.stores) restart(world, store, "process", 1000);
    await runUntil(world, world.timeUs + 100_000);
  };
  const running = runSeed({ ...calm, workload, safetyMs: 4000, length: "short" }, "1", drain);
  const { violation, checks } = await running.finally(() => Object.assign(ETCD, original));
  assert.is(violation?.text, undefined);
  assert.ok(checks.get("records")! > 0);
});

test.run();
