/** What a backup saves besides its keys, and what it says about the rest. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { openBackup } from "../../engine/client/backup/chain.ts";
import { ClusterData } from "../../engine/client/backup/cluster-data.ts";
import { lastSegmentNumber } from "../../engine/client/backup/log-segment.ts";
import { backoffOf } from "../../engine/client/backup/ports.ts";
import {
  backup,
  type BackupFlags,
  restore,
  type RestoreFlags,
} from "../../admin/backup/commands.ts";
import { BackupDirectory, sha256 } from "../../runtime/backup/directory.ts";
import { withRun } from "../../admin/backup/host.ts";
import { follow } from "../../admin/backup/log.ts";
import { connectRaw, connectTxn } from "../../runtime/client/index.ts";
import { afterRun, suite } from "../harness.ts";
import { eventually } from "../runtime/eventually.ts";
import { type SmallPlan, startSmallCluster } from "../runtime/small-cluster.ts";
import { entry, GOLDEN, messageOf } from "./fixtures.ts";
import { addPlacement, api, etcdValueOf, placementOf } from "./placement.ts";

const test = suite("backup: cluster state");

const root = mkdtempSync(join(tmpdir(), "rutile-cluster-state-"));
afterRun(() => rmSync(root, { recursive: true }));

async function start(plan: SmallPlan = {}): Promise<string> {
  const cluster = await startSmallCluster(plan);
  afterRun(() => cluster.stop());
  const { client, close } = connectTxn(
    cluster.pd,
    plan.tikv === undefined ? {} : { keyspace: "a" },
  );
  await (await client.snapshot()).get("ready").finally(close);
  return cluster.pd;
}

/** Runs a command, and returns what it prints. */
async function outputOf(command: () => Promise<void>): Promise<string> {
  const { log, error } = console;
  const lines: string[] = [];
  console.log = console.error = (line: string): void => void lines.push(line);
  await command().finally(() => Object.assign(console, { log, error }));
  return lines.join("\n");
}

const FLAGS = { concurrency: 2, quiet: true, timeout: 60_000, encoding: "escaped" } as const;
const backUp = (pd: string, name: string, flags: Partial<BackupFlags> = {}): Promise<string> =>
  outputOf(() => backup(join(root, name), { ...FLAGS, pd, gcTtl: 600, ...flags }));
const restoreInto = (
  pd: string,
  name: string,
  flags: Partial<RestoreFlags> = {},
): Promise<string> => outputOf(() => restore(join(root, name), { ...FLAGS, pd, ...flags }));

async function write(
  pd: string,
  kind: "raw" | "txn",
  key: string,
  { columnFamily, ...options }: { keyspace?: string; columnFamily?: "write" } = {},
): Promise<void> {
  const value = "long enough for the column family default ".repeat(10);
  if (kind === "raw") {
    const { client, close } = connectRaw(pd, options);
    await client.put(key, value, { columnFamily }).finally(close);
  } else {
    const { client, close } = connectTxn(pd, options);
    await client.transaction((t) => t.put(key, value)).finally(close);
  }
}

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
  for (const flags of [{ follow: true }, { timestamp }] as const) {
    assert.match(await messageOf(backUp(source, "never", flags)), /"session".*--transactional/);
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
  assert.match(await restoreInto(target, "next", all), /restored 3 keys.*; deleted 1 key/);
  assert.match(await restoreInto(source, "full", all), /restored 0 keys.*; deleted 1 key/);
});

test("--at may name the snapshot of a backup with raw keys", async () => {
  const { timestamp: at } = await openBackup(new BackupDirectory(join(root, "full")), sha256);
  const flags = { at, replace: true, prefix: "s" } as const;
  assert.match(await restoreInto(source, "full", flags), "restored 0 keys");
});

test("a log goes on when raw keys appear, and its restore names what it lacks", async () => {
  await write(source, "raw", "log/old");
  await backUp(source, "log", { prefix: "log/" });
  await write(source, "txn", "log/row");
  await write(source, "raw", "log/new", { columnFamily: "write" });
  const directory = new BackupDirectory(join(root, "log"));
  const options = { concurrency: 1, gcTtlSeconds: 600, quiet: true };
  const output = await outputOf(() =>
    withRun({ endpoints: [source], options: {}, timeoutMs: 60_000 }, options, async (run) => {
      const request = { directory, bases: [], resume: true, verify: false, mark: 1n };
      const following = follow(run, request, { flushInterval: 10, quiet: true });
      const isNoted = (): boolean =>
        readFileSync(join(root, "log", "cluster.json"), "utf8").includes("log/new");
      const found = await openBackup(directory, sha256);
      await eventually(
        "a segment and the note",
        async () => isNoted() && (await lastSegmentNumber(found)) > 0,
      ).finally(() => run.stop.abort());
      await following;
    }),
  );
  const lacking = 'not in the backup: raw keys of the column family write, such as "log/new"';
  assert.is(output.split(lacking).length, 2);
  const restored = await restoreInto(await start(), "log");
  assert.match(restored, lacking);
  assert.match(restored, "not in the backup: the changes of the raw keys after");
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

test("resuming a complete backup says that it saved nothing, and --verify reads the cluster", async () => {
  assert.match(await backUp(source, "full", { resume: true }), "nothing new was saved");
  // An ingestion below the backup's timestamp changes its snapshot.
  await ingestBefore(source, join(root, "full"));
  const again = backUp(source, "full", { resume: true, verify: true });
  assert.match(await messageOf(again), 'key "late" is missing from the backup');
});

test("a backup has every keyspace, and its restore creates them", async () => {
  const plan = (names: string[]): SmallPlan => ({
    pd: { "keyspace.pre-alloc": names },
    tikv: { "storage.api-version": 2 },
  });
  const [pd, empty] = await Promise.all([start(plan(["a", "b"])), start(plan(["a"]))]);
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
