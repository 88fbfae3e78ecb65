import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { inRange, Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { checkFiles, MAX_CHAIN, openChain } from "../../../backup/core/chain.ts";
import { chainCursors } from "../../../backup/core/chain-files.ts";
import { asChange, joinFiles } from "../../../backup/core/comparison.ts";
import { DEFAULT_SIZES } from "../../../backup/core/ports.ts";
import type { Entries, Entry } from "../../../backup/core/entries.ts";
import { type Backup, MANIFEST, type Manifest } from "../../../backup/core/manifest.ts";
import { withRun } from "../../../cli/backup/host.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import { readChain, Volume } from "../../../sim/workloads/backup/directory.ts";
import { suite } from "../../harness.ts";
import { entry, GOLDEN, messageOf, writeBackup, writeGolden } from "../../rig/backup/fixtures.ts";

const test = suite("backup: format");

const OFFLINE = { endpoints: [], options: {}, timeoutMs: 1 };
const ENTRIES = [entry("a", "1"), entry("b", "2", 5), entry("c", "")];

const check = (volume: Volume, path: string, ...bases: string[]): Promise<string> =>
  messageOf(
    withRun(OFFLINE, { concurrency: 1, gcTtlSeconds: 1, quiet: true }, async (run) => {
      const candidates = bases.map((base) => volume.directory(base));
      await checkFiles(
        run,
        await openChain(volume.directory(path), candidates, sha256),
        EVERYWHERE,
      );
    }),
  );

const basedOn = (base: Backup): Pick<Backup, "base"> => ({
  base: { path: base.directory.path, sha256: base.sha256 },
});

async function listOf(entries: Entries): Promise<Entry[]> {
  const all: Entry[] = [];
  for await (const chunk of entries) all.push(...chunk);
  return all;
}

test("the writer produces the golden files", async () => {
  const volume = new Volume();
  await writeGolden(volume.directory(""));
  for (const path of ["full", "incremental", "raw"]) {
    assert.ok(volume.files(path).size >= 3);
    for (const [name, bytes] of volume.files(path)) {
      assert.ok(readFileSync(join(GOLDEN, path, name)).equals(bytes), `${path}/${name}`);
    }
  }
});

test("a chain of differences reads as its last state, in any range", async () => {
  const key = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 2 });
  const one = fc.tuple(key, fc.constantFrom("", "x", "y"), fc.constantFrom(0, 2 ** 40));
  const state = fc
    .uniqueArray(one, { selector: ([name]) => name })
    .map((all) => all.map((fields) => entry(...fields)).sort((a, b) => (a.key < b.key ? -1 : 1)));
  const states = fc.array(state, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(states, key.map(Key), key.map(Key), async (all, start, end) => {
      const volume = new Volume();
      const chain = [await writeBackup(volume.directory("full"), [])];
      const read = (backups: Backup[]) =>
        chainCursors({ digest: sha256, sizes: DEFAULT_SIZES }, backups, EVERYWHERE);
      for (const [i, entries] of all.entries()) {
        const current = await writeBackup(volume.directory(`state${i}`), entries);
        const changes = await listOf(joinFiles(read(chain), read([current]), Key(""), asChange));
        chain.unshift(await writeBackup(volume.directory(`${i}`), changes, basedOn(chain[0]!)));
        assert.equal(await listOf(joinFiles(read(chain), read([current]), Key(""), asChange)), []);
      }
      const expected = all.at(-1)!.filter((found) => inRange(found.key, start, end));
      assert.equal(await listOf(readChain(chain, { start, end }, sha256)), expected);
    }),
  );
});

test("every altered byte, truncation and missing file is found", async () => {
  const volume = new Volume();
  await writeBackup(volume.directory("b"), ENTRIES);
  const files = volume.files("b");
  for (const [name, bytes] of new Map(files)) {
    const variants: Uint8Array[] = [Uint8Array.from([...bytes, 0])];
    for (const [i, byte] of bytes.entries()) {
      variants.push(bytes.with(i, byte ^ 1));
      // The manifest's last byte is a newline.
      if (name !== MANIFEST || i < bytes.length - 1) variants.push(bytes.subarray(0, i));
    }
    for (const variant of variants) {
      files.set(name, variant);
      assert.match(await check(volume, "b"), new RegExp(`damaged: b/${name}`));
    }
    files.delete(name);
    assert.match(await check(volume, "b"), `${name} is missing`);
    files.set(name, bytes);
  }
  assert.is(await check(volume, "b"), "succeeded");
});

test("valid checksums do not excuse wrong contents", async () => {
  const volume = new Volume();
  const directory = volume.directory("b");
  const { files } = await writeBackup(directory, ENTRIES);
  const cases: [readonly Entry[], Partial<Backup>, string][] = [
    [ENTRIES, { files: files.slice(1) }, "do not cover its key range"],
    [ENTRIES, { files: files.toReversed() }, "do not cover its key range"],
    [ENTRIES, { files: files.map((file) => ({ ...file, name: "../x" })) }, 'invalid field "name"'],
    [ENTRIES, { files, id: "else" }, "does not match the manifest"],
    [[entry("b", ""), entry("a", "")], {}, "is malformed"],
    [[entry("deleted")], {}, "does not match the manifest"],
  ];
  for (const [entries, fields, message] of cases) {
    await messageOf(writeBackup(directory, entries, fields));
    assert.match(await check(volume, "b"), message);
  }
  await directory.write(MANIFEST, Buffer.from('{"format": "rutile-backup", "version": 5}'));
  assert.is(await check(volume, "b"), "b has backup format 5; this release reads formats 1 to 4");
});

test("only a backup of transactional values that expire has a version that 0.3.0 refuses", async () => {
  const versionOf = async (mode: Manifest["mode"], expiresAt: number): Promise<unknown> => {
    const directory = new Volume().directory("b");
    await writeBackup(directory, [entry("a", "1"), entry("b", "2"), entry("c", "3", expiresAt)], {
      mode,
    });
    const bytes = (await directory.read(MANIFEST, Infinity))!;
    return (JSON.parse(keyFromBytes(bytes)) as { version: unknown }).version;
  };
  assert.is(await versionOf("transactional", 0), 1);
  assert.is(await versionOf("raw", 5), 1);
  assert.is(await versionOf("transactional", 5), 2);
});

test("a missing, replaced or foreign base is refused, and a moved one can be named", async () => {
  const volume = new Volume();
  const full = await writeBackup(volume.directory("full"), ENTRIES);
  await writeBackup(volume.directory("moved"), ENTRIES);
  await writeBackup(volume.directory("next"), [], basedOn(full));
  volume.files("full").clear();
  assert.match(await check(volume, "next"), "was full, which holds no complete backup");
  await writeBackup(volume.directory("full"), ENTRIES.slice(1));
  assert.match(await check(volume, "next"), "was full, which holds a different backup");
  assert.is(await check(volume, "next", "moved"), "succeeded");
  assert.is(await check(volume, "next", "moved", "full"), "full is not a base of next");
});

test("a chain has a bounded length", async () => {
  const volume = new Volume();
  let last = await writeBackup(volume.directory("1"), []);
  for (let i = 2; i <= MAX_CHAIN + 1; i++) {
    last = await writeBackup(volume.directory(`${i}`), [], basedOn(last));
  }
  assert.is(await check(volume, `${MAX_CHAIN}`), "succeeded");
  assert.match(await check(volume, `${MAX_CHAIN + 1}`), "take a full backup");
});

test.run();
