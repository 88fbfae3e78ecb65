/** Run by `containers.test.ts`, with a small file system of its own as the argument. */
import { appendFileSync, existsSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { startCluster } from "../../../bench/cluster/rutile.ts";
import { connectRaw } from "../../../client/index.ts";
import { PLACEHOLDER_FILE } from "../../../runtime/files/placeholder.ts";

const MIB = 1 << 20;
const [directory, logs] = process.argv.slice(2) as [string, string];
for (const log of ["pd1.log", "store1.log"]) symlinkSync(join(logs, log), join(directory, log));
const storeConfig = 'memory-usage-limit = "64MiB"\n[storage]\nreserve-space = "40MiB"\n';
const cluster = await startCluster({ directory, pds: 1, stores: 1, storeConfig });
const { client, close } = connectRaw([cluster.endpoints]);
const patient = { timeoutMs: 60_000 };
const value = new Uint8Array(MIB / 4).fill(7);
const keys = Array.from({ length: 240 }, (_, i) => `k${i}`);
for (const key of keys) await client.put(key, value, patient);
const placeholder = join(directory, "store1", PLACEHOLDER_FILE);
await waitFor("space is reserved", 60_000, async () => statSync(placeholder).size >= 16 * MIB);

const nodes = [...cluster.pds, ...cluster.stores];
for (const node of nodes) await node.kill();
assert.throws(() => {
  for (;;) appendFileSync(join(directory, "another-program"), value);
}, /ENOSPC/);
for (const node of nodes) await node.start();
assert.is((await client.get("k0", patient))?.length, value.length);
assert.not(existsSync(placeholder));
const status = await (await fetch(cluster.stores[0]!.statusUrl)).text();
assert.match(status, /"full": ?true/);

await client.batchDelete(
  keys.filter((_, i) => i % 4 !== 0),
  patient,
);
await client.put("resumed", value, patient);
assert.is((await client.get("k4", patient))?.length, value.length);
close();
await cluster.stop();
console.log("writes resumed");
