import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

interface Manifest {
  readonly engines: { readonly node: string };
  readonly bin: { readonly rutile: string };
  readonly exports: Readonly<Record<string, { readonly default?: string }>>;
}

const test = suite("an older Node");

const ROOT = new URL("../../../../", import.meta.url);
const manifest = JSON.parse(readFileSync(new URL("package.json", ROOT), "utf8")) as Manifest;
const NEEDED = manifest.engines.node.replace(">=", "");
const COMMAND = [fileURLToPath(new URL(manifest.bin.rutile, ROOT)), "--version"];

const refusalOf = (version: string): string =>
  `Rutile needs Node.js ${NEEDED} or later, but this is ${version}\n`;

/** Runs a process that reports these versions. */
function runAs(versions: Readonly<Record<string, string>>, args: readonly string[]) {
  const code = `Object.defineProperty(process, "versions", {
    value: { ...process.versions, ...${JSON.stringify(versions)} } })`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(code)}`;
  const { status, stdout, stderr } = spawnSync(process.execPath, [preload, ...args], {
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

test("the command refuses it with one line that names the needed version", () => {
  for (const node of ["8.17.0", "24.24.1", "26.0.0"]) {
    const refused = { status: 1, stdout: "", stderr: `error: ${refusalOf(node)}` };
    assert.equal(runAs({ node }, COMMAND), refused);
  }
});

test("each entry point of the library refuses it", () => {
  const files = Object.values(manifest.exports).flatMap((target) => target.default ?? []);
  assert.ok(files.length > 0);
  for (const file of files) {
    const program = `import("${new URL(file, ROOT).href}").catch((e) => console.log(e.message))`;
    assert.is(runAs({ node: "24.24.1" }, ["-e", program]).stdout, refusalOf("24.24.1"), file);
  }
});

test("the needed version, later ones, Bun and Deno are accepted", () => {
  const accepted: readonly Record<string, string>[] = [
    { node: `${NEEDED}.0` },
    { node: "100.0.0" },
    { node: "24.3.0", bun: "1.3.0" },
    { node: "24.2.0", deno: "2.5.0" },
  ];
  for (const versions of accepted) assert.match(runAs(versions, COMMAND).stdout, /^rutile \d/);
});

test("a build without Temporal simulates, and reads times and zones", () => {
  const from = (file: string): string => JSON.stringify(new URL(`dist/${file}`, ROOT).href);
  const program = `
    import { simulate } from ${from("bundle/simulation.js")};
    import { timeOf, timestampOf } from ${from("backup/node/times.js")};
    import { exactTime } from ${from("cli/collections/exact-values.js")};
    import { platformZones } from ${from("server/coprocessor/zones.js")};
    console.log(typeof Temporal);
    await simulate(async () => {}, { stores: 1, members: 1, faults: [] });
    console.log(timeOf(timestampOf("2026-03-01T12:29:59+02:00")));
    console.log(exactTime("2026-03-01 12:00:00-03:30", {}));
    console.log(exactTime("2026-03-29 03:00:00", { timeZone: "Europe/Berlin" }));
    console.log(platformZones("Asia/Kolkata").offsetAt(0), platformZones("BST"));`;
  const args = ["--no-harmony-temporal", "--input-type=module", "-e", program];
  const { stdout, stderr } = runAs({}, args);
  const times = ["2026-03-01T10:29:59", "2026-03-01T15:30:00", "2026-03-29T01:00:00"];
  const lines = ["undefined", ...times.map((time) => `${time}.000Z`), "19800 undefined"];
  assert.equal(stdout.trimEnd().split("\n"), lines, stderr);
});

test.run();
