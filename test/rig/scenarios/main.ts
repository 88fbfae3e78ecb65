/**
 * `npm run test:scenarios`: runs the built-in scenarios with seeds 1 to 20, and at their least and
 * greatest size. It repeats a sample of the runs to check their determinism, and opens each
 * scenario in the debugger. Arguments select scenarios, and `--only` some of those four uses.
 */
import { spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { Command, Option } from "commander";
import { refuse, whole } from "../../../cli/common/numbers.ts";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import { repeat, run } from "../../../sim/frontends/batch/determinism.ts";
import { type Job, replayCommand, type Summary } from "../../../sim/frontends/batch/summary.ts";
import { NO_LAST, type Seeds, type Shard } from "../../../sim/frontends/campaign/plan.ts";
import { byName, type Scenario } from "../../../sim/runs/scenario.ts";
import { supportedOptions } from "../../../sim/runs/supported-options.ts";
import { jobs, seeds, shard } from "../../../cli/sim/flags.ts";
import { startWorkers } from "../../../cli/sim/workers.ts";
import { formatReference } from "../../../cli/sim/scenarios/reference.ts";
import { shardOf } from "../runner/shards.ts";
import { runSeeds, sizesOf, type Use, USES } from "./plan.ts";

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const DEBUGGER_INPUT = "step 200\nback 50\nnodes\nquit\n";

const program = new Command("npm run test:scenarios --")
  .argument("[scenarios...]")
  .addOption(seedsOption("--seeds <a..b>", "the seeds of a scenario's own size", "1..20"))
  .option("--events <n>", "end those seeds once their runs have had this many events", whole(1))
  .addOption(seedsOption("--size-seeds <a..b>", "the seeds of its least and greatest size", "1..1"))
  .option("--shard <i/n>", "take only shard i (from 0) of n: every nth scenario", shard)
  .option("--jobs <n>", "worker processes", jobs, availableParallelism())
  .addOption(new Option("--only <uses...>").choices(USES).default(USES))
  .parse();
const flags = program.opts<{
  seeds: Seeds;
  events?: number;
  sizeSeeds: Seeds;
  shard?: Shard;
  jobs: number;
  only: Use[];
}>();
const named = program.args.map((name) => byName(NAMED_SCENARIOS, name));
const scenarios = shardOf(named.length > 0 ? named : NAMED_SCENARIOS, flags.shard);
const counts = { passed: 0, failed: 0 };
const summaries = new Map<Job, Summary>();

// All scenarios share the workers, because each process compiles the engine anew.
const workers = startWorkers(flags.jobs);
await Promise.all(scenarios.flatMap(startRuns));
workers.end();
const host = { startWorkers, write: (text: string) => void process.stdout.write(text) };
const sample = await repeat([...summaries.keys()], [...summaries.values()], flags.jobs, host);
counts.passed += sample.repeated - sample.differing;
counts.failed += sample.differing;
if (flags.only.includes("debugger")) scenarios.forEach(openDebugger);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 ? 0 : 1;

function seedsOption(flag: string, description: string, standard: string): Option {
  const parse = (text: string): Seeds =>
    seeds(text).last === NO_LAST ? refuse("a range with an end") : seeds(text);
  return new Option(flag, description).argParser(parse).default(seeds(standard), standard);
}

function startRuns(scenario: Scenario): readonly Promise<void>[] {
  const runWith = (stores?: number) => (seed: number) =>
    runJob({ scenario: formatReference(scenario.name, { stores }), seed: String(seed) });
  return [
    ...(flags.only.includes("own") ? [runSeeds(flags.seeds, runWith(), flags.events)] : []),
    ...sizesOf(scenario, flags.only).map((size) => runSeeds(flags.sizeSeeds, runWith(size))),
  ];
}

async function runJob(job: Job): Promise<Summary> {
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
  counts[passed ? "passed" : "failed"] += 1;
  console.log(passed ? `ok ${command}` : `FAIL ${command}\n${problem}`);
}
