/** The locks of an earlier process. `client/dead-locks` tries every mode and moment. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: dead locks");

/** More than a region keeps in memory, so the last locks are stored. */
const KEYS = Array.from({ length: 50 }, (_, i) => String(i).padEnd(7000, "-"));

test("a reopened database waits for no lock, however long it was to live", async () => {
  const directory = scratch();
  await using(directory, async ({ client }) => {
    const transaction = await client.begin({ pessimistic: true, lockTtlMs: 3_600_000 });
    await transaction.lockKeys(KEYS, { timeoutMs: 120_000 });
  });
  await using(directory, async ({ client }) => {
    await client.put(KEYS.at(-1)!, "v");
    await client.put(KEYS.at(-2)!, "v", { pessimistic: true });
    assert.is((await client.batchGet(KEYS)).length, 2);
  });
});

test.run();
