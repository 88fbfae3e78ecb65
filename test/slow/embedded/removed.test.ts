/** The files of an open database are removed or replaced. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type Database, open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { needsLinux } from "../../rig/systems/needs.ts";
import { failureOf, get, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded, removed files");

const TREE = { recursive: true, filter: (path: string) => !path.includes("lock.") };
const newest = (directory: string, kind: string): string =>
  join(
    directory,
    fs
      .readdirSync(directory)
      .sort()
      .findLast((file) => file.startsWith(kind))!,
  );

let template: Promise<string> | undefined;
/** A copy of a closed database that has a table and a manifest. */
async function filled(): Promise<string> {
  const fill = async (path: string): Promise<string> => {
    await using(path, async (database) => {
      for (let i = 0; i < 6; i++)
        await put(database, `padding ${i}`, crypto.getRandomValues(new Uint8Array(65_536)));
    });
    return path;
  };
  const path = scratch();
  fs.cpSync(await (template ??= fill(scratch())), path, TREE);
  return path;
}

function replaceFile(path: string): void {
  fs.renameSync(path, `${path}_old`);
  fs.copyFileSync(`${path}_old`, path);
}

/** `copy` was made while the database was open, before its last commit. */
const HARMS: Record<string, (path: string, copy: string) => void> = {
  "store was removed|pd was removed": (path) => fs.rmSync(path, TREE),
  "pd was removed": (path) => fs.rmSync(join(path, "pd"), TREE),
  "store.log-\\d+ was removed": (path) => fs.rmSync(newest(join(path, "store"), "log")),
  "pd.log-\\d+ was removed": (path) => fs.rmSync(newest(join(path, "pd"), "log")),
  "manifest-\\d+ was removed": (path) => fs.rmSync(newest(join(path, "store"), "manifest")),
  "table-\\d+ was removed": (path) => fs.rmSync(newest(join(path, "store"), "table")),
  "manifest-\\d+ was replaced": (path) => replaceFile(newest(join(path, "store"), "manifest")),
  "store was moved": (path) => fs.renameSync(join(path, "store"), join(path, "old")),
  "(store|pd) was removed": (path, copy) => {
    fs.rmSync(path, TREE);
    fs.cpSync(copy, path, TREE);
  },
  "store.log-\\d+ was replaced": (path, copy) => {
    const log = newest(join(path, "store"), "log");
    fs.writeFileSync(log, fs.readFileSync(log.replace(path, copy)));
  },
};

async function harmed(harm: (typeof HARMS)[string]): Promise<Database> {
  const [path, copy] = [await filled(), scratch()];
  const database = await open(path);
  fs.cpSync(path, copy, TREE);
  await put(database, "key", "value");
  // Opens the tables. Otherwise a background read could find one missing before the check does.
  await get(database, "padding 0");
  harm(path, copy);
  return database;
}

const stops = ({ client }: Database): Promise<void> =>
  eventually(
    "the database stops",
    () =>
      client.timestamp().then(
        () => false,
        () => true,
      ),
    10_000,
  );

test("an idle database stops, and says why", async () => {
  needsLinux("/proc");
  const tries = Object.entries(HARMS).map(async ([cause, harm]) => {
    const database = await harmed(harm);
    await stops(database);
    const stopped = new RegExp(`^refused: the database in .* has stopped: .*(${cause})`);
    assert.match(await failureOf(put(database, "key", "later")), stopped);
    await database.close();
  });
  await Promise.all(tries);
});

test("a read in a removed directory reports the removal, and no corruption", async () => {
  needsLinux("/proc");
  const path = await filled();
  const database = await open(path);
  fs.rmSync(path, TREE);
  // The read succeeds if background work has already opened the table.
  await Promise.allSettled([get(database, "padding 0")]);
  await stops(database);
  assert.match(await failureOf(get(database, "key")), /has stopped: .*(store|pd) was removed/);
  await database.close();
});

test("a close right after a removal warns of it", async () => {
  needsLinux("/proc");
  for (const [cause, harm] of Object.entries(HARMS)) {
    const database = await harmed(harm);
    const warnings: string[] = [];
    const note = ({ message }: Error): void => void warnings.push(message);
    process.on("warning", note);
    await database.close();
    await sleep(0);
    process.off("warning", note);
    assert.match(warnings.join("\n"), new RegExp(`has stopped: .*(${cause})`));
  }
});

test("a directory that is moved, or whose link is changed, only gets a warning", async () => {
  needsLinux("/proc");
  const [moved, target, link] = [scratch(), scratch(), join(scratch(), "link")];
  fs.symlinkSync(target, link);
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  const databases = [await open(moved), await open(link)];
  fs.renameSync(moved, `${moved}-moved`);
  fs.rmSync(link);
  fs.symlinkSync(scratch(), link);
  await eventually("both warn", () => warnings.length >= 2);
  for (let i = 0; i < 2; i++) await sleep(550);
  process.off("warning", note);
  for (const database of databases) await put(database, "key", "kept").finally(database.close);
  assert.equal(
    warnings.map((one) => one.split(": the directory was moved")[0]!).sort(),
    [moved, link].sort(),
  );
  for (const path of [`${moved}-moved`, target])
    assert.is(await using(path, (database) => get(database, "key")), "kept");
});

test("a shared database stops if another one is put at its path", async () => {
  needsLinux("/proc");
  const [path, other] = [await filled(), await filled()];
  const database = await open(path, { shared: true });
  fs.renameSync(path, `${path}-old`);
  fs.renameSync(other, path);
  await stops(database);
  assert.match(await failureOf(put(database, "key", "later")), /has stopped: .* or replaced/);
  await database.close();
});

test("unstable inode numbers, failing calls and another working directory stop nothing", async () => {
  const path = await filled();
  const cwd = process.cwd();
  process.chdir(path);
  const database = await open(".").finally(() => process.chdir(cwd));
  const { stat, statSync } = fs;
  let calls = 0;
  const unreliable = (file: string, options?: object): unknown => {
    const isLog = file.includes("log-");
    if (isLog && ++calls % 7 === 0)
      throw Object.assign(new Error("failed"), { code: calls % 2 ? "EIO" : "ENOENT" });
    const stats = statSync(file, options) as { ino: number | bigint } | undefined;
    if (typeof stats?.ino === "bigint" && isLog) stats.ino += BigInt(calls);
    return stats;
  };
  const pooled = (file: string, options: object, done: (...outcome: unknown[]) => void): void =>
    void new Promise((resolve) => resolve(unreliable(file, options))).then(
      (stats) => done(null, stats),
      done,
    );
  Object.assign(fs, { stat: pooled, statSync: unreliable });
  syncBuiltinESMExports();
  try {
    for (let i = 0; i < 40; i++) await put(database, "key", `${i}`).then(() => sleep(60));
    await eventually("a call has failed", () => calls >= 7);
    await database.close();
  } finally {
    Object.assign(fs, { stat, statSync });
    syncBuiltinESMExports();
  }
});

test.run();
