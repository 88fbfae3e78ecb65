/** Encryption at rest with real processes. Each test continues with the cluster of the last. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import type { EncryptionUsage } from "../../cli/ctl/encryption.ts";
import { type Cluster, startCluster } from "../../bench/cluster/rutile.ts";
import { connectTxn, type TxnClient } from "../../client/index.ts";
import { afterRun, suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { type Running, startCommand } from "../rig/cluster/backup-command.ts";

const test = suite("encryption at rest, with processes");

const PATIENT = { timeoutMs: 120_000 };
/** Short enough for one group of an encoded key. */
const [KEY_MARKER, VALUE_MARKER] = ["KeyMark", "ValueMarker"];
const ACCOUNTS = 20;
const root = fs.mkdtempSync(join(tmpdir(), "rutile-encryption-"));
afterRun(() => fs.rmSync(root, { recursive: true }));
for (const name of ["old", "new", "backup"]) {
  fs.writeFileSync(join(root, `${name}.key`), `${randomBytes(32).toString("hex")}\n`);
}

const keyTable = (table: string, name: string): string =>
  `${table} = { type = "file", path = ${JSON.stringify(join(root, `${name}.key`))} }\n`;
const encryption = (master: string, previous?: string): string =>
  `[security.encryption]\ndata-encryption-method = "aes256-ctr"\ndata-key-rotation-period = "2s"\n` +
  keyTable("master-key", master) +
  (previous === undefined ? "" : keyTable("previous-master-key", previous));
const SMALL_TABLES = `[rocksdb.defaultcf]\nwrite-buffer-size = "128KiB"\nlevel0-file-num-compaction-trigger = 2\n`;

let cluster: Cluster;
let client: TxnClient;
let saved: number[];

const rutile = (line: string): Running => startCommand(line.split(" "), root);
const account = (i: number): string => `${KEY_MARKER}/${i % ACCOUNTS}`;
const balanceOf = (value: Uint8Array | undefined): number =>
  value === undefined ? 0 : Number.parseInt(Buffer.from(value).toString(), 10);

async function transfer(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await client.transaction(async (t) => {
      for (const [key, change] of [
        [account(i), -i],
        [account(i + 7), i],
      ] as const) {
        const balance = balanceOf(await t.get(key)) + change;
        await t.put(key, `${balance} ${VALUE_MARKER} ${randomBytes(4000).toString("hex")}`);
      }
    }, PATIENT);
  }
}

async function balances(prefix = ""): Promise<number[]> {
  const snapshot = await client.snapshot();
  const read = async (i: number): Promise<number> =>
    balanceOf(await snapshot.get(prefix + account(i), PATIENT));
  return Promise.all(Array.from({ length: ACCOUNTS }, (_, i) => read(i)));
}

/** Without locks and further stores. No process may be writing. */
function filesIn(directory: string): [name: string, bytes: Buffer][] {
  const names = fs
    .readdirSync(join(root, directory))
    .filter((name) => !/^(lock|store-)/.test(name));
  return names.map((name) => [name, fs.readFileSync(join(root, directory, name))]);
}

const withMarker = (directory: string): string[] =>
  filesIn(directory)
    .filter(([, bytes]) =>
      [KEY_MARKER, VALUE_MARKER, "127.0.0.1:"].some((text) => bytes.includes(text)),
    )
    .map(([name]) => name);

const nodes = (): Cluster["stores"] => [...cluster.stores, ...cluster.pds];
const killAll = (): Promise<unknown> => Promise.all(nodes().map((node) => node.kill()));

async function startWith(settings: string): Promise<void> {
  fs.writeFileSync(join(root, "pd1.toml"), settings);
  fs.writeFileSync(join(root, "store1.toml"), SMALL_TABLES + settings);
  await Promise.all(nodes().map((node) => node.start()));
}

