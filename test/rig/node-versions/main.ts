/**
 * `npm run test:nodes`: the smoke seeds of every scenario must pass in this process, and leave the
 * same traces in Chromium and under other versions of Node, where they run in reverse order. The
 * versions are installed from npm (package `node`) into `NODE_VERSIONS_DIR`, or a temporary
 * folder. A machine without Chromium says so. With `--divide`, each seed runs in this process
 * and in only one of the other places.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type Smoke, SMOKES } from "../sim/smoke.ts";
import { inChromium } from "./chromium.ts";
import { underNode } from "./node.ts";
import { differenceOf, type Place } from "./place.ts";
import { inThisProcess } from "./this-process.ts";

/** The newest release of each supported line, pinned so that a check can be repeated. */
const VERSIONS: readonly string[] = readFileSync(
  new URL("../../../../.ci/node-versions", import.meta.url),
  "utf8",
)
  .trim()
  .split("\n");

const { divide } = parseArgs({ options: { divide: { type: "boolean" } } }).values;
const others = VERSIONS.filter((version) => `v${version}` !== process.version);
/** The seeds of the other versions in turn, and then of Chromium. */
const shareOf = (place: number): readonly Smoke[] =>
  SMOKES.filter((_, i) => divide !== true || i % (others.length + 1) === place);
let passed = 0;
let failed = 0;
let skipped = 0;
const here = await inThisProcess(SMOKES);
const folder = mkdtempSync(join(tmpdir(), "rutile-nodes-"));
try {
  console.log(`${(await here.traces()).size} seeds ${here.name}`);
  for (const [place, version] of others.entries()) {
    const smokes = shareOf(place);
    await compare(smokes, underNode(`v${version}`, installed(version), smokes));
  }
  const smokes = shareOf(others.length);
  const browser = await inChromium(smokes);
  if (browser === undefined) {
    skipped += 1;
    console.log("skipped the comparison in a browser: Chromium is not installed");
  } else await compare(smokes, browser);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
console.log(`\n${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed === 0 ? 0 : 1;

async function compare(smokes: readonly Smoke[], there: Place): Promise<void> {
  const begun = performance.now();
  try {
    const difference = await differenceOf(smokes, here, there);
    if (difference === undefined) passed += 1;
    else failed += 1;
    const seconds = ((performance.now() - begun) / 1000).toFixed(1);
    console.log(`  ${smokes.length} the same ${there.name}: ${difference ?? "yes"} (${seconds} s)`);
  } finally {
    await there.leave();
  }
}

/** The path of that version's program. */
function installed(version: string): string {
  const prefix = join(process.env["NODE_VERSIONS_DIR"] ?? folder, version);
  const binary = join(prefix, "node_modules/node/bin/node");
  const install = ["install", "--prefix", prefix, "--no-save", "--no-audit", "--no-fund"];
  if (!existsSync(binary))
    execFileSync("npm", [...install, `node@${version}`], { stdio: "ignore" });
  return binary;
}
