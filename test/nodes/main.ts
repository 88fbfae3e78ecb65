/**
 * `npm run test:nodes`: the smoke seeds of every scenario must pass in this process, and leave the
 * same traces in Chromium and under other versions of Node, where they run in reverse order. The
 * versions are installed from npm (package `node`) into `NODE_VERSIONS_DIR`, or a temporary
 * folder. A machine without Chromium says so.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileQuickly } from "../../simhost/cli/compiler-flags.ts";
import { SMOKES } from "../sim/smoke.ts";
import { inChromium } from "./chromium.ts";
import { underNode } from "./node.ts";
import { differenceOf, type Place } from "./place.ts";
import { inThisProcess } from "./this-process.ts";

/** Pinned: what is compared must not change by itself. */
const VERSIONS: readonly string[] = ["20.20.2", "22.23.3", "24.9.0"];

let passed = 0;
let failed = 0;
let skipped = 0;
compileQuickly();
const here = await inThisProcess(SMOKES);
const folder = mkdtempSync(join(tmpdir(), "rutile-nodes-"));
try {
  console.log(`${(await here.traces()).size} seeds ${here.name}`);
  for (const version of VERSIONS) {
    if (`v${version}` !== process.version) await compare(installed(version));
  }
  const browser = await inChromium();
  if (browser === undefined) {
    skipped += 1;
    console.log("skipped the comparison in a browser: Chromium is not installed");
  } else await compare(browser);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
console.log(`\n${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed === 0 ? 0 : 1;

async function compare(there: Place): Promise<void> {
  const begun = performance.now();
  try {
    const difference = await differenceOf(SMOKES, here, there);
    if (difference === undefined) passed += 1;
    else failed += 1;
    const seconds = ((performance.now() - begun) / 1000).toFixed(1);
    console.log(`  the same ${there.name}: ${difference ?? "yes"} (${seconds} s)`);
  } finally {
    await there.leave();
  }
}

function installed(version: string): Place {
  const prefix = join(process.env["NODE_VERSIONS_DIR"] ?? folder, version);
  const binary = join(prefix, "node_modules/node/bin/node");
  const install = ["install", "--prefix", prefix, "--no-save", "--no-audit", "--no-fund"];
  if (!existsSync(binary))
    execFileSync("npm", [...install, `node@${version}`], { stdio: "ignore" });
  return underNode(`v${version}`, binary);
}
