/**
 * Runs every `*.test.js` below this folder, or those whose path contains one of the arguments, and
 * ends with the line `N passed, N failed, N skipped`. Any group but `quick` runs only with its
 * flag, such as `--cluster`, or when an argument selects its files. An argument that selects
 * nothing is an error. Without arguments the files run in `TEST_JOBS` processes, by default one per
 * core and at most four, and only progress, skips and failures are printed. `--ci` leaves out the
 * files of the release check. `--record` runs the files in one process, and records their CPU
 * times. A run of a whole group appends them to `CPU_TIMES_LOG`; `--record=LOG` then records those.
 * `--update` sets `UPDATE=1`, with which tests rewrite the files that they compare.
 */
import { existsSync, readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "uvu/run";
import {
  cpuSeconds,
  logCpuTime,
  longestFirst,
  readCpuLog,
  readCpuTimes,
  writeCpuTimes,
} from "./rig/runner/cpu-times.ts";
import { groupOf, GROUPS, isReleaseOnly, TIMEOUT_SECONDS } from "./groups.ts";
import { showProgress } from "./rig/runner/progress.ts";
import { SEED } from "./rig/runner/seed.ts";
import { claim, FILE_FAILED, FILE_PASSED, runShards } from "./rig/runner/shards.ts";
import { startTimeouts } from "./rig/runner/timeout.ts";

// Tells uvu, which the harness loads, that a runner will start the suites.
Object.assign(globalThis, { UVU_DEFER: 1 });
const { cleanUp, counts, forgottenSuites } = await import("./harness.ts");

const root = fileURLToPath(new URL(".", import.meta.url));
const SUFFIX = ".test.js";

const times = readCpuTimes();
const only = GROUPS.find((group) => process.argv.includes(`--${group}`));
const records = process.argv.includes("--record");
const isCi = process.argv.includes("--ci");
if (process.argv.includes("--update")) process.env["UPDATE"] = "1";
const claims = valueOf("--claims=");
const wanted = process.argv
  .slice(2)
  .filter(
    (argument) =>
      ![`--${only}`, "--ci", "--record", "--update", `--claims=${claims}`].includes(argument),
  );
const timesLog = wanted.length === 0 ? process.env["CPU_TIMES_LOG"] : undefined;
const names = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(SUFFIX))
  .map((file) => file.replaceAll(sep, "/").slice(0, -SUFFIX.length))
  // The compiler keeps the output of a deleted source.
  .filter((name) => existsSync(join(root, "../../test", `${name}.test.ts`)))
  .sort();
const logToRecord = valueOf("--record=");
if (logToRecord !== undefined) {
  writeCpuTimes(readCpuLog(logToRecord), names);
  process.exit(0);
}
const selected = names.filter(isSelected);

function valueOf(flag: string): string | undefined {
  return process.argv.find((argument) => argument.startsWith(flag))?.slice(flag.length);
}

function isSelected(name: string): boolean {
  if (isCi && isReleaseOnly(name)) return false;
  if (wanted.length === 0) return groupOf(name) === (only ?? "quick");
  const isInGroup = only === undefined || groupOf(name) === only;
  return isInGroup && wanted.some((text) => (name + SUFFIX).includes(text));
}

/** After the last file, for the cleanups and for whatever keeps the process running. */
const END_SECONDS = 300;

const timeoutOf = (name: string): number =>
  Number(process.env["TEST_TIMEOUT"]) || TIMEOUT_SECONDS[groupOf(name)];

/** Whether this is a shard that has run no file. The others may take them all. */
let isIdle = claims !== undefined;
let running = "the tests";

/** Measures each file. A shard runs those that no other has taken. */
async function runInTurn(): Promise<void> {
  // The parent of a shard shows the progress.
  const setTimeoutOf = await startTimeouts(claims === undefined);
  // A shard's warnings belong to the output of their file, which is printed only if it fails.
  if (claims !== undefined) process.stderr.write = process.stdout.write.bind(process.stdout);
  for (const name of claims === undefined ? selected : longestFirst(selected, times)) {
    if (claims !== undefined && !claim(claims, name)) continue;
    [isIdle, running] = [false, name];
    // uvu would run the suites of the earlier files again.
    Object.assign(globalThis, { UVU_QUEUE: [] });
    const [before, failedBefore] = [cpuSeconds(), counts.failed];
    setTimeoutOf(name, timeoutOf(name));
    await run([{ name: name + SUFFIX, file: join(root, name + SUFFIX) }]);
    // Idle servers would use the processor while the later files run.
    if (only === "cluster") await cleanUp();
    const seconds = Number((cpuSeconds() - before).toFixed(1));
    if (records) writeCpuTimes({ [name]: seconds }, names);
    if (timesLog) logCpuTime(timesLog, name, seconds);
    if (claims !== undefined)
      console.log(`\n${counts.failed > failedBefore ? FILE_FAILED : FILE_PASSED}`);
  }
  Reflect.deleteProperty(process.stderr, "write");
  setTimeoutOf("the process, after its last test,", END_SECONDS);
  await cleanUp();
}

const unmatched = wanted.filter((text) => !selected.some((name) => (name + SUFFIX).includes(text)));
if (unmatched.length > 0 || selected.length === 0) {
  console.error(
    `no test file matches ${unmatched.join(", ") || (only === undefined ? root : `--${only}`)}`,
  );
  console.log("0 passed, 1 failed, 0 skipped");
  process.exit(1);
}

let done = false;
process.on("exit", () => {
  // Whoever ends the process in the middle of a test has broken it.
  const lacksSuites = counts.suites === 0 && !isIdle;
  const broken = forgottenSuites() + (lacksSuites || !done ? 1 : 0);
  if (forgottenSuites() > 0) console.error(`${forgottenSuites()} suite(s) never called run()`);
  if (lacksSuites) console.error("the selected files contain no suite");
  if (!done) console.log(`\nFAIL: the process ended during ${running}`);
  if (claims === undefined) console.log(`property tests ran with FC_SEED=${SEED}`);
  if (counts.failed + broken > 0) process.exitCode = 1;
  console.log(
    `${counts.passed} passed, ${counts.failed + broken} failed, ${counts.skipped} skipped`,
  );
});

const jobs = Number(process.env["TEST_JOBS"] ?? Math.min(4, availableParallelism()));
// The TiDB tests share one cluster, and TiKV's clients share their builds.
const isSerial = only === "tidb" || only === "tikv-clients" || records;
if (jobs >= 1 && claims === undefined && wanted.length === 0 && !isSerial) {
  process.on("SIGTERM", () => process.exit(1));
  const totals = await runShards(
    process.argv.slice(1),
    Math.min(selected.length, jobs),
    showProgress(selected.length),
  );
  Object.assign(counts, totals, { suites: selected.length });
} else await runInTurn();
done = true;
