import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { backups } from "../../../scenarios/backups.ts";
import { build, DEFAULT_OPTIONS } from "../../../sim/build.ts";
import type { CoveragePoint } from "../../../sim/cluster/coverage-points.ts";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { finalTasks, runFinalTasks } from "../../../sim/liveness/final-tasks.ts";
import { runSeed } from "../../../sim/run.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/final tasks");

const calm: Scenario = {
  ...backups,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...backups.workload, bank: 1, thinkMs: 500, collectors: 2 },
  faults: [],
  network: "calm",
  settings: "usual",
  safetyMs: 6000,
};

async function verdictOf(run: () => Promise<void>) {
  const { world } = build(calm, "1", drain, DEFAULT_OPTIONS);
  finalTasks(world).push({ client: "client1", check: "backups", what: "a backup", run });
  await runFinalTasks(world, 2000, () => false);
  return world.checks.violation?.text ?? "passed";
}

test("a task that fails or does not end is a violation", async () => {
  assert.is(await verdictOf(() => Promise.resolve()), "passed");
  assert.match(
    await verdictOf(() => Promise.reject(new Error("timed out"))),
    "fails: Error: timed",
  );
  assert.match(await verdictOf(() => new Promise(() => undefined)), "does not end in 2 s");
});

test("GC and backups continue after injected refusals, and a last backup succeeds", async () => {
  const settings = { "refusals/GC": true, "refusals/backup": true };
  const options = { ...DEFAULT_OPTIONS, schedule: { ...WHOLE, settings } };
  let missing: CoveragePoint[] = ["GC request refused", "backup request refused"];
  for (let seed = 1; seed <= 6 && missing.length > 0; seed++) {
    const { violation, marks, lines } = await runSeed(calm, String(seed), drain, options);
    assert.is(violation?.text, undefined);
    assert.ok(lines.some(({ text }) => text.endsWith("must succeed")));
    missing = missing.filter((point) => !marks.has(point));
  }
  assert.equal(missing, []);
});

test.run();
