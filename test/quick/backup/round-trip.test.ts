import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp, MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { type Chain, openChain } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { verifyRanges } from "../../../backup/core/verify.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";
import { suite } from "../../harness.ts";
import { DELETED, expiryOf, fixtureOf, PAIRS } from "../../rig/upgrade/fixture.ts";
import {
  entry,
  GOLDEN,
  messageOf,
  pairsOf,
  writeBackup,
  YEAR_2200,
} from "../../rig/backup/fixtures.ts";
import { prefixed, Site } from "../../rig/backup/site.ts";
import { readChain } from "../../../sim/workloads/backup/directory.ts";

const test = suite("backup: round trips");

const v1 = new Site({});
const v2 = new Site({
  pd: { "keyspace.pre-alloc": ["shop", "copy"] },
  tikv: { "storage.api-version": 2 },
});

const golden = (name: string): Promise<Chain> =>
  openChain(new BackupDirectory(join(GOLDEN, name)), [], sha256);
const rows = (prefix: string): string[] =>
  Array.from({ length: 20 }, (_, i) => `${prefix}${10 + i}=${i}`);
const put = (key: string): Mutation =>
  Mutation.make({ key: Key(key), value: keyToBytes(Key("new")) });
const now = (): Promise<bigint> => v1.txn((client) => client.timestamp());

async function prewrite(keys: readonly string[], lockTtl: number): Promise<bigint> {
  const startVersion = await now();
  const fields = { mutations: keys.map(put), primaryLock: Key(keys[0]!), startVersion };
  const locks = { lockTtl, minCommitTs: startVersion + 1n };
  assert.equal((await v1.call("KvPrewrite", keys[0]!, { ...fields, ...locks })).errors, []);
  return startVersion;
}

test("the full and the incremental backup of releases 0.2.0 to 0.5.0 are restored", async () => {
  const site = new Site({});
  for (const [release, name, pairs] of [
    ["0.2.0", "full", PAIRS],
    ["0.2.0", "incremental", PAIRS.slice(DELETED)],
    ["0.3.0", "full", PAIRS],
    ["0.3.0", "incremental", PAIRS.slice(DELETED)],
    ["0.4.0", "full", PAIRS],
    ["0.4.0", "incremental", PAIRS.slice(DELETED)],
    ["0.5.0", "full", PAIRS],
    ["0.5.0", "incremental", PAIRS.slice(DELETED)],
    ["0.6.0", "full", PAIRS],
    ["0.6.0", "incremental", PAIRS.slice(DELETED)],
    ["0.7.0", "full", PAIRS],
    ["0.7.0", "incremental", PAIRS.slice(DELETED)],
    ["0.8.0", "full", PAIRS],
    ["0.8.0", "incremental", PAIRS.slice(DELETED)],
    ["0.9.0", "full", PAIRS],
    ["0.9.0", "incremental", PAIRS.slice(DELETED)],
    ["0.10.0", "full", PAIRS],
    ["0.10.0", "incremental", PAIRS.slice(DELETED)],
    ["0.11.0", "full", PAIRS],
    ["0.11.0", "incremental", PAIRS.slice(DELETED)],
    ["0.12.0", "full", PAIRS],
    ["0.12.0", "incremental", PAIRS.slice(DELETED)],
    ["0.13.0", "full", PAIRS],
    ["0.13.0", "incremental", PAIRS.slice(DELETED)],
    ["0.14.0", "full", PAIRS],
    ["0.14.0", "incremental", PAIRS.slice(DELETED)],
    ["0.15.0", "full", PAIRS],
    ["0.15.0", "incremental", PAIRS.slice(DELETED)],
  ] as const) {
    const directory = new BackupDirectory(join(fixtureOf(release, "backups"), name));
    const prefix = `${release}/${name}/`;
    await site.restore(await openChain(directory, [], sha256), { addPrefix: Key(prefix) });
    assert.equal(
      await site.read(prefix),
      pairs.map((pair) => pair.join("=")),
    );
    const found = await site.txn((client) => client.getWithCommitTs(`${prefix}key/1015`));
    assert.is(found?.expiresAtMs, expiryOf(release, "key/1015"));
  }
});

test("the golden backups of format 1 are restored", async () => {
  const [, raw] = await Promise.all([
    golden("incremental").then((backup) => v1.restore(backup)),
    golden("raw").then((backup) => v2.restore(backup)),
  ]);
  assert.equal(await v1.read(""), [
    "\0\xff=\xfe\0",
    "b=3",
    "c=4",
    "empty=",
    `long=${"x".repeat(300)}`,
  ]);
  assert.equal([raw.keys, raw.expired], [3, 1]);
  assert.equal(await v2.raw((client) => pairsOf(client.scan()), "shop"), [
    "expiring=2",
    "lasting=3",
  ]);
  const again = await v2.backup("golden", { mode: "raw", keyspace: "shop" });
  const { value } = await readChain(again, prefixed("expiring"), sha256).next();
  assert.equal(value, [entry("expiring", "2", YEAR_2200)]);
});

