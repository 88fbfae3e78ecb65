/** BR's calls to real nodes: what is saved and restored, and what is refused. */
import { createCipheriv, createDecipheriv, createHash, randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { hex, Key, keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import {
  BackupMeta,
  EncryptionMethod,
  File,
  MetaFile,
  S3,
} from "../../../engine/protocol/gen/brpb.ts";
import { DownloadRequestType, RewriteRule } from "../../../engine/protocol/gen/import_sstpb.ts";
import { oldestOf } from "../../../engine/mvcc/calls.ts";
import { APIVersion, Context, ScanRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { openStorage } from "../../../server/br/storage.ts";
import { connectRaw, connectTxn, type KeyValue } from "../../../client/index.ts";
import { brProblem, brSettings } from "../../../server/config/br.ts";
import { afterRun, suite } from "../../harness.ts";
import { dumpOf, entriesIn, RocksdbWriter, temporaryDirectory } from "../../rig/br/rocksdb.ts";
import { local, startBrStore } from "../../rig/br/store.ts";

const test = suite("br/services");

const root = temporaryDirectory();
const LONG = "long ".repeat(60);
const SOURCE = { startKey: Key("a/"), endKey: Key("a0") };

async function listed(pairs: AsyncIterable<KeyValue>): Promise<string[]> {
  const found: string[] = [];
  for await (const { key, value } of pairs) {
    found.push(`${Buffer.from(key).toString().slice(2)}=${Buffer.from(value).toString()}`);
  }
  return found;
}

/** A store with 20 keys below `a/`, every other one with a long value. */
async function start() {
  const store = await startBrStore({
    "backup.allowed-storage": [root],
    "backup.sst-max-size": 1024,
  });
  const { client, close } = connectTxn(store.pd);
  afterRun(close);
  await client.transaction(async (txn) => {
    for (let i = 10; i < 30; i++) await txn.put(`a/${i}`, i % 2 === 0 ? `${i}` : LONG + i);
  });
  const read = async (prefix: string) => listed((await client.snapshot()).scan({ prefix }));
  return { ...store, client, read, original: await read("a/") };
}
let started: ReturnType<typeof start> | undefined;
const shared = (): ReturnType<typeof start> => (started ??= start());

const into = (prefix: string, directory: string) => ({
  storageBackend: local(directory),
  requestType: DownloadRequestType.Keyspace,
  rewriteRule: RewriteRule.make({ oldKeyPrefix: Key("a/"), newKeyPrefix: Key(prefix) }),
});

async function fullBackup(name: string, fields: object = {}) {
  const { backup, client } = await shared();
  const [directory, endVersion] = [join(root, name), await client.timestamp()];
  const responses = await backup({
    ...SOURCE,
    endVersion,
    storageBackend: local(directory),
    ...fields,
  });
  assert.equal(
    responses.flatMap(({ error }) => error ?? []),
    [],
  );
  return { directory, endVersion, responses, files: responses.flatMap(({ files }) => files) };
}

test("files have TiKV's names and records, cover the range, and restore under a new prefix", async () => {
  const { restore, read, original, client } = await shared();
  const { directory, endVersion, responses, files } = await fullBackup("full");
  assert.equal(
    responses.map(({ startKey, endKey }) => `${startKey} ${endKey}`),
    ["a/ a/18", "a/18 a/26", "a/26 a0"],
  );
  for (const { name, cf, size, sha256 } of files) {
    assert.match(name, new RegExp(`^\\d+/\\d+_\\d+_[0-9a-f]{64}_\\d{13}_${cf}\\.sst$`));
    const bytes = readFileSync(join(directory, name));
    assert.equal(
      [size, hex(sha256)],
      [bytes.length, createHash("sha256").update(bytes).digest("hex")],
    );
  }
  assert.equal(
    files.map(({ totalKvs }) => totalKvs),
    [4, 4, 4, 4, 2, 2],
  );
  const writes = await entriesIn(readFileSync(join(directory, files[1]!.name)));
  assert.match(dumpOf(writes), /^0x7A612F313000000000FB\w{16} ==> 0x50\w{18}76023130\n/);
  assert.is(await restore(files, into("b/", directory)), undefined);
  assert.equal(await read("b/"), original);
  const past = await client.snapshot(endVersion);
  assert.equal(await listed(past.scan({ prefix: "b/" })), original, "commit timestamps are kept");
});

test("encrypted files restore with their key, also one by one and the write file first", async () => {
  const { restore, read, original } = await shared();
  const cipherInfo = { cipherType: EncryptionMethod.AES192_CTR, cipherKey: randomBytes(24) };
  const { directory, files } = await fullBackup("encrypted", { cipherInfo });
  const decipher = createDecipheriv("aes-192-ctr", cipherInfo.cipherKey, files[0]!.cipherIv);
  const plain = decipher.update(readFileSync(join(directory, files[0]!.name)));
  assert.is((await entriesIn(plain)).length, 4);
  const request = { ...into("c/", directory), cipherInfo, isRawKv: true };
  const wrong = { ...request, cipherInfo: { ...cipherInfo, cipherKey: randomBytes(24) } };
  assert.match((await restore([files[1]!], request)) ?? "", "has not been downloaded yet");
  assert.match((await restore(files, wrong)) ?? "", "the encryption key is wrong");
  for (const file of files) assert.is(await restore([file], request), undefined);
  assert.equal(await read("c/"), original);
});

test("the same records in files that RocksDB wrote with zstd are restored", async () => {
  const { restore, read, original } = await shared();
  const writer = new RocksdbWriter();
  const { directory, files } = await fullBackup("zstd");
  const rewritten: File[] = [];
  for (const file of files) {
    const path = join(directory, file.name);
    const bytes = writer.write(await entriesIn(readFileSync(path)));
    writeFileSync(path, bytes);
    rewritten.push({ ...file, size: bytes.length });
  }
  assert.is(await restore(rewritten, into("d/", directory)), undefined);
  assert.equal(await read("d/"), original);
});

test("a damaged, missing or incomplete file is refused by name, and nothing is ingested", async () => {
  const { restore, read } = await shared();
  const { directory, files } = await fullBackup("damaged");
  const [values, writes] = [files.at(-2)!, files.at(-1)!];
  const refusal = (some: readonly File[]) => restore(some, into("e/", directory));
  assert.is(
    await refusal(files.filter((file) => file !== values)),
    `MultiIngest: ${writes.name} is damaged: its default file lacks the value of key 612f3237`,
  );
  assert.match((await refusal([{ ...writes, size: 7 }])) ?? "", `bytes instead of 7`);
  assert.match(
    (await refusal([{ ...writes, name: "x_write.sst" }])) ?? "",
    "x_write.sst is missing",
  );
  assert.match((await refusal([{ ...writes, name: "../full/x.sst" }])) ?? "", "name is not valid");
  const bytes = readFileSync(join(directory, values.name));
  bytes[20]! ^= 1;
  writeFileSync(join(directory, values.name), bytes);
  assert.is(
    await refusal(files),
    `MultiIngest: ${values.name} is damaged: the block at byte 0 has a wrong checksum`,
  );
  assert.equal(await read("e/"), []);
});

test("no file is ingested while another one that backupmeta lists is damaged", async () => {
  const { restore, read, original } = await shared();
  const cipherKey = randomBytes(16);
  const iv = randomBytes(16);
  const encrypt = (bytes: Uint8Array): Buffer =>
    createCipheriv("aes-128-ctr", cipherKey, iv).update(bytes);
  for (const [prefix, cipherInfo] of [
    ["v/", undefined],
    ["w/", { cipherType: EncryptionMethod.AES128_CTR, cipherKey }],
  ] as const) {
    const { directory, files } = await fullBackup(`listed-${prefix[0]}`, { cipherInfo });
    const write = (name: string, bytes: Uint8Array): void =>
      writeFileSync(join(directory, name), bytes);
    if (cipherInfo === undefined)
      write("backupmeta", BackupMeta.encode(BackupMeta.make({ files })));
    else {
      const fileIndex = MetaFile.make({ metaFiles: [File.make({ name: "list", cipherIv: iv })] });
      write("list", encrypt(MetaFile.encode(MetaFile.make({ dataFiles: files }))));
      write(
        "backupmeta",
        Buffer.concat([iv, encrypt(BackupMeta.encode(BackupMeta.make({ fileIndex })))]),
      );
    }
    const { name } = files[3]!;
    const intact = readFileSync(join(directory, name));
    write(name, intact.with(20, intact[20]! ^ 1));
    const request = { ...into(prefix, directory), cipherInfo };
    assert.match(
      (await restore(files.slice(0, 2), request)) ?? "",
      `MultiIngest: ${name} is damaged: the block at byte 0 has a wrong checksum; to restore the rest`,
    );
    assert.equal(await read(prefix), []);
    write(name, intact);
    assert.is(await restore(files, request), undefined);
    assert.equal(await read(prefix), original);
  }
});

test("a refused backup has enough errors to make BR give up, and writes nothing", async () => {
  const { backup, restore, client } = await shared();
  const outside = temporaryDirectory();
  const request = {
    storageBackend: local(join(root, "none")),
    endVersion: await client.timestamp(),
  };
  for (const [fields, message] of [
    [{ storageBackend: local(outside) }, "add it to backup.allowed-storage"],
    [{ storageBackend: undefined }, "only local:// and s3://"],
    [{ endVersion: 0n }, "end_version must be a timestamp"],
    [{ cipherInfo: { cipherType: EncryptionMethod.SM4_CTR, cipherKey: randomBytes(16) } }, "SM4"],
    [{ isRawKv: true, cf: "write" }, "only for the column family default"],
  ] as const) {
    const responses = await backup({ ...request, ...fields, context: Context.make() });
    assert.is(responses.length, 11);
    assert.match(responses[10]!.error?.msg ?? "", message);
  }
  assert.is(
    (await backup({ ...request, clusterId: 1234n }))[0]?.error?.detail?.case,
    "clusterIdError",
  );
  const file = File.make({ name: "a_write.sst", cf: "write" });
  assert.match((await restore([file], into("f/", outside))) ?? "", "is not allowed");
  assert.equal([readdirSync(outside), readdirSync(root).includes("none")], [[], false]);
});

test("an incremental backup has the puts and deletes since its start", async () => {
  const { backup, restore, read, client } = await shared();
  const full = await fullBackup("base");
  await client.transaction(async (txn) => {
    await txn.delete("a/10");
    await txn.delete("a/11");
    await txn.put("a/12", LONG);
  });
  // The record of a lock hides the delete below it from ordinary reads.
  await client.transaction((txn) => txn.lockKeys(["a/10"]), { pessimistic: true });
  const expected = await read("a/");
  const directory = join(root, "incremental");
  const versions = { startVersion: full.endVersion, endVersion: await client.timestamp() };
  const responses = await backup({
    ...SOURCE,
    ...versions,
    storageBackend: local(directory),
  });
  const { files } = responses[0]!;
  assert.equal(
    files.map(({ totalKvs }) => totalKvs),
    [1, 2],
  );
  assert.is(await restore(full.files, into("g/", full.directory)), undefined);
  assert.is(await restore(files, into("g/", directory)), undefined);
  assert.equal(await read("g/"), expected);
});

test("a scan of changes is refused once the GC safe point has passed their start", () => {
  const request = ScanRequest.make({ version: 9n, withTimestamps: true, changedAfter: 5n });
  assert.is(oldestOf({ method: "KvScan", request }), 5n);
  assert.is(oldestOf({ method: "KvScan", request: { ...request, changedAfter: 0n } }), 9n);
});

test("raw pairs keep their expiry, and a store without TTL refuses them", async () => {
  const directory = join(root, "raw");
  mkdirSync(directory);
  const store = await startBrStore({
    "backup.allowed-storage": [root],
    "storage.enable-ttl": true,
  });
  const { client, close } = connectRaw(store.pd);
  afterRun(close);
  await client.put("a/1", "lasting");
  await client.put("a/2", "expiring", { ttlSeconds: 5000 });
  const [response] = await store.backup({ isRawKv: true, storageBackend: local(directory) });
  const { files, apiVersion } = response!;
  assert.is(apiVersion, APIVersion.V1TTL);
  const [first] = await entriesIn(readFileSync(join(directory, files[0]!.name)));
  assert.is(
    dumpOf([first!]),
    dumpOf([{ key: Key("za/1"), value: keyToBytes(Key("lasting".padEnd(15, "\0"))) }]),
  );
  const request = { ...into("b/", directory), isRawKv: true };
  assert.is(await store.restore(files, request, { apiVersion }), undefined);
  assert.equal(await listed(client.scan({ prefix: "b/" })), ["1=lasting", "2=expiring"]);
  const ttl = (await client.ttl("b/2")) ?? 0;
  assert.ok(ttl > 4000 && ttl <= 5000, `${ttl}`);
  const refusal = await (await shared()).restore(files, request, { apiVersion });
  assert.match(refusal ?? "", "needs storage.enable-ttl = true");
});

test("on API V2, the keys of a keyspace are saved and restored", async () => {
  const store = await startBrStore({ "backup.allowed-storage": [root], "storage.api-version": 2 });
  const { client, close } = connectTxn(store.pd, { keyspace: "DEFAULT" });
  afterRun(close);
  await client.transaction((txn) => txn.put("a/1", LONG));
  const [oldKeyPrefix, newKeyPrefix] = [Key("x\0\0\0a/"), Key("x\0\0\0b/")];
  const request = {
    ...into("", join(root, "keyspace")),
    rewriteRule: RewriteRule.make({ oldKeyPrefix, newKeyPrefix }),
  };
  const range = { startKey: oldKeyPrefix, endKey: prefixEnd(oldKeyPrefix) };
  // PD splits the keyspaces off meanwhile.
  await waitFor("a backup and its restore succeed", 60_000, async () => {
    const [response] = await store.backup({
      ...request,
      ...range,
      endVersion: await client.timestamp(),
    });
    assert.equal([response?.error, response?.apiVersion], [undefined, APIVersion.V2]);
    assert.is(await store.restore(response!.files, request), undefined);
    return true;
  });
  assert.equal(await listed((await client.snapshot()).scan({ prefix: "b/" })), [`1=${LONG}`]);
});

test("only the configured directories, endpoints, buckets and prefixes are opened", () => {
  const endpoint = "http://127.0.0.1:9";
  const file = { "backup.allowed-storage": ["/mnt/br/", `s3://bucket/a/b?endpoint=${endpoint}/`] };
  assert.is(brProblem(file), undefined);
  const { allowed } = brSettings(file);
  const { signal } = new AbortController();
  const s3 = (fields: Partial<S3>) => {
    const keys = { accessKey: "id", secretAccessKey: "secret", forcePathStyle: true };
    const value = S3.make({ endpoint, bucket: "bucket", prefix: "a/b", ...keys, ...fields });
    return { backend: { case: "s3", value } } as const;
  };
  for (const backend of [
    local("/mnt/br"),
    local("/mnt/br/x"),
    s3({ prefix: "/a/b/c/" }),
    s3({ endpoint: "" }),
  ]) {
    assert.ok(openStorage(allowed, backend, signal));
  }
  for (const backend of [
    ...["/mnt/br2", "/mnt/br/../x", "mnt/br", ""].map(local),
    ...["a", "a/bc", "a/b/../c"].map((prefix) => s3({ prefix })),
    ...["http://127.0.0.1:8", `${endpoint}/x`, "http://me:secret@127.0.0.1:9"].map((other) =>
      s3({ endpoint: other }),
    ),
    s3({ bucket: "other" }),
  ]) {
    assert.throws(
      () => openStorage(allowed, backend, signal),
      ({ message }: Error) => /is not (allowed|valid)/.test(message) && !message.includes("secret"),
    );
  }
  for (const entry of [
    "relative",
    "s3://bucket",
    `s3://b?endpoint=${endpoint}&access-key=secret`,
  ]) {
    assert.match(
      brProblem({ "backup.allowed-storage": [entry] }) ?? "",
      /^entry 1 of [^:]+ must be/,
    );
  }
});

test("PD moves its oracle and takes temporary settings, and a store names its import threads", async () => {
  const { pd, statusAddress, client } = await shared();
  const post = async (path: string, body: object): Promise<number> =>
    (await fetch(`http://${pd}/pd/api/v1/${path}`, { method: "POST", body: JSON.stringify(body) }))
      .status;
  const ahead = (await client.timestamp()) + (60_000n << 18n) + 5n;
  assert.is(await post("admin/reset-ts", { tso: String(ahead) }), 200);
  assert.ok((await client.timestamp()) > ahead);
  await client.put("session", "v", { expireInMs: 1_800_000 });
  const later = String(ahead + (60_000n << 18n));
  assert.is(await post("admin/reset-ts", { tso: later }), 400);
  assert.is(await post("admin/reset-ts", { tso: later, "allow-early-expiry": true }), 200);
  await client.delete("session");
  assert.is(await post("admin/reset-ts", { tso: "1" }), 403);
  assert.is(await post("admin/reset-ts", { tso: "1", "force-use-larger": true }), 200);
  for (const tso of [String(ahead * 2n), String(2n ** 64n), "soon", 1]) {
    assert.is(await post("admin/reset-ts", { tso, "force-use-larger": true }), 400);
  }

  const limit = async (): Promise<unknown> => {
    const response = await fetch(`http://${pd}/pd/api/v1/config/schedule`);
    return ((await response.json()) as Record<string, unknown>)["merge-schedule-limit"];
  };
  const pause = { "schedule.merge-schedule-limit": 0 };
  assert.equal([await post("config?ttlSecond=300", pause), await limit()], [200, 0]);
  assert.is(await post("config", pause), 400);
  assert.equal([await post("config?ttlSecond=0", pause), await limit()], [200, 8]);
  assert.is(await post("config?ttlSecond=-1", pause), 400);
  assert.is(await post("config?ttlSecond=1", pause), 200);
  await waitFor("the setting expires", 60_000, async () => (await limit()) === 8);

  const config = await (await fetch(`http://${statusAddress}/config`)).json();
  assert.equal((config as Record<string, unknown>)["import"], {
    "num-threads": 2,
    "verify-backup-size": "16GiB",
  });
});

test.run();
