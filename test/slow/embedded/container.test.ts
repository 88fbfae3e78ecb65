/** A database in memory stays within the memory limit of its container. */
import { execFileSync } from "node:child_process";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

const test = suite("embedded: container");

const LIMIT_MIB = 96;
const EMBEDDED = new URL("../../../embedded/index.js", import.meta.url);
const PROGRAM = `
const { default: fs } = await import("node:fs");
const files = {
  "/proc/self/cgroup": "0::/",
  "/proc/self/mountinfo": "1 0 0:1 / /group rw - cgroup2 cgroup2 rw",
  "/group/memory.max": "${LIMIT_MIB << 20}",
};
const { readFileSync } = fs;
fs.readFileSync = (path, options) => files[path] ?? readFileSync(path, options);
(await import("node:module")).syncBuiltinESMExports();
const { open } = await import("${EMBEDDED.href}");
const { randomBytes } = await import("node:crypto");
const database = await open(":memory:", { memoryBytes: 32 << 20 });
let stored = 0;
try {
  for (; stored < ${LIMIT_MIB}; stored++)
    await database.client.put("k" + stored, randomBytes(1 << 20), { timeoutMs: 5000 });
} catch (error) {
  console.log(JSON.stringify({ stored, message: error.message }));
}
process.exit(0);`;

test("a small container takes some data, and refuses more than half of its limit", () => {
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", PROGRAM]);
  const { stored, message } = JSON.parse(String(output)) as { stored: number; message: string };
  assert.ok(stored >= 4 && stored <= LIMIT_MIB / 2, `${stored} MiB`);
  assert.match(message, /full|space/);
});

test.run();
