/** What a backup saves besides its keys, and what it says about the rest. */
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { openBackup } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { backoffOf } from "../../../backup/core/ports.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { withRun } from "../../../cli/backup/host.ts";
import { suite } from "../../harness.ts";
import type { SmallPlan } from "../../rig/server/small-cluster.ts";
import { commandsInScratch, start, write } from "../../rig/backup/commands.ts";
import { entry, GOLDEN, messageOf } from "../../rig/backup/fixtures.ts";
import { addPlacement, api, etcdValueOf, placementOf } from "../../rig/backup/placement.ts";

const test = suite("backup: cluster state");

const { root, backUp, restoreInto } = commandsInScratch();

const COUNTS = "1 resource group, 2 placement rules, 1 region label rule, 1 etcd key";
const RAW_WARNING = 'warning: not in the backup: raw keys, such as "session"';
let source: string;
let target: string;

test("long values are not taken for raw keys, nor the GC safe point for an etcd key", async () => {
  [source, target] = await Promise.all([start(), start()]);
  await write(source, "txn", "row");
  const options = { concurrency: 1, gcTtlSeconds: 600, quiet: true };
  await withRun({ endpoints: [source], options: {}, timeoutMs: 60_000 }, options, async (run) => {
    const cluster = run.connect("transactional", undefined);
    const [{ placement }, backoff] = [cluster, backoffOf(run, cluster)];
    await placement.advanceTransactions(backoff, await placement.timestamp(backoff));
  });
  assert.not.match(await backUp(source, "plain"), "warning");
});

test("a backup has both kinds of key, and one that is told to have less names the rest", async () => {
  await write(source, "raw", "session");
  await addPlacement(source);
  const output = await backUp(source, "full", { verify: true });
  for (const text of ["1 transactional key,", "1 raw key,", COUNTS]) assert.match(output, text);
  assert.not.match(output, "warning");
  assert.match(await backUp(source, "full", { verifyOnly: true }), "1 raw key,");
  assert.match(await backUp(source, "txn", { transactional: true }), RAW_WARNING);
  assert.match(await backUp(source, "after txn", { base: [join(root, "txn")] }), RAW_WARNING);
  assert.match(await backUp(source, "raw", { raw: true }), "not in the backup: transactional keys");
  assert.not.match(await backUp(source, "part", { prefix: "ro" }), "raw key");
});

test("a backup that cannot cover the raw keys writes nothing, and names the flag", async () => {
  const { timestamp } = await openBackup(new BackupDirectory(join(root, "full")), sha256);
  for (const [flags, message] of [
    [{ follow: true }, /has raw keys: .*--transactional/],
    [{ timestamp }, /"session".*--transactional/],
  ] as const) {
    assert.match(await messageOf(backUp(source, "never", flags)), message);
    assert.not(existsSync(join(root, "never")));
  }
});

test("an increment and --replace cover the raw keys, and one refused part stops a restore", async () => {
  await write(source, "raw", "s2");
  const increment = await backUp(source, "next", { base: [join(root, "full")] });
  assert.match(increment, "1 raw key and 0 deletes");
  await write(target, "raw", "s3");
  assert.match(await messageOf(restoreInto(target, "next")), /raw keys: the target is not empty/);
  const all = { replace: true, start: "", end: "", verify: true, placement: false } as const;
  const both = { ...all, replaceRaw: true } as const;
  assert.match(await restoreInto(target, "next", both), /restored 3 keys.*; deleted 1 key/);
  assert.match(await restoreInto(source, "full", both), /restored 0 keys.*; deleted 1 key/);
});

test("--replace needs a flag if the backup or the target has raw keys in its range", async () => {
  await write(target, "raw", "new/1");
  const replace = (name: string, prefix: string, flags = {}): Promise<string> =>
    restoreInto(target, name, { replace: true, prefix, ...flags });
  for (const prefix of ["new/", "session"])
    assert.match(await messageOf(replace("full", prefix)), /--transactional, or .* --replace-raw/);
  assert.match(await replace("full", "ro"), "deleted 0 keys");
  assert.match(await replace("full", "new/", { transactional: true }), "deleted 0 keys");
  assert.match(await messageOf(replace("raw", "new/")), "confirm that with --raw");
  assert.match(await replace("raw", "new/", { raw: true }), "deleted 1 key");
  assert.match(
    await messageOf(restoreInto(target, "full", { replaceRaw: true })),
    "needs --replace",
  );
});

test("--at may name the snapshot of a backup with raw keys", async () => {
  const { timestamp: at } = await openBackup(new BackupDirectory(join(root, "full")), sha256);
  const flags = { at, replace: true, replaceRaw: true, prefix: "s" } as const;
  assert.match(await restoreInto(source, "full", flags), "restored 0 keys");
});

test("a restore of a part or to another place leaves the placement state out, and says so", async () => {
  const before = await placementOf(target);
  assert.match(
    await restoreInto(target, "full", { addPrefix: "copy/" }),
    `not restored: ${COUNTS}`,
  );
  assert.match(
    await restoreInto(target, "part", { prefix: "r", resume: true }),
    "keys outside its range",
  );
  assert.equal(await placementOf(target), before);
});

