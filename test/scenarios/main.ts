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
import { supportedOptions } from "../../sim/runs/supported-options.ts";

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

for (const scenario of named.length > 0 ? named : NAMED_SCENARIOS) check(scenario);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 ? 0 : 1;

function check(scenario: Scenario): void {
  const { name, cluster, variants } = scenario;
  const { stores, debugger: canDebug } = supportedOptions(scenario);
  const batch = [name, "--jobs", jobs, "--seeds"];
  if (only.includes("own")) run([...batch, seeds], 0);
  const sizes = (stores || []).filter((_, i) => only.includes(i === 0 ? "least" : "greatest"));
  for (const size of new Set(sizes)) {
    const isOwn = variants === undefined && cluster.stores.every((count) => count === size);
    if (!(isOwn && only.includes("own"))) run([...batch, sizeSeeds, "--stores", String(size)], 0);
  }
  if (only.includes("debugger")) run(["debug", name], canDebug ? 0 : 2, DEBUGGER_INPUT);
}

function run(args: readonly string[], expected: number, input: string = ""): void {
  const options = { input, encoding: "utf8", maxBuffer: 64 << 20 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [CLI, "sim", ...args], options);
  const isRight = status === expected && !/^\s+at .*:\d+/m.test(stdout + stderr);
  counts[isRight ? "passed" : "failed"] += 1;
  console.log(`${isRight ? "ok" : "FAIL"} npm run sim -- ${args.join(" ")}`);
  if (!isRight) console.log(stdout + stderr);
}
