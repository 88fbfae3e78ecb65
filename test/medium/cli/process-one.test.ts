/** As process 1 of a container, a command loses no signal. */
import { spawnSync } from "node:child_process";
import * as assert from "uvu/assert";
import { skip, suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("cli: process 1");
const MODULE = new URL("../../../cli/common/command-line.js", import.meta.url).href;
const UNSHARE = ["--user", "--map-root-user", "--pid", "--fork", "--kill-child"];

/** Process 1 runs `setup` and sends itself SIGTERM. It ends with 0 if that has no effect. */
function statusAfterSignal(setup: string): number | null {
  needsLinux("PID namespaces");
  if (spawnSync("unshare", [...UNSHARE, "true"]).status !== 0) skip("needs a PID namespace");
  const program = `(await import(${JSON.stringify(MODULE)})).endOnSignalAsProcessOne();
    ${setup}
    process.kill(process.pid, "SIGTERM");
    setTimeout(() => undefined, 10_000);`;
  const node = [process.execPath, "--input-type=module", "-e", program];
  return spawnSync("unshare", [...UNSHARE, ...node]).status;
}

test("SIGTERM ends a command that has no handler yet", () => {
  assert.is(statusAfterSignal(""), 143);
});

test("a command's own handler decides", () => {
  assert.is(statusAfterSignal('process.once("SIGTERM", () => process.exit(7));'), 7);
});

test.run();
