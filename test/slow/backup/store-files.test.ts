/** Data files that the stores make, and incremental backups that read only the changes. */
import * as fc from "fast-check";
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { describeWays, storeLocation } from "../../../cli/backup/store-files.ts";
import { Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { type Chain, checkFiles } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import type { Entries } from "../../../backup/core/entries.ts";
import type { BackupRequest } from "../../../backup/core/plan.ts";
import type { Ways } from "../../../backup/core/store-files.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { BackupKey, isEncryptedFile } from "../../../backup/node/encryption.ts";
import { afterRun, suite } from "../../harness.ts";
import { failure, FakeS3 } from "../../rig/objects/fake-s3.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";
import { prefixed, Site } from "../../rig/backup/site.ts";
import { readChain } from "../../../sim/workloads/backup/directory.ts";
import { replaceOneFile } from "../../../sim/workloads/backup/other-history.ts";

const test = suite("backup: files by the stores");
const root = realpathSync(mkdtempSync(join(tmpdir(), "rutile-store-files-")));
const s3 = await FakeS3.start();
const allowed = [join(root, "allowed"), `s3://db/allowed?endpoint=${s3.endpoint}`];
const site = new Site({ tikv: { "backup.allowed-storage": allowed } });
afterRun(() => Promise.resolve(rmSync(root, { recursive: true })));

/** Each backup is verified against the cluster. */
async function backUp(path: string, request: Partial<BackupRequest>): Promise<[Chain, Ways]> {
  let ways: Ways | undefined;
  const chain = await site.backup(path, { ...request, onWays: (taken) => void (ways = taken) });
  await site.run((run) => checkFiles(run, chain, chain[0]));
  return [chain, ways!];
}

function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

const rows = (prefix: string): string[] =>
  Array.from({ length: 9 }, (_, i) => `${prefix}${i}=${`${i}`.repeat(i % 3 === 0 ? 300 : 9)}`);

test("a store writes files only to an allowed directory that holds the plan", async () => {
  await site.write(rows("w/"));
  const waysTo = async (path: string, seen: string, key?: BackupKey): Promise<Ways> => {
    const [directory, shared] = [path, seen].map(
      (one) => new BackupDirectory(join(root, one), undefined, key),
    );
    const location = storeLocation(shared!, {} as never, true);
    return (await backUp(path, { directory: directory!, location, range: prefixed("w/") }))[1];
  };
  const key = new BackupKey(new Uint8Array(32).fill(7));
  for (const ways of [
    await waysTo("allowed/plain", "allowed/plain"),
    await waysTo("allowed/secret", "allowed/secret", key),
  ]) {
    assert.ok(ways.written > 2);
    assert.equal([ways.sent, ways.scanned, ways.problem], [0, 0, undefined]);
  }
  for (const name of readdirSync(join(root, "allowed/secret")))
    assert.ok(isEncryptedFile(readFileSync(join(root, "allowed/secret", name))));
  const refused = await waysTo("other", "other");
  const unshared = await waysTo("allowed/here", "allowed/there");
  assert.match(refused.problem!, "backup.allowed-storage");
  assert.not.match(describeWays(refused, false).join(), "is not allowed");
  assert.match(describeWays(unshared, false).join(), "is not shared");
  assert.match(unshared.problem!, "is not shared");
  assert.equal([refused.written, unshared.written, refused.sent > 2], [0, 0, true]);
  assert.equal(readdirSync(join(root, "allowed")).sort(), ["here", "plain", "secret"]);
  assert.match(
    storeLocation(new BackupDirectory(root, undefined, key), {} as never, false) as string,
    "TLS",
  );
});

test("the stores' files of raw data hold what a scan of its rows finds", async () => {
  const tikv = { "storage.api-version": 2, "backup.allowed-storage": allowed } as const;
  const v2 = new Site({ pd: { "keyspace.pre-alloc": ["shop"] }, tikv });
  const key = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 9, size: "max" });
  const change = fc.tuple(key, fc.constantFrom(undefined, 0, 9, 300), fc.constantFrom(0, 1000));
  const listed = async (entries: Entries): Promise<unknown[]> => {
    const found: unknown[] = [];
    for await (const chunk of entries)
      found.push(...chunk.map((one) => [one.key, keyFromBytes(one.value!), one.expiresAt]));
    return found;
  };
  let count = 0;
  const check = async (
    changes: (readonly [string, number | undefined, number])[],
  ): Promise<void> => {
    for (const [one, keyspace, prefix] of [
      [site, undefined, "raw/"],
      [v2, "shop", ""],
    ] as const) {
      await one.raw(async (client) => {
        for (const [text, length, ttl] of changes) {
          const bytes = keyToBytes(Key(`${prefix}${text}.`));
          const options = { ttlSeconds: one === v2 ? ttl : 0 };
          if (length === undefined) await client.delete(bytes);
          else await client.put(bytes, `${count++}`.repeat(length).slice(0, length), options);
        }
      }, keyspace);
      const directory = new BackupDirectory(join(root, `allowed/raw/${count++}`));
      const location = storeLocation(directory, {} as never, true);
      let ways: Ways | undefined;
      const onWays = (taken: Ways): void => void (ways = taken);
      const scope = { mode: "raw", keyspace, range: prefixed(prefix) } as const;
      const chain = await one.backup("", { ...scope, directory, location, onWays });
      assert.equal([ways!.written > 0, ways!.sent, ways!.scanned], [true, 0, 0]);
      const scanned = await one.run((run) =>
        listed(new ClusterData(run, chain[0]).scan(chain[0], chain[0].timestamp)),
      );
      assert.equal(await listed(readChain(chain, chain[0], sha256)), scanned);
    }
  };
  await fc.assert(fc.property(fc.array(change, { minLength: 6 }), check), { numRuns: 2 });
});

