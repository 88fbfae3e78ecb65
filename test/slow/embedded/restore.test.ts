/** Restores without servers, and `ctl` on a closed directory. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { open, restore } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { failureOf, get, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: restore");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const rutile = (...args: string[]) =>
  spawnSync(process.execPath, [CLI, ...args], { encoding: "utf8" });

const backedUp = () =>
  using(":memory:", async (database) => {
    const path = join(scratch(), "backup");
    await put(database, "a", "1");
    await database.client.put("b", "2", { expireInMs: 3_600_000 });
    const { expiresAtMs } = (await database.client.getWithCommitTs("b"))!;
    const { timestamp } = await database.backup(path);
    return { path, timestamp, expiresAtMs };
  });

test("a restore keeps values and their expiry, and refuses a directory with data", async () => {
  const { path, timestamp, expiresAtMs } = await backedUp();
  const target = join(scratch(), "new", "data");
  assert.equal(await restore(path, target), { timestamp, keys: 2 });
  assert.match(await failureOf(restore(path, target)), /^refused: .* is not empty/);
  await using(target, async (database) => {
    assert.is(await get(database, "a"), "1");
    const found = (await database.client.getWithCommitTs("b"))!;
    assert.is(found.expiresAtMs, expiresAtMs);
    assert.ok(found.commitTs > timestamp);
  });
});

test("a backup and a restore work without SharedArrayBuffer", () => {
  backUpAfter("delete globalThis.SharedArrayBuffer");
  backUpAfter("globalThis.SharedArrayBuffer = undefined");
});

function backUpAfter(statement: string): void {
  const program = `
    ${statement};
    const [url, path] = process.argv.slice(1);
    const { open, restore } = await import(url);
    const database = await open(":memory:");
    await database.client.put("k", "v");
    await database.backup(path + "/backup").finally(() => database.close());
    console.log((await restore(path + "/backup", path + "/data")).keys);`;
  const url = new URL("../../../bundle/embedded.js", import.meta.url).href;
  const args = ["--input-type=module", "-e", program, url, scratch()];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  assert.is(stdout, "1\n", stderr);
}

test("an unfinished restore does not open, and can be repeated once it has ended", async () => {
  const { path } = await backedUp();
  const target = scratch();
  await using(join(target, "restoring"), async (database) => {
    await put(database, "left", "over");
    assert.match(await failureOf(restore(path, target)), /^refused: .* in use/);
  });
  assert.match(await failureOf(open(target)), /^refused: .*has not finished/);
  await restore(path, target);
  await using(target, async (database) =>
    assert.equal([await get(database, "a"), await get(database, "left")], ["1", undefined]),
  );
});

test("a damaged or missing backup leaves no database", async () => {
  const { path } = await backedUp();
  const target = scratch();
  truncateSync(
    join(
      path,
      readdirSync(path).find((name) => name.endsWith(".data"))!,
    ),
    10,
  );
  assert.match(await failureOf(restore(path, target)), /^refused: .*\.data/);
  assert.match(await failureOf(restore(join(path, "none"), target)), /^refused: /);
  assert.match(await failureOf(restore(path, ":memory:")), /^misuse: /);
  assert.equal(readdirSync(target), []);
});

test("the command restores a directory, which get and scan read", async () => {
  const { path } = await backedUp();
  const target = join(scratch(), "data");
  mkdirSync(target);
  const empty = rutile("ctl", "get", "a", "--data-dir", target);
  assert.is(empty.status, 2);
  assert.match(empty.stderr, "holds no embedded database: it has no folder store/");
  assert.match(rutile("ctl", "scan", "--data-dir", path).stderr, "it is a backup, so first run");
  assert.match(
    rutile("restore", path, "--data-dir", target, "--verify").stdout,
    /^restored 2 keys/,
  );
  assert.is(rutile("ctl", "get", "a", "--data-dir", target).stdout, "1\n");
  assert.is(rutile("ctl", "scan", "--keys-only", "--data-dir", target).stdout, "a\nb\n");
  assert.is(rutile("restore", path, "--data-dir", target).status, 4);
});

test.run();
