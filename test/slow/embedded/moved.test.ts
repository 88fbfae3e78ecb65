/** A directory that is moved aside while it is open, and replaced by another database. */
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type Database, open } from "../../../embedded/index.ts";
import { skip, suite } from "../../harness.ts";
import { get, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded, moved aside");

test("both databases keep their own commits, also those in new segments and tables", async () => {
  if (process.platform !== "linux") skip("a database stops here when it is moved");
  const path = scratch();
  const moved = `${path}-moved`;
  const first = await open(path, { memoryBytes: 16 << 20 });
  renameSync(path, moved);
  const second = await open(path);
  // Each database checks its files twice a second.
  for (let i = 0; i < 3; i++) await sleep(550);
  const padding = crypto.getRandomValues(new Uint8Array(65_536));
  for (let i = 0; i < 20; i++) await put(first, `padding ${i}`, padding);
  await Promise.all([put(first, "owner", moved), put(second, "owner", path)]);
  await Promise.all([first.close(), second.close()]);
  for (const directory of [moved, path]) {
    const hasTables = readdirSync(join(directory, "store")).some((f) => f.startsWith("table-"));
    assert.is(hasTables, directory === moved);
    assert.is(await using(directory, (database: Database) => get(database, "owner")), directory);
  }
});

test.run();
