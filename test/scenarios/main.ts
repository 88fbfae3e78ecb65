/**
 * `npm run test:scenarios`: runs the built-in scenarios through the command line, with seeds 1 to
 * 20, then at their least and greatest size, and opens each in the debugger. Arguments select
 * scenarios, and `--only` some of those four uses.
 */
import { spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { Command, Option } from "commander";
import { NAMED_SCENARIOS } from "../../scenarios/index.ts";
import { byName, type Scenario } from "../../sim/runs/scenario.ts";
import { MAX_STORES, supportedOptions } from "../../sim/runs/supported-options.ts";

const CLI = fileURLToPath(new URL("../../runtime/cli.js", import.meta.url));
const USES = ["own", "least", "greatest", "debugger"];
const DEBUGGER_INPUT = "step 200\nback 50\nnodes\nquit\n";

const program = new Command("npm run test:scenarios --")
  .argument("[scenarios...]")
  .option("--seeds <a..b>", "the seeds of a scenario's own size", "1..20")
  .option("--size-seeds <a..b>", "the seeds of its least and greatest size", "1..1")
  .option("--jobs <n>", "worker processes", String(availableParallelism()))
  .addOption(new Option("--only <uses...>").choices(USES).default(USES))
  .parse();
const { seeds, sizeSeeds, jobs, only } = program.opts<{
  seeds: string;
  sizeSeeds: string;
  jobs: string;
  only: string[];
}>();
const named = program.args.map((name) => byName(NAMED_SCENARIOS, name));
const counts = { passed: 0, failed: 0 };
const scenarios = named.length > 0 ? named : NAMED_SCENARIOS;

for (const batch of new Set(scenarios.flatMap(batchesOf)))
  run([...batch.split(" "), "--jobs", jobs], 0);
for (const scenario of only.includes("debugger") ? scenarios : [])
  run(["debug", scenario.name], supportedOptions(scenario).debugger ? 0 : 2, DEBUGGER_INPUT);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 ? 0 : 1;

/** Scenarios share the batch `all` if they can, because each process compiles the engine anew. */
function batchesOf(scenario: Scenario): readonly string[] {
  const { name, cluster, variants, runsOnlyByName } = scenario;
  const shared = named.length > 0 || runsOnlyByName === true ? name : "all";
  const batches = only.includes("own") ? [`${shared} --seeds ${seeds}`] : [];
  for (const [i, size] of (supportedOptions(scenario).stores || []).entries()) {
    if (!only.includes(i === 0 ? "least" : "greatest")) continue;
    const isOwn = variants === undefined && cluster.stores.every((count) => count === size);
    if (isOwn && only.includes("own")) continue;
    const selected = size === 1 || size === MAX_STORES ? shared : name;
    batches.push(`${selected} --seeds ${sizeSeeds} --stores ${size}`);
  }
  return batches;
}

function run(args: readonly string[], expected: number, input: string = ""): void {
  const options = { input, encoding: "utf8", maxBuffer: 64 << 20 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [CLI, "sim", ...args], options);
  const isRight = status === expected && !/^\s+at .*:\d+/m.test(stdout + stderr);
  counts[isRight ? "passed" : "failed"] += 1;
  console.log(`${isRight ? "ok" : "FAIL"} npm run sim -- ${args.join(" ")}`);
  if (!isRight) console.log(stdout + stderr);
}
