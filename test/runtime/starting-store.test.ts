/** A store's port is closed while it recovers, so that its callers try another store. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { freePort } from "../../bench/cluster/ports.ts";
import { tikvSettings } from "../../runtime/config/tikv.ts";
import { startTikvServer } from "../../runtime/node/tikv-server.ts";
import { suite } from "../harness.ts";

const test = suite("runtime: a starting store");
const host = "127.0.0.1";

function isOpen(port: number): Promise<boolean> {
  const socket = connect(port, host);
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

test("it accepts connections only after its recovery", async () => {
  const port = await freePort();
  // At the end of its recovery, a new store asks PD for the timeouts of older stores.
  let duringRecovery: Promise<boolean> | undefined;
  const pd = createServer((socket) => {
    socket.on("error", () => undefined);
    void (duringRecovery ??= isOpen(port)).then(() => socket.destroy());
  });
  await once(pd.listen(0, host), "listening");
  const pdEndpoints = [`http://${host}:${(pd.address() as AddressInfo).port}`];
  const dataDir = mkdtempSync(join(tmpdir(), "rutile-start-"));
  const flags = { pdEndpoints, addr: { host, port }, statusAddr: { host, port: 0 }, dataDir };
  const parsed = tikvSettings(flags, {}, 1);
  assert.ok(parsed.ok);
  const logger = { log: () => undefined, close: () => undefined };
  const started = await startTikvServer(parsed.settings, logger, assert.unreachable);
  assert.ok(started.ok);
  const seen = [await duringRecovery, await isOpen(port)];
  await started.node.stop();
  pd.close();
  rmSync(dataDir, { recursive: true });
  assert.equal(seen, [false, true]);
});

test.run();
