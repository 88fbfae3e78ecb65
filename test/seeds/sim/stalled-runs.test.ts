import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../sim/build.ts";
import { Ledger } from "../../../sim/frontends/campaign/ledger.ts";
import type { Plan } from "../../../sim/frontends/campaign/plan.ts";
import { reportOf } from "../../../sim/frontends/campaign/report.ts";
import { tallyOf } from "../../../sim/frontends/batch/tally.ts";
import { tellLedger } from "../../../sim/frontends/campaign/tell.ts";
import { tellStory } from "../../../sim/frontends/commands/story.ts";
import { summaryOf } from "../../../sim/frontends/batch/summary.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { CERTAIN } from "../../../sim/base/random.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { formatLine } from "../../../sim/base/trace/trace.ts";
import { suite } from "../../harness.ts";
import { NO_CAMPAIGNS } from "../../rig/sim/campaign/machine.ts";

const test = suite("sim/stalled-runs");

/** The only store is hardly ever up. PD keeps granting timestamps, which is no progress. */
const OUTAGE: Scenario = {
  ...calm,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...calm.workload, registers: 2, thinkMs: 50 },
  faults: [
    {
      type: "crash",
      of: "stores",
      power: "never",
      chance: CERTAIN,
      steady: true,
      every: [2, 2],
      lasts: [401, 401],
    },
  ],
  settings: "usual",
  safetyMs: 10_000,
};

async function run(scenario: Scenario, options: Partial<Options> = {}): Promise<RunResult> {
  const result = await runSeed(scenario, "1", drain, { ...DEFAULT_OPTIONS, ...options });
  assert.is(result.violation?.text, undefined);
  return result;
}

const faultsOf = ({ lines }: RunResult): readonly string[] =>
  lines.filter(({ topic }) => topic === "fault").map(formatLine);

test("a stalled run is reported by itself, in its summary and by a campaign", async () => {
  const result = await run({ ...OUTAGE, hasFixedDuration: true });
  assert.ok((result.operations.get("timestamps")?.ok ?? 0) > 20);
  assert.equal(result.progress, { succeeded: 0, extended: false, stalled: true });
  assert.match(tellStory(OUTAGE, result, false), "\nstalled: 0 operations on data succeeded");
  const summary = summaryOf({ scenario: "calm", seed: "1" }, result, 1);
  assert.ok(summary.stalled);

  const ledger = new Ledger(["calm"]);
  const tally = tallyOf(result);
  for (const [name] of tally) ledger.add({ type: "name", name });
  ledger.add({
    ...summary,
    type: "run",
    seed: 1,
    at: 1,
    excused: false,
    counts: tally.flatMap(([, times], i) => [i, times]),
  });
  const plan: Plan = {
    scenarios: ["calm"],
    first: 1,
    last: 1,
    shard: { index: 0, count: 1 },
    byReference: false,
  };
  assert.match(tellLedger(ledger, plan), "1 of 1 runs stalled");
  const report = reportOf(
    [{ type: "campaign", version: 1, build: "", plan, origin: NO_CAMPAIGNS.origin() }],
    ledger,
  );
  assert.equal([report.stalled, report.scenarios[0]?.stalled], [1, 1]);
});

test("an extension keeps all faults of the stalled run, and adds more", async () => {
  const before = faultsOf(await run({ ...OUTAGE, hasFixedDuration: true }));
  const result = await run(OUTAGE);
  assert.ok(result.progress.extended && !result.progress.stalled);
  assert.equal(faultsOf(result).slice(0, before.length), before);
  assert.ok(faultsOf(result).length > before.length);
});

const ENDINGS: readonly (readonly [name: string, scenario: Scenario, sign: number])[] = [
  ["late", OUTAGE, 1],
  ["early", { ...OUTAGE, safetyMs: 60_000, bursts: { maxEvents: 0 } }, -1],
];

for (const [name, scenario, sign] of ENDINGS) {
  test(`the schedule of a run whose faults ended ${name} replays it`, async () => {
    const decisionLog = createDecisionLog();
    const drawn = await run(scenario, { decisionLog });
    assert.is(Math.sign(Number(decisionLog.settings["extensionUs"])), sign);
    const replayed = await run(scenario, { schedule: explicitSchedule(decisionLog) });
    assert.equal(faultsOf(replayed), faultsOf(drawn));
    assert.equal(
      [replayed.progress.succeeded, replayed.virtualUs],
      [drawn.progress.succeeded, drawn.virtualUs],
    );
  });
}

test.run();
