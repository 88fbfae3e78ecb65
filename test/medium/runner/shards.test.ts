import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { logCpuTime, longestFirst, readCpuLog } from "../../rig/runner/cpu-times.ts";
import { suite } from "../../harness.ts";
import { FILE_FAILED, FILE_PASSED, runShards } from "../../rig/runner/shards.ts";

const test = suite("test shards");

const totalsOf = (script: string) =>
  runShards(["-e", script, "--"], 2, { print() {}, fileEnded() {} });

test("each file is claimed once, and only the last line of a shard is counted", async () => {
  const shards = JSON.stringify(new URL("../../rig/runner/shards.js", import.meta.url));
  const script = `import(${shards}).then(({ claim }) => {
    const names = Array.from({ length: 200 }, (_, i) => "folder/" + i);
    const own = names.filter((name) => claim(process.argv[1].replace("--claims=", ""), name));
    console.log("9 passed, 9 failed, 9 skipped");
    console.log(own.length + " passed, 2 failed, 3 skipped");
  })`;
  assert.equal(await totalsOf(script), { passed: 200, failed: 4, skipped: 6 });
});

test("a shard fails if it prints no counts or ends with an error status", async () => {
  assert.is((await totalsOf("0")).failed, 2);
  const script = `console.log("1 passed, 0 failed, 0 skipped"); process.exitCode = 3`;
  assert.is((await totalsOf(script)).failed, 2);
});

test("only skips, failed files and a file that did not end are printed", async () => {
  const lines = ["a", "skipped b: c", FILE_PASSED, "d", "e", FILE_FAILED, "f", FILE_PASSED, "g"];
  const seen: string[] = [];
  await runShards(["-p", JSON.stringify(lines.join("\n")), "--"], 1, {
    print: (output) => seen.push(output),
    fileEnded: () => seen.push("."),
  });
  assert.equal(seen, ["skipped b: c", ".", "d\ne", ".", ".", "g", "a shard ended abnormally (0)"]);
});

test("the files without a figure come first, and then the longest", () => {
  const names = ["a", "b", "unrecorded", "c", "d"];
  assert.equal(longestFirst(names, { a: 9, b: 1, c: 5, d: 0 }), ["unrecorded", "a", "c", "b", "d"]);
});

test("a log of CPU times has the last figure of each file", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-times-"));
  const log = join(directory, "log");
  for (const [i, name] of ["a/b", "c", "a/b"].entries()) logCpuTime(log, name, i + 0.5);
  assert.equal(readCpuLog(log), { "a/b": 2.5, c: 1.5 });
  rmSync(directory, { recursive: true });
});

test.run();
