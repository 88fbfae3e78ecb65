/** A database that is opened once an hour, and is gone before any timer of its store is due. */
import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { get, scratch, using } from "./databases.ts";

const test = suite("embedded: short runs");

const MIB = 1 << 20;
/** A run does the less, the busier the machine is. */
const MAX_RUNS = 30;
const VALUES = 80;
/** It does not compress. */
const VALUE = randomBytes(MIB);

const sizeOf = (directory: string): number =>
  readdirSync(directory)
    .filter((file) => /^(table|log)-/.test(file))
    .reduce((sum, file) => sum + statSync(join(directory, file)).size, 0);

test("runs that only open and close free expired and overwritten values behind live keys", async () => {
  const directory = scratch();
  const bytes = (): number => sizeOf(join(directory, "store"));
  await using(directory, async ({ client }) => {
    await client.transaction(async (t) => {
      for (let i = 0; i < 5000; i++) await t.put(`account/${i}`, "x");
    });
    for (let i = 0; i < VALUES; i++) {
      await client.put(`cache/${i}`, VALUE, { expireInMs: 1_800_000 });
      await client.put("latest", VALUE);
    }
  });
  assert.ok(bytes() > 2 * VALUES * MIB);
  const realNow = Date.now;
  try {
    for (let run = 1; bytes() > 128 * MIB; run++) {
      assert.ok(run <= MAX_RUNS, `${bytes() / MIB} MiB are left`);
      Date.now = () => realNow() + run * 3_600_000;
      await using(directory, () => Promise.resolve());
    }
    await using(directory, async (database) => {
      assert.is(await get(database, "account/4999"), "x");
      assert.is(await get(database, "cache/0"), undefined);
      assert.is((await database.client.get("latest"))?.length, MIB);
    });
  } finally {
    Date.now = realNow;
  }
});

test.run();
