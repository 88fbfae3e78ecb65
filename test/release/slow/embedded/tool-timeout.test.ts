/** `--timeout` of `ctl export` and `ctl import` on a database whose owner does not answer. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { withDataSet } from "../../../../cli/ctl/export/data-set.ts";
import { TIMEOUT_MS } from "../../../../client/core/calls/backoff.ts";
import { suite } from "../../../harness.ts";
import { needsUnix } from "../../../rig/systems/needs.ts";
import { scratch } from "../../../rig/embedded/databases.ts";

const test = suite("embedded: the timeout of tools");

const PROGRAM = fileURLToPath(
  new URL("../../../rig/embedded/starting-process.js", import.meta.url),
);

test("an export outlasts a pause of the owner that is longer than the default timeout", async () => {
  needsUnix("Unix sockets");
  const dataDir = scratch();
  const owner = spawn(process.execPath, [PROGRAM, dataDir, "key", "Infinity", "close"]);
  const ended = once(owner, "close");
  try {
    await once(owner.stdout, "data");
    // This is also more than one of Node's timers can wait.
    const flags = { dataDir, readOnly: true, timeout: 2 ** 32 };
    await withDataSet(flags as never, { start: "key/0", end: "key/1" } as never, async (data) => {
      const at = await data.now();
      const keys: unknown[] = [];
      const scan = async () => {
        for await (const page of data.scan(at)) keys.push(...page.map(({ key }) => key));
      };
      owner.kill("SIGSTOP");
      const resumed = sleep(TIMEOUT_MS + 1000).then(() => owner.kill("SIGCONT"));
      await Promise.all([data.now(), data.keep(at, scan), scan(), resumed]);
      assert.equal(keys, ["key/0", "key/0"]);
    });
  } finally {
    owner.kill("SIGKILL");
    await ended;
  }
});

test.run();
