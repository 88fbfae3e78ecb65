/**
 * Runs every `*.test.js` below this folder, or those whose path contains one of the arguments, and
 * ends with the line `N passed, N failed, N skipped`. A group of slow tests runs only with its
 * flag, such as `--cluster`, or when an argument selects its files. An argument that selects
 * nothing is an error. Without arguments the files run in `TEST_JOBS` processes, by default one per
 * core and at most four. `--record` runs them in one process, and records their CPU times.
 */
import { existsSync, readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "uvu/run";
import { cpuSeconds, deal, readCpuTimes, secondsOf, writeCpuTimes } from "./cpu-times.ts";
import { runShards } from "./shards.ts";

// Tells uvu, which the harness loads, that a runner will start the suites.
Object.assign(globalThis, { UVU_DEFER: 1 });
const { cleanUp, counts, forgottenSuites } = await import("./harness.ts");

const root = fileURLToPath(new URL(".", import.meta.url));
/** The path prefixes of each group of slow tests. */
const SLOW_GROUPS: Readonly<Record<string, readonly string[]>> = {
  cluster: ["cluster/"],
  tidb: ["tidb/"],
  browser: ["web/live.", "web/picture."],
  slow: ["docs/sessions.", "sim/never-run."],
  seeds: [
    "sim/coverage.",
    "sim/determinism.",
    "sim/regressions.",
    "sim/schedule.",
    "simulation/guide.",
  ],
};
/** Any other file that takes more CPU seconds is in the group `slow`, or `seeds`. */
const FAST_SECONDS = 3;
/** Folders whose slow files run in virtual time, and so belong to `seeds`. */
const SIMULATED = /^(sim|store|placement)\//;
const SUFFIX = ".test.js";

const times = readCpuTimes();
const only = Object.keys(SLOW_GROUPS).find((group) => process.argv.includes(`--${group}`));
const records = process.argv.includes("--record");
const [shardFlag, shard = 0, shards = 1] =
  /^--shard=(\d+)\/(\d+)$/.exec(process.argv.at(-1)!) ?? [];
const wanted = process.argv
  .slice(2)
  .filter((argument) => ![`--${only}`, "--record", shardFlag].includes(argument));
const names = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(SUFFIX))
  .map((file) => file.replaceAll(sep, "/").slice(0, -SUFFIX.length))
  // The compiler keeps the output of a deleted source.
  .filter((name) => existsSync(join(root, "../../test", `${name}.test.ts`)))
  .sort();
const files = deal(names.filter(isSelected), times, Number(shards))[Number(shard)]!.map(
  (name) => name + SUFFIX,
);

function groupOf(name: string): string | undefined {
  const named = Object.keys(SLOW_GROUPS).find((group) =>
    SLOW_GROUPS[group]!.some((prefix) => (name + SUFFIX).startsWith(prefix)),
  );
  if (named !== undefined || secondsOf(times, name) <= FAST_SECONDS) return named;
  return SIMULATED.test(name) ? "seeds" : "slow";
}

function isSelected(name: string): boolean {
  if (wanted.length === 0) return groupOf(name) === only;
  const isInGroup = only === undefined || groupOf(name) === only;
  return isInGroup && wanted.some((part) => (name + SUFFIX).includes(part));
}

/**
 * With more shards than processes, the processes finish at about the same time. But each shard
 * compiles the engine again, which costs as much as several simulations.
 */
function shardsPerJob(group: string | undefined): number {
  if (group === "seeds" || group === "slow") return 1;
  return group === undefined ? 2 : 5;
}

const runFiles = (some: readonly string[]): Promise<void> =>
  run(some.map((file) => ({ name: file, file: join(root, file) })));

async function record(): Promise<void> {
  for (const file of files) {
    // uvu would run the suites of the earlier files again.
    Object.assign(globalThis, { UVU_QUEUE: [] });
    const before = cpuSeconds();
    await runFiles([file]);
    const seconds = Number((cpuSeconds() - before).toFixed(1));
    writeCpuTimes({ [file.slice(0, -SUFFIX.length)]: seconds }, names);
  }
}

const unmatched = wanted.filter((part) => !files.some((file) => file.includes(part)));
if (unmatched.length > 0 || files.length === 0) {
  console.error(
    `no test file matches ${unmatched.join(", ") || (only === undefined ? root : `--${only}`)}`,
  );
  console.log("0 passed, 1 failed, 0 skipped");
  process.exit(1);
}

let done = false;
process.on("exit", () => {
  // Whoever ends the process in the middle of a test has broken it.
  const broken = forgottenSuites() + (counts.suites === 0 || !done ? 1 : 0);
  if (forgottenSuites() > 0) console.error(`${forgottenSuites()} suite(s) never called run()`);
  if (counts.suites === 0) console.error("the selected files contain no suite");
  if (counts.failed + broken > 0) process.exitCode = 1;
  console.log(
    `${counts.passed} passed, ${counts.failed + broken} failed, ${counts.skipped} skipped`,
  );
});

const jobs = Number(process.env["TEST_JOBS"] ?? Math.min(4, availableParallelism()));
// The TiDB tests share one cluster.
if (jobs > 1 && shardFlag === undefined && wanted.length === 0 && only !== "tidb" && !records) {
  process.on("SIGTERM", () => process.exit(1));
  const count = Math.min(files.length, jobs * shardsPerJob(only));
  const totals = await runShards(process.argv.slice(1), count, jobs, console.log);
  Object.assign(counts, totals, { suites: files.length });
} else {
  await (records ? record() : runFiles(files));
  await cleanUp();
}
done = true;
