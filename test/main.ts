/**
 * Runs every `*.test.js` below this folder, or those whose path contains one of the arguments, and
 * ends with the line `N passed, N failed, N skipped`. A group of slow tests runs only with its
 * flag, such as `--cluster`, or when an argument selects its files. An argument that selects
 * nothing is an error. Without arguments the files run in `TEST_JOBS` processes, by default one per
 * core and at most four.
 */
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { run } from "uvu/run";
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
  seeds: [
    "docs/sessions.",
    "sim/coverage.",
    "sim/determinism.",
    "sim/regressions.",
    "sim/released-level.",
    "sim/request-coverage.",
    "sim/schedule.",
    "simulation/guide.",
  ],
};
const groups = Object.keys(SLOW_GROUPS);
const only = groups.find((group) => process.argv.includes(`--${group}`));
const [shardFlag, shard = 0, shards = 1] =
  /^--shard=(\d+)\/(\d+)$/.exec(process.argv.at(-1)!) ?? [];
const wanted = process.argv
  .slice(2)
  .filter((argument) => argument !== `--${only}` && argument !== shardFlag);
const files = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(".test.js") && isSelected(file))
  .sort()
  .filter((_, index) => index % Number(shards) === Number(shard));

function isSelected(file: string): boolean {
  const path = file.replaceAll(sep, "/");
  const slow = groups.find((group) =>
    SLOW_GROUPS[group]!.some((prefix) => path.startsWith(prefix)),
  );
  if (wanted.length === 0) return slow === only;
  return (only === undefined || slow === only) && wanted.some((part) => file.includes(part));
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
if (jobs > 1 && shardFlag === undefined && wanted.length === 0 && only !== "tidb") {
  process.on("SIGTERM", () => process.exit(1));
  const totals = await runShards(process.argv.slice(1), files.length, jobs, console.log);
  Object.assign(counts, totals, { suites: files.length });
} else {
  await run(
    files.map((file) => ({ name: relative(root, join(root, file)), file: join(root, file) })),
  );
  await cleanUp();
}
done = true;
