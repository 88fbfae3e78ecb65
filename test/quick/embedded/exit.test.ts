/** A program that ends without `close`. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { needsUnix } from "../../rig/systems/needs.ts";

const test = suite("embedded: exit without close");

const EMBEDDED = new URL("../../../bundle/embedded.js", import.meta.url);
const PROGRAM = `
const { open } = await import("${EMBEDDED.href}");
await (await open(process.argv[1])).client.put("k", "v");
process.exit();`;

test("the directory can be copied, and both it and the copy open", async () => {
  const root = mkdtempSync(join(tmpdir(), "rutile-exit-"));
  const [data, copy] = [join(root, "data"), join(root, "copy")];
  try {
    execFileSync(process.execPath, ["--input-type=module", "-e", PROGRAM, data]);
    cpSync(data, copy, { recursive: true });
    for (const directory of [data, copy]) {
      const database = await open(directory);
      const value = await database.client.get("k").finally(() => database.close());
      assert.is(new TextDecoder().decode(value), "v");
    }
  } finally {
    rmSync(root, { recursive: true });
  }
});

const KILLED_OWNER = `
const { open } = await import("${EMBEDDED.href}");
await open(process.argv[1], { shared: true });
process.kill(process.pid, "SIGKILL");`;

test("an open without shared removes the locks of a killed owner", async () => {
  needsUnix("Unix sockets");
  const data = mkdtempSync(join(tmpdir(), "rutile-exit-"));
  try {
    spawnSync(process.execPath, ["--input-type=module", "-e", KILLED_OWNER, data]);
    assert.ok(readdirSync(data).some((name) => name.startsWith("lock.")));
    await (await open(data)).close();
    assert.equal(readdirSync(data).sort(), [".gitignore", "pd", "store"]);
  } finally {
    rmSync(data, { recursive: true });
  }
});

/** Every run has the same process id, and no start time to tell it from the others. */
const WITHOUT_PROC = `
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
const read = fs.readFileSync;
fs.readFileSync = (path, options) => read(String(path).startsWith("/proc/") ? "" : path, options);
syncBuiltinESMExports();
Object.defineProperty(process, "pid", { value: process.ppid });`;

test("without /proc, a reused process id does not keep the directory locked", () => {
  const data = mkdtempSync(join(tmpdir(), "rutile-exit-"));
  const run = (): unknown =>
    execFileSync(process.execPath, ["--input-type=module", "-e", WITHOUT_PROC + PROGRAM, data]);
  try {
    run();
    assert.not.throws(run);
  } finally {
    rmSync(data, { recursive: true });
  }
});

test.run();