test("an incremental backup sees range deletes, old ingestions and changes below the safe point", async () => {
  await v1.write(rows("i/"));
  const commitVersion = await now();
  const [base] = await v1.backup("i1", { range: prefixed("i/") });
  await v1.call("KvImport", "i/5", { mutations: [put("i/5")], commitVersion });
  await v1.call("KvDeleteRange", "i/13", { startKey: Key("i/13"), endKey: Key("i/3") });
  await v1.write(["i/10", "i/11=changed"]);
  assert.ok(await v1.collect());
  const bases = [base.directory];
  const chain = await v1.backup("i2", { bases });
  assert.is(
    chain[0].files.reduce((sum, { puts }) => sum + puts, 0),
    2,
  );
  await v1.restore(chain, { addPrefix: Key("z") });
  assert.equal(await v1.read("zi/"), ["11=changed", "12=2", "5=new"]);
  assert.match(
    await messageOf(v1.backup("i3", { bases, range: prefixed("j") })),
    "different key range",
  );
  assert.match(await messageOf(v1.backup("i3", { bases, mode: "raw" })), "different mode");
  assert.match(
    await messageOf(v1.backup("i3", { timestamp: base.timestamp })),
    "GC safe point has passed",
  );
  const [foreign] = await golden("full");
  assert.match(
    await messageOf(v1.backup("i3", { bases: [foreign.directory] })),
    "of cluster 7, not",
  );
  assert.is(v1.volume.files("i3").size, 0);
});

test("a backup reads past the locks of running, abandoned and committed transactions", async () => {
  await v1.write(["k/running=old"]);
  await prewrite(["k/running"], 600_000);
  await prewrite(["k/abandoned"], 1);
  const startVersion = await prewrite(["k/first", "k/second"], 600_000);
  await v1.call("KvCommit", "k/first", {
    keys: [Key("k/first")],
    startVersion,
    commitVersion: await now(),
  });
  const chain = await v1.backup("k", { range: prefixed("k/") });
  await v1.restore(chain, { addPrefix: Key("z") });
  assert.equal(await v1.read("zk/"), ["first=new", "running=old", "second=new"]);
  await prewrite(["yk/other"], 600_000);
  assert.match(await messageOf(v1.restore(chain, { addPrefix: Key("y") })), "the target is in use");
});

test("an interrupted backup of a keyspace holds its GC and resumes at its timestamp", async () => {
  await v2.write(rows(""), "shop");
  await v2.write(["other=1"], "DEFAULT");
  assert.match(await v2.interruptedBackup("b", { keyspace: "shop" }), /^full.*--resume/);
  await v2.write(["10", "29=later"], "shop");
  assert.equal([await v2.collect("shop"), await v2.collect("copy")], [false, true]);
  assert.match(await messageOf(v2.backup("b", {})), "holds an interrupted backup");
  const files = v2.volume.files("b").set("000001.data", new Uint8Array(5));
  const chain = await v2.backup("b", { resume: true });
  assert.equal([files.has("000001.data"), files.has("000002.data")], [false, true]);
  assert.ok(await v2.collect("shop"));
  await v2.restore(chain, { keyspace: "copy" });
  assert.equal(await v2.read("", "copy"), rows(""));
});

test("raw backups of a keyspace are incremental too, and split their target", async () => {
  const pairs = rows("r/").map((row) => row.split("=") as [string, string]);
  await v2.raw((client) => client.batchPut(pairs), "shop");
  const [base] = await v2.backup("r1", { mode: "raw", keyspace: "shop", range: prefixed("r/") });
  await v2.raw((client) => client.deleteRange("r/", "r/15"), "shop");
  await v2.restore(await v2.backup("r2", { bases: [base.directory] }), { keyspace: "copy" });
  assert.equal(await v2.raw((client) => pairsOf(client.scan()), "copy"), rows("r/").slice(5));
});

test("a backup cannot resume once GC has passed its expired barrier", async () => {
  await v1.write(rows("e/"));
  v1.gcTtlSeconds = 1;
  await v1.interruptedBackup("e", { range: prefixed("e/") });
  v1.gcTtlSeconds = 600;
  for (let i = 0; i < 300 && !(await v1.collect()); i++) await sleep(100);
  assert.match(await messageOf(v1.backup("e", { resume: true })), "its GC barrier has expired");
});

