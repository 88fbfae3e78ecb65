/**
 * A log or an older chain that lacks data fails, and so does its restore, until a flag accepts
 * that.
 */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { withRun } from "../../../cli/backup/host.ts";
import { follow, type FollowFlags } from "../../../cli/backup/log.ts";
import { PdAccess } from "../../../cli/backup/pd-access.ts";
import { readOtherKeys } from "../../../cli/backup/placement.ts";
import {
  beginRestore,
  endRestore,
  lacksOfRestores,
  restoresIn,
} from "../../../cli/backup/restore-records.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { openBackup } from "../../../backup/core/chain.ts";
import { logExtent } from "../../../backup/core/point-in-time.ts";
import { backoffOf, type Run } from "../../../backup/core/ports.ts";
import { NO_PLACEMENT, writeClusterFile } from "../../../backup/node/cluster-file.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { newMark } from "../../../backup/node/save.ts";
import { restore } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { commandsInScratch, outputOf, start, write } from "../../rig/backup/commands.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";

const test = suite("backup: lacking data");

const { root, backUp, restoreInto } = commandsInScratch();

const directoryOf = (name: string): BackupDirectory => new BackupDirectory(join(root, name));

function withAccess<T>(pd: string, work: (run: Run, access: PdAccess) => Promise<T>): Promise<T> {
  const connection = { endpoints: [pd], options: {}, timeoutMs: 60_000 };
  const options = { concurrency: 1, gcTtlSeconds: 600, quiet: true };
  return withRun(connection, options, (run) => work(run, new PdAccess(run, connection)));
}

/**
 * Follows the backup until its log has passed `change`. Returns the error of the command, or "".
 */
async function followPast(
  pd: string,
  name: string,
  change: (access: PdAccess) => Promise<unknown>,
  flags: Partial<FollowFlags> = {},
): Promise<string> {
  const directory = directoryOf(name);
  const backup = await openBackup(directory, sha256);
  let message = "";
  const work = async (run: Run, access: PdAccess): Promise<void> => {
    const request = { directory, bases: [], resume: true, verify: false, mark: newMark() };
    const own = { flushInterval: 10, quiet: true, ...flags } as const;
    const following = follow(run, request, own, {
      etcdKeys: () => readOtherKeys(access),
      restores: async () => lacksOfRestores(await restoresIn(access), backup),
    });
    try {
      await change(access);
      const cluster = run.connect("transactional", undefined);
      const now = await cluster.placement.timestamp(backoffOf(run, cluster));
      await eventually("a later segment", async () => (await logExtent(run, backup)).to > now);
    } finally {
      run.stop.abort();
    }
    await following.catch((error: Error) => (message = error.message));
  };
  await outputOf(() => withAccess(pd, work));
  return message;
}

let [pd, target] = ["", ""];
let copies = 0;
/** Each restore has its own prefix in the target. */
const copy = (name: string, flags = {}): Promise<string> =>
  restoreInto(target, name, { prefix: "log/", addPrefix: `copy${++copies}/`, ...flags });

test("a log goes on when raw keys appear, and says so in its status", async () => {
  [pd, target] = await Promise.all([start(), start()]);
  await backUp(pd, "log");
  assert.is(await followPast(pd, "log", () => write(pd, "txn", "log/row")), "");
  assert.match(await copy("log"), "restored 1 key");
  const both = async (): Promise<void> => {
    await write(pd, "raw", "log/raw");
    await write(pd, "txn", "log/later");
  };
  const lack = /is incomplete, because it lacks raw keys, such as "log\/raw"/;
  assert.match(await followPast(pd, "log", both), "because it lacks raw keys. The rest");
  assert.match(await messageOf(backUp(pd, "log", { verifyOnly: true })), lack);
  assert.match(await backUp(pd, "log", { verifyOnly: true, allowIncomplete: true }), "log up to");
  assert.is(await followPast(pd, "log", () => Promise.resolve(), { transactional: true }), "");
});

test("its restore needs a flag, unless it ends before that data", async () => {
  const remedy = "--allow-incomplete, or ask for less with --transactional or --at snapshot";
  assert.match(await messageOf(copy("log")), remedy);
  assert.match(await copy("log", { at: "snapshot" }), "restored 0 keys");
  assert.match(await copy("log", { transactional: true }), "restored 2 keys");
  assert.match(await copy("log", { allowIncomplete: true }), /raw keys[^]*restored 2 keys/);
  const [from, to] = [join(root, "log"), join(root, "embedded")];
  assert.match(await messageOf(restore(from, to)), "the option allowIncomplete");
  assert.is((await restore(from, to, { transactional: true })).keys, 2);
});

test("--replace of a prefix asks for no raw keys, unless a flag names them", async () => {
  const flags = { prefix: "log/", addPrefix: "undone/", replace: true, at: "latest" } as const;
  assert.match(await restoreInto(target, "log", flags), /raw keys[^]*restored 2 keys/);
  const both = restoreInto(target, "log", { ...flags, replaceRaw: true });
  assert.match(await messageOf(both), "lacks raw keys");
  const whole = restoreInto(target, "log", { replace: true, at: "latest", start: "", end: "" });
  assert.match(await messageOf(whole), "lacks raw keys");
});