const inS3 = (prefix: string): BackupDirectory =>
  new BackupDirectory(`s3://db/${prefix}`, (_, path) => s3.open({ prefix: path }));

test("a store writes to S3 with its own credentials, or sends the files", async () => {
  await site.write(rows("s/"));
  const waysTo = async (prefix: string): Promise<Ways> => {
    const directory = inS3(prefix);
    const location = storeLocation(directory, { s3Endpoint: s3.endpoint } as never, false);
    return (await backUp(prefix, { directory, location, range: prefixed("s/") }))[1];
  };
  const { env } = process;
  process.env = { AWS_ACCESS_KEY_ID: "store-id", AWS_SECRET_ACCESS_KEY: "store-secret" };
  try {
    const written = await waysTo("allowed/1");
    assert.equal([written.written > 2, written.sent], [true, 0]);
    s3.intercept = ({ headers }) =>
      headers.authorization!.includes("store-id") ? failure(403, "AccessDenied") : undefined;
    const denied = await waysTo("allowed/2");
    assert.equal([denied.written, denied.sent], [0, written.written]);
    assert.match(denied.problem!, "AccessDenied");
  } finally {
    process.env = env;
  }
});

test("of two runs in S3, only the first to end writes a manifest, and its files stay", async () => {
  await site.write(rows("t/"));
  const request = { directory: inS3("both"), range: prefixed("t/") };
  const [resume, paused] = [latch(), latch()];
  let later: Promise<string> | undefined;
  // The second run begins before the first has written a file, and writes when that has ended.
  const directory = inS3("both");
  const write = directory.write.bind(directory);
  directory.write = (name, bytes) => (paused.open(), resume.opened.then(() => write(name, bytes)));
  const onPlanned = async (): Promise<void> => {
    later = messageOf(site.backup("both", { ...request, directory, resume: true }));
    await paused.opened;
  };
  const first = await site.backup("both", { ...request, onPlanned });
  resume.open();
  assert.match(await later!, "manifest.json");
  await site.run((run) => checkFiles(run, first, first[0]));
});

test("an incremental backup lists the changes, unless a range deletion hides some", async () => {
  await site.write(rows("i/"));
  const [full] = await backUp("full", { range: prefixed("i/") });
  await site.write(["i/1=new", "i/3", `i/9=${"9".repeat(300)}`]);
  const [first, ways] = await backUp("first", { bases: [full[0].directory] });
  const sum = (chain: Chain, field: "puts" | "deletes"): number =>
    chain[0].files.reduce((total, file) => total + file[field], 0);
  assert.equal([sum(first, "puts"), sum(first, "deletes"), ways.scanned], [2, 1, 0]);
  await site.call("KvDeleteRange", "i/5", { startKey: Key("i/5"), endKey: Key("i/7") });
  const [second, after] = await backUp("second", { bases: [first[0].directory] });
  assert.equal([sum(second, "puts"), sum(second, "deletes"), after.scanned], [0, 2, 1]);
});

test("a resumed backup replaces the files of another history, and leaves a mark", async () => {
  await site.write(rows("m/"));
  let bases: BackupRequest["bases"] = [];
  for (const path of ["resumed full", "resumed incremental"]) {
    await site.write(rows("m/").map((row) => row + path));
    await site.interruptedBackup(path, { range: prefixed("m/"), bases });
    replaceOneFile(site.volume.files(path), sha256);
    const outdated: number[] = [];
    const onOutdated = (count: number): void => void outdated.push(count);
    const [[base]] = await backUp(path, { resume: true, verify: false, onOutdated });
    bases = [base.directory];
    const [, ways] = await backUp(`after ${path}`, { bases });
    assert.equal([outdated, ways.scanned], [[1], 0]);
  }
});

test("a resumed backup removes a file that a store has written twice", async () => {
  await site.write(rows("r/"));
  await site.interruptedBackup("twice", { range: prefixed("r/") });
  const files = site.volume.files("twice");
  files.set("000077.data", files.get("000001.data")!);
  const [[backup]] = await backUp("twice", { resume: true });
  const names = [...backup.files.map(({ name }) => name), "manifest.json"];
  assert.equal([...files.keys()].sort(), names.sort());
});

test.run();
