/** A store's port is closed while it recovers, so that its callers try another store. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { freePort } from "../../../bench/cluster/ports.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import { startTikvServer } from "../../../server/node/tikv-server.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime: a starting store");
const host = "127.0.0.1";

function isOpen(port: number): boolean {
  const program = `net.connect(${port}, "${host}", () => process.exit(0))`;
  return spawnSync(process.execPath, ["-e", program]).status === 0;
}

test("it accepts connections only after its recovery", async () => {
  const port = await freePort();
  const pdEndpoints = [`http://${host}:${await freePort()}`];
  const dataDir = mkdtempSync(join(tmpdir(), "rutile-start-"));
  const flags = { pdEndpoints, addr: { host, port }, statusAddr: { host, port: 0 }, dataDir };
  const parsed = tikvSettings(flags, {}, 1);
  assert.ok(parsed.ok);
  const logger = { log: () => undefined, close: () => undefined };
  let duringRecovery: boolean | undefined;
  const store: typeof parsed.settings.store = (...addresses) => {
    const config = parsed.settings.store(...addresses);
    return {
      ...config,
      // The recovery reads this, and blocks the thread.
      get cacheBytes() {
        duringRecovery ??= isOpen(port);
        return config.cacheBytes;
      },
    };
  };
  const started = await startTikvServer({ ...parsed.settings, store }, logger, assert.unreachable);
  assert.ok(started.ok);
  const seen = [duringRecovery, isOpen(port)];
  await started.node.stop();

  rmSync(dataDir, { recursive: true });
  assert.equal(seen, [false, true]);
});

test.run();