test("later etcd keys count where a restore would include them", async () => {
  const put = (access: PdAccess): Promise<void> => access.put(Key("/app/a"), Buffer.from("1"));
  const lack = "the changes of etcd keys after the snapshot";
  assert.match(await followPast(pd, "log", put, { transactional: true }), `${lack}. The rest`);
  assert.match(
    await messageOf(backUp(pd, "log", { verifyOnly: true, transactional: true })),
    `${lack}, such as "/app/a"`,
  );
  assert.match(await messageOf(restoreInto(pd, "log", { transactional: true })), "--no-placement");
  assert.match(await copy("log", { transactional: true }), "restored 2 keys");
});

test("a log lacks the changes of the other parts of its backup", async () => {
  await backUp(pd, "parts", { prefix: "log/" });
  const lack = "lacks the changes of the raw keys after";
  assert.match(await followPast(pd, "parts", () => Promise.resolve()), lack);
  assert.match(await messageOf(copy("parts")), lack);
  assert.match(await copy("parts", { at: "snapshot" }), "restored 3 keys");
});

test("a backup lacks the rest of an unfinished restore of its range, and a log until that ends", async () => {
  const range = { start: Key("log/s"), end: Key("log/t") };
  const scopes = [{ ...range, mode: "transactional", keyspace: undefined, cf: "default" }] as const;
  const flags = { prefix: "log/", transactional: true } as const;
  const lack = "is incomplete, because it lacks the rest of the unfinished restore of monday";
  await backUp(pd, "before", flags);
  const begin = (access: PdAccess): Promise<void> => beginRestore(access, "monday", scopes);
  assert.match(await followPast(pd, "before", begin), lack);
  assert.match(await messageOf(copy("before")), lack);
  assert.match(await copy("before", { at: "snapshot" }), "restored 2 keys");

  assert.match(await messageOf(backUp(pd, "half", { ...flags, verify: true })), lack);
  assert.match(await messageOf(backUp(pd, "half", { verifyOnly: true })), lack);
  assert.match(
    await messageOf(copy("half")),
    /restore of monday. Accept that with --allow-incomplete$/,
  );
  assert.match(await copy("half", { allowIncomplete: true }), /monday[^]*restored 2 keys/);
  assert.match(await copy("half", { prefix: "log/r" }), "restored 1 key");
  for (const [name, other] of Object.entries({
    range: { prefix: "log/r" },
    kind: { raw: true },
  } as const))
    assert.not.match(await backUp(pd, `other ${name}`, other), "monday");

  await withAccess(pd, (_, access) => endRestore(access, scopes));
  assert.not.match(await backUp(pd, "increment", { base: [join(root, "half")] }), "monday");
  assert.match(await copy("increment"), "restored 2 keys");
  for (const name of ["before", "half"]) {
    // The first run sees the end, and the second is sure to pass it.
    for (const _ of [1, 2]) assert.is(await followPast(pd, name, () => Promise.resolve()), "");
    assert.match(await copy(name), "restored 2 keys");
  }
  assert.match(await messageOf(copy("half", { at: "snapshot" })), lack);
});

test("a chain of release 0.13.0 fails for raw keys, until --transactional leaves them out", async () => {
  const range = { start: Key("log/"), end: Key("log0") };
  const request = { directory: directoryOf("old"), range, bases: [], resume: false, verify: false };
  const [old] = await withAccess(pd, (run) => takeBackup(run, request));
  const noted = (text: string) => writeClusterFile(old, { ...NO_PLACEMENT, leftOut: [text] });
  await noted("raw keys, if there are any: none were found, but the search was cut short");
  assert.match(await copy("old"), "restored 2 keys");
  await noted('raw keys, such as "log/raw" (back them up with --raw)');
  assert.match(await messageOf(copy("old")), /lacks raw keys.* with --transactional$/);
  const after = (name: string) => ({ base: [join(root, name)] });
  assert.match(
    await messageOf(backUp(pd, "old2", after("old"))),
    /The rest is saved.* --transactional$/,
  );
  assert.match(await messageOf(copy("old2")), "lacks raw keys");
  await backUp(pd, "old3", { ...after("old2"), transactional: true });
  await backUp(pd, "old4", after("old3"));
  assert.match(await copy("old4"), "restored 2 keys");
});

test("the note of a log of release 0.14.0 counts as a lack", async () => {
  await backUp(pd, "noted", { prefix: "log/r", transactional: true });
  const leftOut = ['raw keys, such as "a", which the log cannot hold: back them up separately'];
  const backup = await openBackup(directoryOf("noted"), sha256);
  await writeClusterFile(backup, { ...NO_PLACEMENT, leftOut });
  assert.match(await messageOf(copy("noted")), "lacks raw keys");
});

test("a later keyspace is a lack, unless the restore names another", async () => {
  const cluster = await start(
    { pd: { "keyspace.pre-alloc": [] }, tikv: { "storage.api-version": 2 } },
    "DEFAULT",
  );
  await backUp(cluster, "spaces");
  const create = (access: PdAccess) => access.http("v2/keyspaces", { name: "late" });
  assert.match(await followPast(cluster, "spaces", create), "keys of keyspace late");
  assert.match(await messageOf(restoreInto(cluster, "spaces")), "--keyspace DEFAULT");
  assert.match(await restoreInto(cluster, "spaces", { keyspace: "DEFAULT" }), "restored 0 keys");
});

test.run();
