import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { PART_SCENARIOS } from "../../../scenarios/parts.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import type { World } from "../../../sim/kernel/world.ts";
import type { Part } from "../../../sim/parts/part.ts";
import { raftGroups, startStores } from "../../../sim/parts/raft/groups.ts";
import { upload } from "../../../sim/parts/raft/uploads.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/parts: raft-groups");

const scenario = byName(PART_SCENARIOS, "raft-groups");

test("seeds pass, and each probe and the cluster's checkers judge them", async () => {
  const checks = new Set<string>();
  const inspect = (world: World): void => {
    for (const check of world.checks.counts.keys()) checks.add(check);
  };
  for (const seed of ["1", "2", "3"]) {
    const { violation } = await runSeed(scenario, seed, drain, { ...DEFAULT_OPTIONS, inspect });
    assert.is(violation?.text, undefined);
  }
  const probes = ["possible reads", "possible leases", "progress of a quorum", "convergence"];
  for (const check of [...probes, "election safety", "resolved ts", "ingestion"])
    assert.ok(checks.has(check), check);
});

test("a schedule replays its seed, and runs with steps left out", async () => {
  const decisionLog = createDecisionLog();
  const { trace } = await runSeed(scenario, "4", drain, { ...DEFAULT_OPTIONS, decisionLog });
  const whole = explicitSchedule(decisionLog);
  const replay = (operations = whole.operations) =>
    runSeed(scenario, "4", drain, { ...DEFAULT_OPTIONS, schedule: { ...whole, operations } });
  assert.is((await replay()).trace, trace);
  const some = whole.operations.filter((_, i) => i % 3 === 0);
  assert.is((await replay(some)).violation?.text, undefined);
});

test("a region recovers when one or several of its replicas lose their data", async () => {
  const part: Part = (world) => ({ ...raftGroups(world), steps: 5 });
  const kinds = new Set<string>();
  for (let seed = 1; !kinds.has("further lost replica"); seed++) {
    assert.ok(seed <= 40, "several replicas lack their data at once");
    const result = await runSeed({ ...scenario, part }, String(seed), drain);
    assert.is(result.violation?.text, undefined);
    for (const kind of result.operations.keys()) kinds.add(kind);
  }
});

/** The first violation of uploads whose replies the stores replace by `response`. */
async function violationOfUploads(response: object): Promise<string> {
  const part: Part = (world) => {
    const stores = startStores(world, LATEST_LEVEL, [EMPTY_KEY]);
    stores.request = (_, { method }, onReply) => {
      if (method !== "KvPrewrite") onReply({ method, response } as TikvReply);
    };
    const finish = (): void => {
      for (let i = 0; i < 20; i++) upload(stores, Key(`k${i}`), () => undefined)();
    };
    return { steps: 0, meanGapUs: 1, step: () => ["", ""], finish };
  };
  return (await runSeed({ ...scenario, part }, "1", drain)).violation?.text ?? "none";
}

test("an upload that is acknowledged and not stored, or refused without cause, is rejected", async () => {
  assert.match(
    await violationOfUploads({ error: "" }),
    /leaves 0 pairs|accepts the malformed|uses the log/,
  );
  assert.match(await violationOfUploads({ error: "no" }), /refuses the undisturbed/);
});

test.run();
