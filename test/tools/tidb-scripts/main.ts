/**
 * Runs TiDB's `tests/integrationtest` on one store; see test/rig/tidb/README.md.
 *
 * Usage: TIDB_SERVER=PATH TIDB_SCRIPTS=DIRECTORY node main.js [--unistore] [SCRIPT...]
 */
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startCluster } from "../../../bench/cluster/rutile.ts";
import { startTidb } from "../../../bench/cluster/tidb.ts";
import { runScript } from "../../rig/tidb/scripts/run.ts";

/** These name files or services outside the test. */
const LEFT_OUT = new Set([
  "executor/executor",
  "executor/explainfor",
  "executor/import_into",
  "executor/simple",
  "privilege/privileges",
]);
/** Dropped tables leave regions and old versions until GC, which slows later scripts. */
const SCRIPTS_PER_CLUSTER = 30;

const { values, positionals } = parseArgs({
  options: { unistore: { type: "boolean" } },
  allowPositionals: true,
});
const { TIDB_SERVER, TIDB_SCRIPTS } = process.env;
if (TIDB_SERVER && TIDB_SCRIPTS) await main(TIDB_SERVER, TIDB_SCRIPTS);
else console.log("skipped: TIDB_SERVER or TIDB_SCRIPTS is not set");

async function main(binary: string, scripts: string): Promise<void> {
  const all = readdirSync(join(scripts, "t"), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".test"))
    .map((file) => file.slice(0, -".test".length));
  const names = (positionals.length > 0 ? positionals : all.sort()).filter(
    (name) => !LEFT_OUT.has(name),
  );
  process.env["TZ"] = "Asia/Shanghai";
  let passed = 0;
  for (let start = 0; start < names.length; start += SCRIPTS_PER_CLUSTER) {
    passed += await runOnNewCluster(
      binary,
      scripts,
      names.slice(start, start + SCRIPTS_PER_CLUSTER),
    );
  }
  console.log(`${passed} of ${names.length} scripts pass`);
  if (passed < names.length) process.exitCode = 1;
}

/** Returns how many scripts pass. */
async function runOnNewCluster(
  binary: string,
  scripts: string,
  names: readonly string[],
): Promise<number> {
  const config = readFileSync(join(scripts, "config.toml"), "utf8");
  const directory = mkdtempSync(join(tmpdir(), "rutile-scripts-"));
  const cluster = values.unistore
    ? undefined
    : await startCluster({ directory, pds: 1, stores: 1 });
  let passed = 0;
  try {
    const tidb = await startTidb({
      binary,
      directory: join(directory, "tidb"),
      config,
      ...(cluster && { endpoints: cluster.endpoints }),
    });
    for (const name of names) if (await passes(scripts, name, tidb.port)) passed += 1;
    await tidb.stop();
  } finally {
    await cluster?.stop();
  }
  if (passed === names.length) rmSync(directory, { recursive: true, force: true });
  else console.log(`logs and data are kept in ${directory}`);
  return passed;
}

async function passes(scripts: string, name: string, port: number): Promise<boolean> {
  const start = Date.now();
  try {
    const { statements, differences } = await runScript(scripts, name, port);
    const verdict = differences.length === 0 ? "PASS" : "FAIL";
    console.log(
      `${verdict} ${name}: ${differences.length} of ${statements} differ, ${Date.now() - start} ms`,
    );
    for (const { step, expected, actual } of differences) {
      const text =
        marked(`${name}:${step.line}`, `${step.text.replaceAll("\n", " ")}\n`) +
        marked("-", expected) +
        marked("+", actual);
      process.stdout.write(text, "latin1");
    }
    return differences.length === 0;
  } catch (error) {
    console.log(`FAIL ${name}: ${String(error)}`);
    return false;
  }
}

function marked(mark: string, lines: string): string {
  return lines.replace(/[^\n]*\n/g, (line) => `  ${mark} ${line}`);
}
