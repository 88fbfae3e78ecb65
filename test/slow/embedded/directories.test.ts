/** What users and their tools do to the directory of a database, other than removing its data. */
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open, restore } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { needsLinux, needsUnix } from "../../rig/systems/needs.ts";
import { failureOf, get, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded/directories");

const namesBelow = (path: string): string[] =>
  fs.readdirSync(path, { recursive: true, encoding: "utf8" }).sort();
const locksBelow = (path: string): string[] =>
  namesBelow(path).filter((name) => name.includes("lock."));
const filesBelow = (path: string): string[] =>
  namesBelow(path).filter((name) => fs.statSync(join(path, name)).isFile());

test("an idle owner restores removed locks and its socket, so that others join it", async () => {
  needsUnix("Unix sockets");
  const path = scratch();
  const lines: string[] = [];
  const owner = await open(path, { shared: true, log: ({ message }) => lines.push(message) });
  const entries = locksBelow(path);
  for (const name of entries) fs.rmSync(join(path, name));
  await eventually("the entries are back", () => locksBelow(path).join() === entries.join());
  assert.match(lines.join(), "were created again");
  assert.match(await failureOf(open(path)), "is in use");
  await using(path, (guest) => put(guest, "key", "of the guest"), { shared: true });
  assert.is(await get(owner, "key"), "of the guest");
  await owner.close();
  assert.equal(locksBelow(path), []);
});

test("of two databases that lost locks have let in, one stops, and no commit is lost", async () => {
  needsUnix("Unix sockets");
  const path = scratch();
  const first = await open(path, { log: () => undefined });
  await put(first, "first", "kept");
  for (const name of locksBelow(path)) fs.renameSync(join(path, name), join(scratch(), "moved"));
  // The first database may restore its lock in time.
  const second = await open(path).catch(() => undefined);
  if (second !== undefined) {
    await put(second, "second", "kept");
    await failureOf(put(first, "second", "overwritten"));
    assert.match(await failureOf(get(first, "first")), /has stopped: the files lock\.\* in/);
  }
  await Promise.all([first.close(), second?.close()]);
  await using(path, async (database) => {
    assert.is(await get(database, "first"), "kept");
    assert.is(await get(database, "second"), second && "kept");
  });
});

test("writes to a copy of links, or to its original, leave the other as it was", async () => {
  needsUnix("symbolic links");
  const write = (path: string, value: string): Promise<void> =>
    using(path, async (database) => {
      for (let i = 0; i < 5; i++) await put(database, `padding ${i}`, randomBytes(65_536));
      await put(database, "key", value);
    });
  const digestOf = (path: string): string[] =>
    filesBelow(path).map(
      (name) =>
        name +
        createHash("sha1")
          .update(fs.readFileSync(join(path, name)))
          .digest("hex"),
    );
  const original = scratch();
  await write(original, "original");
  for (const [link, writesCopy] of [
    [fs.linkSync, true],
    [fs.symlinkSync, true],
    [fs.linkSync, false],
  ] as const) {
    const copy = scratch();
    for (const name of ["pd", "store"]) fs.mkdirSync(join(copy, name));
    for (const name of filesBelow(original)) link(join(original, name), join(copy, name));
    const [written, other] = writesCopy ? [copy, original] : [original, copy];
    const before = digestOf(other);
    await write(written, "later");
    assert.equal(digestOf(other), before);
    assert.is(await using(other, (database) => get(database, "key")), "original");
    const opened = digestOf(other);
    assert.is(await using(written, (database) => get(database, "key")), "later");
    assert.equal(digestOf(other), opened);
  }
});

test("git sees none of a new database's files, and all of the user's", async () => {
  needsUnix("Unix sockets");
  const project = scratch();
  const git = (...words: string[]): string =>
    execFileSync("git", ["-c", "core.excludesFile=", ...words], { cwd: project, encoding: "utf8" });
  git("init", "-q");
  const own = {
    "prepared/.gitignore": "mine\n",
    "settings/.env": "",
    "data/store/log-notes.txt": "",
    "data/seed.json": "",
  };
  const add = (name: keyof typeof own): void => {
    fs.mkdirSync(join(project, name, ".."), { recursive: true });
    fs.writeFileSync(join(project, name), own[name]);
  };
  await using(project, () => Promise.resolve());
  add("prepared/.gitignore");
  add("settings/.env");
  for (const name of ["prepared", "settings"])
    await using(join(project, name), () => Promise.resolve());
  await using(
    join(project, "data"),
    async (database) => {
      const backup = join(scratch(), "backup");
      await put(database, "key", randomBytes(300_000));
      await database.backup(backup);
      await restore(backup, join(project, "restored"));
      add("data/seed.json");
      add("data/store/log-notes.txt");
      assert.equal(
        git("ls-files", "--others", "--exclude-standard").trim().split("\n"),
        Object.keys(own).sort(),
      );
    },
    { shared: true },
  );
  assert.not.match(git("ls-files", "--others", "--exclude-standard"), /table-|manifest-/);
  assert.is(fs.readFileSync(join(project, "prepared/.gitignore"), "utf8"), "mine\n");
  for (const name of [".", "settings"])
    assert.not(fs.existsSync(join(project, name, ".gitignore")));
  const hiding = namesBelow(join(project, "data")).filter((name) => name.endsWith(".gitignore"));
  for (const name of hiding) fs.rmSync(join(project, "data", name));
  await using(join(project, "data"), () => Promise.resolve());
  assert.not.match(namesBelow(join(project, "data")).join(), ".gitignore");
});

test("a guest takes over after its link is gone, but not after it leads to other data", async () => {
  needsUnix("symbolic links");
  const [path, other] = [scratch(), scratch()];
  const [removed, changed] = [join(scratch(), "link"), join(scratch(), "link")];
  const owner = await open(path, { shared: true });
  for (const link of [removed, changed]) fs.symlinkSync(path, link);
  const options = { shared: true, log: () => undefined };
  const guests = [await open(removed, options), await open(changed, options)] as const;
  for (const link of [removed, changed]) fs.rmSync(link);
  fs.symlinkSync(other, changed);
  await owner.close();
  await put(guests[0], "key", "kept");
  assert.match(await failureOf(get(guests[1], "key")), "moved or replaced");
  await Promise.all(guests.map(({ close }) => close()));
  assert.is(await using(path, (database) => get(database, "key")), "kept");
  assert.equal(fs.readdirSync(other), []);
});

test("a shared database is where the system resolves its path, also after a link and `..`", async () => {
  needsUnix("symbolic links");
  const [disk, app] = [scratch(), scratch()];
  for (const name of ["release", "state"]) fs.mkdirSync(join(disk, name));
  fs.symlinkSync(join(disk, "release"), join(app, "current"));
  fs.symlinkSync("current/../state", join(app, "data"));
  const owner = await open(join(app, "data"), { shared: true });
  await using(join(app, "data"), (guest) => put(guest, "key", "kept"), { shared: true });
  await owner.close();
  assert.is(await using(join(disk, "state"), (database) => get(database, "key")), "kept");
});

test("an idle database makes at most 11 blocking calls a second", () => {
  needsLinux("/proc");
  // In this process, the calls of other tests' databases would count too.
  const program = join(import.meta.dirname, "../../rig/embedded/idle-process.js");
  const perSecond = Number(execFileSync(process.execPath, [program, scratch()]));
  assert.ok(perSecond > 0 && perSecond <= 11, `${perSecond} calls a second`);
});

test("a directory that looks like a URL is used as a path, with a warning", async () => {
  needsUnix("a Unix shell");
  const cwd = process.cwd();
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message.split(",")[0]!);
  process.on("warning", note).chdir(scratch());
  try {
    await using("file:./data", (database) =>
      put(database, "key", "value").then(() => database.backup("file:backup")),
    );
    await restore("./file:backup", "localhost:2379");
    assert.equal(fs.readdirSync(".").sort(), ["file:.", "file:backup", "localhost:2379"]);
  } finally {
    process.off("warning", note).chdir(cwd);
  }
  assert.equal(warnings, [
    "the directory of open looks like a URL (file:)",
    "the directory of a backup looks like a URL (file:)",
    "the directory looks like the address localhost:2379",
  ]);
});

test.run();