test("a restore resumes only into a subset of its own data, and verification finds changes", async () => {
  await v1.write(rows("p/"));
  const chain = await v1.backup("p", { range: prefixed("p/") });
  const addPrefix = Key("z");
  await v1.restore(chain, { addPrefix, range: prefixed("p/2") });
  assert.match(await messageOf(v1.restore(chain, { addPrefix })), "the target is not empty");
  for (const foreign of ["zp/29", "zp/3"]) {
    await v1.write([`${foreign}=other`]);
    assert.match(
      await messageOf(v1.restore(chain, { addPrefix, resume: true })),
      `"${foreign}" of the target`,
    );
    await v1.write([foreign]);
  }
  const { keys, present } = await v1.restore(chain, { addPrefix, resume: true });
  assert.equal([keys, present, await v1.read("zp/")], [11, 9, rows("")]);
  for (const [change, problem] of [
    ["p/15", "is missing from the cluster"],
    ["p/14=x", "has a different value"],
    ["p/1=x", "is missing from the backup"],
  ] as const) {
    await v1.write([change]);
    const verifying = v1.run(async (run) => {
      const data = new ClusterData(run, chain[0]);
      const compared = { data, chain, prefix: Key(""), hasNewStores: true };
      await verifyRanges({ ...compared, timestamp: await data.now() }, [chain[0]]);
    });
    assert.match(await messageOf(verifying), problem);
  }
});

test("another API version, a missing keyspace and a target without TTL are refused", async () => {
  assert.match(
    await messageOf(v1.restore(await golden("raw"))),
    "of API V2, but the target uses API V1",
  );
  assert.match(
    await messageOf(v2.restore(await golden("full"))),
    "of API V1, but the target uses API V2",
  );
  assert.match(await messageOf(v1.backup("n", { keyspace: "DEFAULT" })), "API version mismatch");
  assert.match(await messageOf(v2.backup("n", {})), "name a keyspace");
  assert.match(await messageOf(v2.backup("n", { keyspace: "none" })), "does not exist");
  await v2.write(["t1=row"]);
  assert.is((await v2.backup("n", { range: prefixed("t") }))[0].files[0]?.puts, 1);
  const raw = await writeBackup(v1.volume.directory("ttl"), [entry("a", "1", YEAR_2200)], {
    mode: "raw",
  });
  assert.match(await messageOf(v1.restore([raw])), "needs storage.enable-ttl");
});

test("the backup of an embedded database is restored, also into a keyspace", async () => {
  const path = scratch();
  await using(":memory:", async ({ client, backup }) => {
    await client.put("embedded/key", "value");
    await backup(path);
  });
  const chain = await openChain(new BackupDirectory(path), [], sha256);
  const range = prefixed("embedded/");
  await v1.restore(chain, { range });
  assert.match(await messageOf(v2.restore(chain)), "name a keyspace with --keyspace");
  await v2.restore(chain, { range, keyspace: "DEFAULT" });
  assert.equal(await v1.read("embedded/"), ["key=value"]);
  assert.equal(await v2.read("embedded/", "DEFAULT"), ["key=value"]);
});

test("a store refuses an invalid batch", async () => {
  const errorOf = async (mutations: Mutation[], at?: bigint): Promise<string> =>
    (await v1.call("KvImport", "q", { mutations, commitVersion: at ?? (await now()) })).error;
  assert.match(await errorOf([put("q"), put("q")]), "ascending order");
  assert.match(await errorOf([{ ...put("q"), op: Op.Lock }]), "only puts and deletes");
  assert.match(await errorOf([put("q".repeat(9000))]), "max key size");
  assert.match(await errorOf(Array<Mutation>(4097).fill(put("q"))), "at most 4096");
  assert.match(await errorOf([put("q")], 0n), "GC safe point");
  assert.match(await errorOf([put("q")], MAX_TIMESTAMP), "is invalid");
  assert.equal(await v1.read("q"), []);
});

test("a restore moves the oracle past the backup, but not by more than a day", async () => {
  const ahead = async (hours: number): Promise<Chain> => {
    const timestamp = composeTimestamp(Date.now() + hours * 3_600_000, 77);
    return [await writeBackup(v1.volume.directory("o"), [entry("a", "1")], { timestamp })];
  };
  const addPrefix = Key("o/");
  assert.match(await messageOf(v1.restore(await ahead(25), { addPrefix })), "24 hours ahead");
  const chain = await ahead(1);
  const { commitTs } = await v1.restore(chain, { addPrefix });
  assert.ok(chain[0].timestamp < commitTs && commitTs < (await now()));
  assert.equal(await v1.read("o/"), ["a=1"]);
});

test.run();
