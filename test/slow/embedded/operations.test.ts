/** Databases in memory, fake timers and backups. */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { openChain } from "../../../backup/core/chain.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { readClusterFile } from "../../../backup/node/cluster-file.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { open } from "../../../embedded/index.ts";
import { runNode } from "../../rig/docs/examples.ts";
import { suite } from "../../harness.ts";
import { failureOf, get, put, scratch, text, using } from "../../rig/embedded/databases.ts";
import { readChain } from "../../../sim/workloads/backup/directory.ts";

const test = suite("embedded: operations");

test("each database in memory is new, and makes no file", async () => {
  await using(":memory:", async (one) => {
    await put(one, "key", "one");
    await using(":memory:", async (other) => assert.is(await get(other, "key"), undefined));
    assert.is(await get(one, "key"), "one");
  });
  assert.not.ok(existsSync(":memory:"));
});

test("a database in memory reads what it has flushed and compacted", () =>
  using(
    ":memory:",
    async (database) => {
      const value = new Uint8Array(randomBytes(1_100_000));
      for (let i = 0; i < 7; i++) await put(database, `key${i}`, value);
      for (const key of ["key0", "key6"])
        assert.is(Buffer.compare((await database.client.get(key))!, value), 0);
    },
    { memoryBytes: 16 << 20 },
  ));

test("a database runs while timers and clocks are fake", async () => {
  const program = fileURLToPath(new URL("../../rig/embedded/fake-timers.js", import.meta.url));
  assert.equal(await runNode(scratch(), [program]), {
    status: 0,
    output: "xxx x\nxxx x\nopen\nexpired",
  });
});

test("values live as long as was asked under frozen, suspended and wrong clocks", async () => {
  const program = fileURLToPath(new URL("../../rig/embedded/clocks.js", import.meta.url));
  const { status, output } = await runNode(scratch(), [program]);
  const [exact, warning] = ["frozen true false", "is N s ahead"];
  const reopened = ["0 minutes later: new", "6 minutes later: new", "8 minutes later: none"];
  const later = reopened.flatMap((line) => [warning, `set back, ${line}`]);
  assert.equal(output.split("\n"), [exact, exact, warning, exact, "suspended: new", ...later]);
  assert.is(status, 0);
});

test("a backup holds the commits up to its timestamp, while writes go on", () =>
  using(":memory:", async (database) => {
    const path = join(scratch(), "backup");
    await put(database, "a", "0");
    const running = database.backup(path);
    for (let i = 1; i < 20; i++) await put(database, "a", String(i % 10));
    const { timestamp, keys, bytes } = await running;
    assert.equal([keys, bytes], [1, statSync(join(path, "000001.data")).size]);
    const chain = await openChain(new BackupDirectory(path), [], sha256);
    const stored: (string | undefined)[] = [];
    for await (const [entry] of readChain(chain, EVERYWHERE, sha256))
      stored.push(text(entry?.value));
    assert.equal(stored, [text(await (await database.client.snapshot(timestamp)).get("a"))]);
    assert.equal((await readClusterFile(chain[0]))?.leftOut, []);
  }));

test("a backup refuses a directory with files, a URL, and a closed database", async () => {
  const database = await open(":memory:");
  const path = scratch();
  writeFileSync(join(path, "plan.json.tmp"), "");
  assert.match(await failureOf(database.backup(path)), /^refused: .* is not empty/);
  assert.equal(readdirSync(path), ["plan.json.tmp"]);
  assert.match(await failureOf(database.backup(join(path, "plan.json.tmp"))), /^refused: /);
  for (const wrong of ["", "s3://bucket/backup", ":memory:", undefined])
    assert.match(await failureOf(database.backup(wrong as string)), /^misuse: /);
  await database.close();
  assert.match(await failureOf(database.backup(join(path, "late"))), /^cancelled: /);
  assert.not.ok(existsSync(join(path, "late")));
});

test.run();
