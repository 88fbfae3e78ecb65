/** An embedded database of which an earlier copy is put back, in whole or in part. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { failureOf, get, put, scratch, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded/put back");

const { now } = Date;
const filter = (file: string): boolean => !file.endsWith("space_placeholder_file");

/** Returns the function that puts the copy back. */
function copy(directory: string): () => void {
  const kept = scratch();
  cpSync(directory, kept, { recursive: true, filter });
  return () => {
    rmSync(directory, { recursive: true });
    cpSync(kept, directory, { recursive: true });
  };
}

const setClock = (byMs: number): void => void (Date.now = (): number => now() + byMs);

/** Gives the test a directory, and resets the clock after it. */
const withDirectory = (title: string, body: (directory: string) => Promise<void>): void =>
  test(title, () => body(scratch()).finally(() => (Date.now = now)));

for (const jumpMs of [0, 48 * 3_600_000]) {
  withDirectory(
    `the first read has the last commit after "pd" alone was replaced (jump: ${jumpMs} ms)`,
    async (directory) => {
      await using(directory, (database) => put(database, "k", "copied"));
      const putBack = copy(join(directory, "pd"));
      await using(directory, (database) => put(database, "k", "later"));
      await using(directory, (database) => (setClock(jumpMs), put(database, "k", "last")));
      setClock(0);
      putBack();
      const lines: unknown[] = [];
      const log = (...line: unknown[]): void => void lines.push(line);
      for (const readOnly of [true, false, true]) {
        const read = await using(directory, ({ client }) => client.get("k"), { readOnly, log });
        assert.is(text(read), "last");
      }
      assert.match(JSON.stringify(lines), "is an earlier copy");
      const ts = await using(directory, ({ client }) => client.timestamp());
      const aheadMs = Number(ts >> 18n) - Date.now() - jumpMs;
      assert.ok(aheadMs < 5000, `values expire ${aheadMs} ms early`);
    },
  );
}

withDirectory('an earlier "store" is refused in the terms of the database', async (directory) => {
  await using(directory, (database) => put(database, "k", "copied"));
  const putBack = copy(join(directory, "store"));
  const putBackAll = copy(directory);
  for (let i = 1; i <= 3; i++) {
    setClock(i * 10_000);
    await using(directory, (database) => put(database, "k", "later"));
  }
  putBack();
  const lines: unknown[] = [];
  const log = (...line: unknown[]): void => void lines.push(line);
  for (const readOnly of [true, false]) {
    const failure = await failureOf(using(directory, () => Promise.resolve(), { readOnly, log }));
    assert.match(failure, /^refused: .*"store" is an earlier copy than "pd".*the whole directory/);
    assert.not.match(failure + JSON.stringify(lines), /keeps all commits|placement driver|ctl /);
  }
  putBackAll();
  assert.is(await using(directory, (database) => get(database, "k")), "copied");
});

withDirectory(
  "a copy of a new database opens at once with the clock set back by a minute",
  async (directory) => {
    await using(directory, (database) => put(database, "k", "copied"));
    const putBack = copy(directory);
    await using(directory, (database) => put(database, "k", "later"));
    putBack();
    setClock(-60_000);
    assert.is(await using(directory, (database) => get(database, "k")), "copied");
  },
);

withDirectory(
  "restarts keep old versions readable, and the timestamps near the clock",
  async (directory) => {
    const firstTs = await using(directory, async (database) => {
      await put(database, "k", "first");
      return database.client.timestamp();
    });
    for (let i = 0; i < 5; i++) await using(directory, (database) => put(database, "k", `${i}`));
    await using(directory, async ({ client }) => {
      assert.is(text(await (await client.snapshot(firstTs)).get("k")), "first");
      assert.ok(Number((await client.timestamp()) >> 18n) < Date.now() + 2000);
    });
  },
);

test.run();
