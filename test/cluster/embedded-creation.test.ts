/** An embedded database opens after a kill at any moment of its first run. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import * as assert from "uvu/assert";
import { PLACEHOLDER_FILE } from "../../runtime/files/placeholder.ts";
import { suite } from "../harness.ts";
import type { Copy } from "../rig/embedded/copying-worker.ts";
import { get, scratch, using } from "../rig/embedded/databases.ts";

const test = suite("embedded creation");

test("the directory opens as it was before each file operation, with what was committed", async () => {
  const workerData = { directory: scratch(), target: scratch() };
  const worker = new Worker(new URL("../rig/embedded/copying-worker.js", import.meta.url), {
    workerData,
  });
  const [copies] = (await once(worker, "message")) as [Copy[]];
  assert.ok(copies.length > 10, `${copies.length} states`);
  assert.ok(copies.at(-1)!.hasCommitted);
  for (const { directory, hasCommitted } of copies) {
    await using(directory, async (database) => {
      if (hasCommitted) assert.is(await get(database, "key"), "value");
    });
  }
});

test("placeholder files that were made before the first log are not foreign", async () => {
  const directory = scratch();
  for (const half of ["pd", "store"]) {
    mkdirSync(join(directory, half));
    writeFileSync(join(directory, half, PLACEHOLDER_FILE), "bytes");
  }
  assert.is(await using(directory, (database) => get(database, "key")), undefined);
});

test.run();
