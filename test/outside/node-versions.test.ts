/**
 * The smoke seeds of every scenario must pass in this process, and leave the
 * same traces in Chromium and under other versions of Node, where they run in reverse order. The
 * versions are installed from npm (package `node`) into `NODE_VERSIONS_DIR`, or a temporary
 * folder. A machine without Chromium says so. With `DIVIDE_SEEDS=1`, each seed runs in this process
 * and in only one of the other places.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { afterRun, skip, suite } from "../harness.ts";
import { type Smoke, SMOKES } from "../rig/sim/smoke.ts";
import { inChromium } from "../rig/node-versions/chromium.ts";
import { underNode } from "../rig/node-versions/node.ts";
import { differenceOf, type Place } from "../rig/node-versions/place.ts";
import { inThisProcess } from "../rig/node-versions/this-process.ts";

/** The newest release of each supported line, pinned so that a check can be repeated. */
const VERSIONS: readonly string[] = readFileSync(
  new URL("../../../.ci/node-versions", import.meta.url),
  "utf8",
)
  .trim()
  .split("\n");

const test = suite("versions of Node, and Chromium");

const divides = process.env["DIVIDE_SEEDS"] === "1";
const others = VERSIONS.filter((version) => `v${version}` !== process.version);
/** The seeds of the other versions in turn, and then of Chromium. */
const shareOf = (place: number): readonly Smoke[] =>
  SMOKES.filter((_, i) => !divides || i % (others.length + 1) === place);
const folder = mkdtempSync(join(tmpdir(), "rutile-nodes-"));
afterRun(() => rmSync(folder, { recursive: true, force: true }));
let here: Place | undefined;

for (const [place, version] of others.entries()) {
  test(`seeds leave the same traces under Node ${version}`, () => {
    const smokes = shareOf(place);
    return compare(smokes, underNode(`v${version}`, installed(version), smokes));
  });
}

test("seeds leave the same traces in Chromium", async () => {
  const smokes = shareOf(others.length);
  await compare(smokes, (await inChromium(smokes)) ?? skip("Chromium is not installed"));
});

async function compare(smokes: readonly Smoke[], there: Place): Promise<void> {
  try {
    here ??= await inThisProcess(SMOKES);
    assert.is(await differenceOf(smokes, here, there), undefined);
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

test.run();
