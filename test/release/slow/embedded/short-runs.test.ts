/** A database that is opened once an hour, and is gone before any timer of its store is due. */
import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { get, scratch, using } from "../../../rig/embedded/databases.ts";

const test = suite("embedded: short runs");

const MIB = 1 << 20;
const MAX_RUNS = 30;
/** `open` may stop freeing space after this time. */
const BUDGET_MS = 1000;
const VALUES = 80;
/** It does not compress. */
const VALUE = randomBytes(MIB);

const sizeOf = (directory: string): number =>
  readdirSync(directory)
    .filter((file) => /^(table|log)-/.test(file))
    .reduce((sum, file) => sum + statSync(join(directory, file)).size, 0);

/**
 * Opens and closes the database, and resolves to the part of a run that this counts as. If its time
 * may have run out, that is the share of a core that the machine gave it.
 */
async function runOnce(directory: string): Promise<number> {
  const [startMs, cpu] = [performance.now(), process.cpuUsage()];
  await using(directory, () => Promise.resolve());
  const [ms, { user, system }] = [performance.now() - startMs, process.cpuUsage(cpu)];
  return ms < BUDGET_MS ? 1 : Math.min(1, (user + system) / 1000 / ms);
}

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
    for (let hour = 1, runs = 0; bytes() > 128 * MIB; hour++) {
      assert.ok(runs < MAX_RUNS, `${bytes() / MIB} MiB are left`);
      Date.now = () => realNow() + hour * 3_600_000;
      runs += await runOnce(directory);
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