test("a damaged cluster file is refused, and a missing one is reported", async () => {
  cpSync(join(root, "full"), join(root, "damaged"), { recursive: true });
  const path = join(root, "damaged", "cluster.json");
  writeFileSync(path, readFileSync(path, "utf8").replace("merge_option", "other"));
  assert.match(await messageOf(backUp(source, "damaged", { verifyOnly: true })), "checksum");
  assert.match(await messageOf(restoreInto(target, "damaged")), "checksum");
  cpSync(join(root, "plain", "cluster.json"), path);
  assert.match(await messageOf(restoreInto(target, "damaged")), "belongs to another backup");
  cpSync(join(GOLDEN, "full"), join(root, "old"), { recursive: true });
  assert.match(await backUp(source, "old", { verifyOnly: true }), "cluster.json is missing");
  assert.match(await messageOf(restoreInto(target, "old", { placement: true })), "no cluster.json");
  assert.match(await restoreInto(await start(), "old"), "restored without it");
});

test("a whole restore brings back resource groups, rules and labels, and replaces none", async () => {
  const empty = await start();
  const output = await restoreInto(empty, "full", { verify: true });
  for (const text of ["restored 2 keys", `${COUNTS}; verified`]) assert.match(output, text);
  assert.is(await etcdValueOf(empty), await etcdValueOf(source));
  assert.not.match(output, "not restored");
  assert.equal(await placementOf(empty), await placementOf(source));
  await api(empty, "config/rule_group", { id: "orders", index: 7 });
  const changed = await placementOf(empty);
  assert.match(
    await restoreInto(empty, "full", { resume: true }),
    "not restored: placement rule group orders (it differs",
  );
  assert.match(
    await messageOf(restoreInto(empty, "full", { resume: true, placement: true })),
    "not all placement state",
  );
  assert.equal(await placementOf(empty), changed);
});

test("a restore of a range names the way to its placement state, unless it has replaced keys", async () => {
  const empty = await start();
  const output = await restoreInto(empty, "full", { addPrefix: "copy/" });
  assert.match(output, "(before clients write, repeat the command with --resume --placement)");
  await restoreInto(empty, "full", { addPrefix: "copy/", resume: true, placement: true });
  assert.equal(await placementOf(empty), await placementOf(source));
  const replaced = await restoreInto(empty, "full", {
    start: "",
    end: "z",
    replace: true,
    transactional: true,
  });
  assert.match(replaced, "(--placement was not given)");
});

test("a complete backup is resumed only with its timestamp, and --verify reads the cluster", async () => {
  assert.match(await messageOf(backUp(source, "full", { resume: true })), "would save nothing");
  const { timestamp } = await openBackup(new BackupDirectory(join(root, "full")), sha256);
  assert.match(await backUp(source, "full", { resume: true, timestamp }), "nothing new was saved");
  // A run that was killed after its manifest has left its plan.
  cpSync(join(root, "plain", "manifest.json"), join(root, "plain", "plan.json"));
  assert.match(await backUp(source, "plain", { resume: true }), "nothing new was saved");
  assert.match(await messageOf(backUp(source, "plain", { resume: true })), "would save nothing");
  // An ingestion below the backup's timestamp changes its snapshot.
  await ingestBefore(source, join(root, "full"));
  const again = backUp(source, "full", { resume: true, timestamp, verify: true });
  assert.match(await messageOf(again), 'key "late" is missing from the backup');
});

test("a backup has every keyspace, and its restore creates them", async () => {
  const plan = (names: string[]): SmallPlan => ({
    pd: { "keyspace.pre-alloc": names },
    tikv: { "storage.api-version": 2 },
  });
  const [pd, empty] = await Promise.all([start(plan(["a", "b"]), "a"), start(plan(["a"]), "a")]);
  await write(pd, "raw", "session", { keyspace: "a" });
  await write(pd, "txn", "row", { keyspace: "b" });
  const output = await backUp(pd, "all");
  assert.match(output, /1 raw key of keyspace a,[^]*1 transactional key of keyspace b,/);
  assert.match(await restoreInto(empty, "all", { verify: true }), "restored 2 keys");
  assert.match(await backUp(empty, "again"), "1 transactional key of keyspace b,");
  assert.match(await messageOf(restoreInto(pd, "all", { keyspace: "c" })), "--from-keyspace");
  const copy = { fromKeyspace: "b", keyspace: "a" };
  assert.match(await restoreInto(pd, "all", copy), "restored 1 key");
  const one = await backUp(pd, "a", { keyspace: "a" });
  assert.match(one, /other keyspaces: DEFAULT, b[^]*1 raw key of keyspace a/);
  await write(pd, "txn", "row2", { keyspace: "b" });
  const undo = { replace: true, prefix: "row" } as const;
  assert.match(await messageOf(restoreInto(pd, "all", undo)), /\(DEFAULT, a, b\).*--all-keyspaces/);
  assert.match(await restoreInto(pd, "all", { ...undo, keyspace: "a" }), "deleted 1 key");
  assert.match(await restoreInto(pd, "all", { ...undo, allKeyspaces: true }), "deleted 1 key");
  const log = backUp(pd, "never", { follow: true });
  assert.match(await messageOf(log), "--keyspace NAME and --transactional");
});

async function ingestBefore(pd: string, path: string): Promise<void> {
  const options = { concurrency: 1, gcTtlSeconds: 600, quiet: true };
  await withRun({ endpoints: [pd], options: {}, timeoutMs: 60_000 }, options, async (run) => {
    const found = await openBackup(new BackupDirectory(path), run.digest);
    await new ClusterData(run, found).ingest([entry("late", "1")], found.timestamp);
  });
}

test.run();