test("after a bank load, compactions and a backup, no file holds a marker", async () => {
  const pdConfig = encryption("old");
  const storeConfig = SMALL_TABLES + pdConfig;
  const shape = { pds: 1, stores: 1, storesPerNode: 2, startsAlone: true } as const;
  cluster = await startCluster({ directory: root, ...shape, pdConfig, storeConfig });
  const connection = connectTxn(cluster.endpoints);
  ({ client } = connection);
  afterRun(async () => {
    connection.close();
    await killAll();
  });
  const [store] = cluster.stores;
  await eventually("compactions, and tables under two data keys", async () => {
    await transfer(40);
    const metrics = await (await fetch(store!.statusUrl.replace(/status$/, "metrics"))).text();
    if (!/event_total\{[^}]*"compaction"\} ([2-9]|\d\d)/.test(metrics)) return false;
    const text = await rutile(`ctl encryption --json --data-dir ${store!.name}`).ends(0);
    const { plain, oldKeys, unreadable } = JSON.parse(text) as EncryptionUsage;
    assert.equal([plain.files, unreadable.files], [0, 0]);
    return oldKeys.files > 0;
  });
  await rutile(`backup saved --encryption-key backup.key --pd ${cluster.endpoints}`).ends(0);
  saved = await balances();
  assert.ok(filesIn("saved").length >= 3);
  assert.equal(withMarker("saved"), []);
  await killAll();
  for (const { name } of nodes()) {
    assert.ok(filesIn(name).length >= 2);
    assert.equal(withMarker(name), []);
  }
});

test("offline commands need the master key", async () => {
  const { name } = cluster.stores[0]!;
  const [segment] = filesIn(name).find(([file]) => file.startsWith("log-"))!;
  await rutile(`ctl verify --data-dir ${name}`).ends(2, "no master key is given");
  await rutile(`ctl verify --data-dir ${name} --master-key old.key`).ends(0, "no damage");
  await rutile(`ctl dump ${name}/${segment} --master-key old.key --limit 1`).ends(0, "cluster");
});

test("a wrong or missing key stops a node, and changes no file", async () => {
  const [store, pd] = [cluster.stores[0]!, cluster.pds[0]!];
  const before = nodes().map(({ name }) => filesIn(name));
  fs.writeFileSync(join(root, "wrong.toml"), encryption("new"));
  const urls = `--client-urls http://${pd.address} --peer-urls http://${store.address}`;
  await rutile(`pd-server --data-dir ${pd.name} ${urls} --config wrong.toml`).ends(
    1,
    "wrong master key",
  );
  const flags = `--pd ${pd.address} --addr ${store.address} --data-dir ${store.name}`;
  await rutile(`tikv-server ${flags}`).ends(1, "no master key is given");
  for (const [i, { name }] of nodes().entries()) {
    const after = filesIn(name);
    assert.is(after.length, before[i]!.length);
    assert.ok(after.every(([, bytes], n) => bytes.equals(before[i]![n]![1])));
  }
});

test("the master key is replaced at a restart with --stores, and encryption can be turned off", async () => {
  await startWith(encryption("new", "old"));
  await transfer(5);
  const expected = await balances();
  assert.ok(expected.some((balance) => balance !== 0));
  assert.is(
    expected.reduce((sum, balance) => sum + balance),
    0,
  );
  const restore = `restore saved --add-prefix r/ --no-placement --pd ${cluster.endpoints}`;
  await rutile(restore).ends(4, "give its key with --encryption-key");
  await rutile(`${restore} --encryption-key new.key`).ends(4, "encrypted with another key");
  await rutile(`${restore} --encryption-key backup.key`).ends(0);
  assert.equal(await balances("r/"), saved);
  await Promise.all(nodes().map((node) => node.stop()));
  const second = `${cluster.stores[0]!.name}/store-index-1`;
  assert.ok(filesIn(second).length >= 2);
  assert.equal([...withMarker(cluster.stores[0]!.name), ...withMarker(second)], []);
  await startWith(
    `[security.encryption]\ndata-encryption-method = "plaintext"\n${keyTable("master-key", "new")}`,
  );
  assert.equal(await balances(), expected);
  await transfer(1);
  await Promise.all(nodes().map((node) => node.stop()));
  // This also shows that the search finds markers.
  assert.not.equal(withMarker(cluster.pds[0]!.name), []);
  assert.not.equal([...withMarker(cluster.stores[0]!.name), ...withMarker(second)], []);
});

test("recover-pd reads encrypted directories", async () => {
  const [{ name }, pd] = [cluster.stores[0]!, cluster.pds[0]!];
  fs.rmSync(join(root, pd.name), { recursive: true });
  await pd.start();
  const recover = `ctl recover-pd --pd ${pd.address} --data-dir ${name} ${name}/store-index-1`;
  await eventually("the member has risen to the stores' level", async () => {
    const members = await (await fetch(`http://${pd.address}/pd/api/v1/members`)).text();
    return new RegExp(`"feature_level": *${LATEST_LEVEL}`).test(members);
  });
  await rutile(recover).ends(2, "no master key is given");
  await rutile(`${recover} --master-key new.key`).ends(0, /^regions +[1-9].*is recovered/ms);
});

test.run();
