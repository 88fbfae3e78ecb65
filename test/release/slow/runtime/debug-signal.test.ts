/** SIGUSR1 opens no debugger in a node's processes. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { freePort } from "../../../../bench/cluster/ports.ts";
import { CURRENT_CLI } from "../../../../bench/released.ts";
import { suite } from "../../../harness.ts";
import { needsUnix } from "../../../rig/systems/needs.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";

const test = suite("runtime/debug signal");

test("a node ignores SIGUSR1", async () => {
  needsUnix("signals");
  const directory = mkdtempSync(join(tmpdir(), "rutile-signal-"));
  const args = ["pd-server", `--data-dir=${directory}`];
  for (const kind of ["client", "peer"])
    args.push(`--${kind}-urls=http://127.0.0.1:${await freePort()}`);
  const node = fork(CURRENT_CLI, args, { execArgv: ["--inspect-port=0"], silent: true });
  const closed = once(node, "close");
  let log = "";
  node.stderr!.on("data", (text: Buffer) => void (log += String(text)));
  try {
    await Promise.race([once(node, "message"), closed]);
    node.kill("SIGUSR1");
    node.kill("SIGHUP");
    await eventually("the later signal is logged", async () => log.includes("received SIGHUP"));
  } finally {
    node.kill();
    await closed;
    rmSync(directory, { recursive: true });
  }
  assert.is(node.exitCode, 0);
  assert.not.match(log, /debugger|inspector/i);
});

test.run();
