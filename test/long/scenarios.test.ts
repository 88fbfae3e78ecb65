/**
 * Runs the built-in scenarios with the seeds in `SCENARIO_SEEDS`, and at their least and greatest
 * size. It repeats a sample of the runs to check their determinism, and opens each scenario in the
 * debugger. `SCENARIOS` lists some scenarios, and `SCENARIO_SHARD=i/n` takes every nth.
 */
import { spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { suite, tally } from "../harness.ts";
import { numberFrom } from "../rig/runner/variables.ts";
import { NAMED_SCENARIOS } from "../../scenarios/index.ts";
import { repeat, run } from "../../sim/frontends/batch/determinism.ts";
import { type Job, replayCommand, type Summary } from "../../sim/frontends/batch/summary.ts";
import { NO_LAST } from "../../sim/frontends/campaign/plan.ts";
import { byName, type Scenario } from "../../sim/runs/scenario.ts";
import { supportedOptions } from "../../sim/runs/supported-options.ts";
import { seeds, shard } from "../../cli/sim/flags.ts";
import { startWorkers } from "../../cli/sim/workers.ts";
import { formatReference } from "../../cli/sim/scenarios/reference.ts";
import { shardOf } from "../rig/runner/shards.ts";
import { runSeeds, sizesOf, USES } from "../rig/scenarios/plan.ts";

const CLI = fileURLToPath(new URL("../../cli/main.js", import.meta.url));
const DEBUGGER_INPUT = "step 200\nback 50\nnodes\nquit\n";

const test = suite("every scenario");

const { SCENARIOS, SCENARIO_SEEDS, SCENARIO_SHARD } = process.env;
const ownSeeds = seeds(SCENARIO_SEEDS ?? "1..20");
if (ownSeeds.last === NO_LAST) throw new Error("SCENARIO_SEEDS must be a range with an end");
/** Unless seeds are given, a scenario's runs end once they have had so many events. */
const MAX_EVENTS = SCENARIO_SEEDS === undefined ? 40_000 : undefined;
const SIZE_SEEDS = seeds("1..1");
const jobs = numberFrom("TEST_JOBS", availableParallelism());
const scenarios = shardOf(
  SCENARIOS?.split(",").map((name) => byName(NAMED_SCENARIOS, name)) ?? NAMED_SCENARIOS,
  SCENARIO_SHARD === undefined ? undefined : shard(SCENARIO_SHARD),
);
const summaries = new Map<Job, Summary>();

test.withChecks("each scenario passes at its own, its least and its greatest size", async () => {
  // All scenarios share the workers, because each process compiles the engine anew.
  const workers = startWorkers(jobs);
  await Promise.all(scenarios.flatMap((scenario) => startRuns(workers, scenario)));
  workers.end();
  const host = { startWorkers, write: (text: string) => void process.stdout.write(text) };
  const sample = await repeat([...summaries.keys()], [...summaries.values()], jobs, host);
  report(sample.differing === 0, `${sample.repeated} runs repeat`, `${sample.differing} differ`);
});

test.withChecks("each scenario opens in the debugger, or is refused", async () =>
  scenarios.forEach(openDebugger),
);

type Workers = ReturnType<typeof startWorkers>;

function startRuns(workers: Workers, scenario: Scenario): readonly Promise<void>[] {
  const runWith = (stores?: number) => (seed: number) =>
    runJob(workers, { scenario: formatReference(scenario.name, { stores }), seed: String(seed) });
  return [
    runSeeds(ownSeeds, runWith(), MAX_EVENTS),
    ...sizesOf(scenario, USES).map((size) => runSeeds(SIZE_SEEDS, runWith(size))),
  ];
}

async function runJob(workers: Workers, job: Job): Promise<Summary> {
  const summary = await run(workers, job);
  const { passed, events, check, text } = summary;
  summaries.set(job, summary);
  report(passed, `${replayCommand(summary)} # ${events} events`, `${check}: ${text}`);
  return summary;
}

function openDebugger(scenario: Scenario): void {
  const args = [CLI, "sim", "debug", scenario.name];
  const options = { input: DEBUGGER_INPUT, encoding: "utf8", maxBuffer: 64 << 20 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  const expected = supportedOptions(scenario).debugger ? 0 : 2;
  const passed = status === expected && !/^\s+at .*:\d+/m.test(stdout + stderr);
  report(passed, `npm run sim -- debug ${scenario.name}`, stdout + stderr);
}

function report(passed: boolean, command: string, problem: string): void {
  if (passed) tally.passed(command);
  else tally.failed(command, problem);
}

test.run();
