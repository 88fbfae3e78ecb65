/** Run by `containers.test.ts`, with a small file system of its own as the argument. */
import { appendFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { startCluster } from "../../../bench/cluster/rutile.ts";
import { connectRaw } from "../../../client/index.ts";
import { PLACEHOLDER_FILE, RESTART_BYTES } from "../../../runtime/files/placeholder.ts";

const [directory, logs] = process.argv.slice(2) as [string, string];
for (const log of ["pd1.log", "store1.log"]) symlinkSync(join(logs, log), join(directory, log));
const keyFile = join(logs, "master.key");
writeFileSync(keyFile, "ab".repeat(32));
const storeConfig = `memory-usage-limit = "64MiB"
storage.reserve-space = "40MiB"
security.encryption.data-encryption-method = "aes256-ctr"
security.encryption.master-key = { type = "file", path = "${keyFile}" }
`;
const cluster = await startCluster({ directory, pds: 1, stores: 1, storeConfig });
const store = cluster.stores[0]!;
const { client, close } = connectRaw([cluster.endpoints]);
const patient = { timeoutMs: 60_000 };
// The log preallocates no zeros after batches of this size, so a restart can free none.
const value = new Uint8Array(1 << 18).fill(7);
for (let i = 0; i < 4; i++) await client.put(`k${i}`, value, patient);
const placeholderBytes = (): number => statSync(join(directory, "store1", PLACEHOLDER_FILE)).size;
await waitFor("space is reserved", 60_000, async () => placeholderBytes() > RESTART_BYTES);

function fill(): void {
  for (const bytes of [value, value.subarray(0, 4096)]) {
    assert.throws(() => {
      for (;;) appendFileSync(join(directory, "another-program"), bytes);
    }, /ENOSPC/);
  }
}

const filling = setInterval(fill, 20);
await waitFor("the reserve is given up", 60_000, async () => placeholderBytes() === RESTART_BYTES);
for (let restart = 0; restart < 2; restart++) {
  await store.kill();
  fill();
  await store.start();
  assert.is((await client.get("k3", patient))?.length, value.length);
}
clearInterval(filling);
close();
await cluster.stop();
console.log("reads resumed");
