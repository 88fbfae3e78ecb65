/** Restores in which the stores take whole data files. */
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { locator } from "../../../cli/backup/restored-files.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { chainFiles } from "../../../backup/core/chain-files.ts";
import type { Chain } from "../../../backup/core/chain.ts";
import { ClusterData } from "../../../backup/core/cluster-data.ts";
import { FileUploads, type RestoreWays } from "../../../backup/core/file-uploads.ts";
import type { Run } from "../../../backup/core/ports.ts";
import { restoreBackup, type RestoreRequest } from "../../../backup/core/restore.ts";
import { KeyRange, UploadedFile } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { regionErrorReply, serverIsBusy } from "../../../engine/region/errors.ts";
import { BackupDirectory } from "../../../backup/node/directory.ts";
import { BackupKey } from "../../../backup/node/encryption.ts";
import { afterRun, suite } from "../../harness.ts";
import { entry, messageOf, writeBackup } from "../../rig/backup/fixtures.ts";
import { Site } from "../../rig/backup/site.ts";

const test = suite("backup: restores from whole files");
const root = realpathSync(mkdtempSync(join(tmpdir(), "rutile-file-uploads-")));
afterRun(() => Promise.resolve(rmSync(root, { recursive: true })));
const site = new Site({
  pd: { "keyspace.pre-alloc": ["shop"] },
  tikv: { "storage.api-version": 2, "backup.allowed-storage": [join(root, "allowed")] },
});

/** Four files. The value of `b` has expired. */
const ENTRIES = "abcdefgh".split("").map((key) => entry(key, key.repeat(9), key === "b" ? 5 : 0));

const LIVE = "acdefgh".split("").map((key) => `${key}=${key.repeat(9)}`);

/** Each restore is verified, in a keyspace. */
async function restore(
  chain: Chain,
  prefix: string,
  request: Partial<RestoreRequest> = {},
  host: Pick<Run, "locate"> = {},
): Promise<RestoreWays & { keys: number; bytes: number; expired: number }> {
  let ways: RestoreWays | undefined;
  const onWays = (taken: RestoreWays): void => void (ways = taken);
  const fields = { chain, addPrefix: Key(prefix), keyspace: "shop", resume: false, verify: true };
  const { keys, bytes, expired } = await site.run((run) =>
    restoreBackup({ ...run, ...host }, { ...fields, onWays, ...request }),
  );
  return { ...ways!, keys, bytes, expired };
}

test("only the files that an incremental backup changes are merged", async () => {
  const full = await writeBackup(site.volume.directory("full"), ENTRIES);
  const base = { path: "full", sha256: full.sha256 };
  const next = await writeBackup(site.volume.directory("next"), [entry("d")], { base });
  const whole = await restore([full], "1/");
  assert.equal([whole.sent, whole.refused, whole.keys, whole.bytes], [4, 0, 8, 8 * 12]);
  assert.is(whole.expired, 1);
  const merged = await restore([next, full], "2/");
  assert.equal([merged.sent, merged.merged, merged.refused, merged.keys], [3, 1, 0, 7]);
  const cut = await restore([full], "3/", { range: { start: Key("d"), end: Key("h") } });
  assert.equal([cut.sent, cut.refused, cut.keys], [3, 0, 4]);
  assert.equal((await site.read("3/", "shop")).map((pair) => pair[0]).join(""), "defg");
});

test("a file without a key in the restored range is no failure", async () => {
  const full = await writeBackup(site.volume.directory("gap"), ENTRIES);
  const ways = await restore([full], "gap/", { range: { start: Key("c1"), end: Key("c2") } });
  assert.equal([ways.sent, ways.refused, ways.keys], [1, 0, 0]);
  assert.equal(await site.read("gap/", "shop"), []);
});

test("the last file of an upload waits for as long as a busy store may need", async () => {
  const full = await writeBackup(site.volume.directory("large"), ENTRIES.slice(0, 2));
  const waits: number[] = [];
  await site.run(async (run) => {
    const data = new ClusterData(run, { ...full, keyspace: "shop" });
    const { transport } = data.cluster.ports;
    const tikv = transport.tikv.bind(transport);
    transport.tikv = (address, call, options) => {
      if (call.method === "KvImport") waits.push(options.timeoutMs);
      return tikv(address, call, options);
    };
    const files = [{ ...full.files[0]!, dataBytes: 24_000_000 }];
    const uploads = await FileUploads.open(data, [{ ...full, files }], Key("slow/"));
    const filesFor = () => chainFiles(run, [{ ...full, files }], full);
    assert.equal(await uploads!.upload(full, filesFor, await data.now(), () => undefined), []);
  });
  assert.is(waits.at(-1), 140_000);
});

const locate = locator({} as never, () => true);
const at = (path: string, key?: BackupKey): BackupDirectory =>
  new BackupDirectory(join(root, path), undefined, key);

test("stores check and read the files of an allowed directory, and the command none", async () => {
  for (const [i, key] of [undefined, new BackupKey(new Uint8Array(32).fill(7))].entries()) {
    const backup = await writeBackup(at(`allowed/${i}`, key), ENTRIES);
    // The command's own directory is empty.
    const host = { locate: () => locate(backup.directory) };
    const chain = [{ ...backup, directory: site.volume.directory("empty") }] as const;
    const ways = await restore(chain, `read${i}/`, { verify: false }, host);
    assert.equal([ways.read, ways.sent, ways.refused, ways.problem], [4, 0, 0, undefined]);
    assert.equal(await site.read(`read${i}/`, "shop"), LIVE);
  }
});

test("files pass through the command if a store may not read them, or finds others", async () => {
  const backup = await writeBackup(at("other"), ENTRIES);
  await writeBackup(at("allowed/different"), ENTRIES, { id: "else" });
  for (const [seen, problem] of [
    ["other", "backup.allowed-storage"],
    ["allowed/missing", "is not shared"],
    ["allowed/different", "finds another"],
  ] as const) {
    const ways = await restore([backup], `${seen}/`, {}, { locate: () => locate(at(seen)) });
    assert.equal([ways.read, ways.sent, ways.refused], [0, 4, 0]);
    assert.match(ways.problem!, problem);
  }
});

test("a busy store is asked to check the next file too", async () => {
  const backup = await writeBackup(at("allowed/busy"), ENTRIES);
  await site.run(async (run) => {
    const data = new ClusterData(run, { ...backup, keyspace: "shop" });
    Object.assign(run, { locate });
    const uploads = (await FileUploads.open(data, [backup], Key("busy/")))!;
    const { transport } = data.cluster.ports;
    const tikv = transport.tikv.bind(transport);
    transport.tikv = () => {
      transport.tikv = tikv;
      const reply = regionErrorReply("KvImport", serverIsBusy("its memory is full", 100));
      return Promise.resolve({ ok: true, reply });
    };
    assert.is(await uploads.isIntact(backup, backup.files[0]!), false);
    assert.is(await uploads.isIntact(backup, backup.files[1]!), true);
  });
});

test("a file that a store checks must match the manifest before anything is written", async () => {
  const backup = await writeBackup(at("allowed/checked"), ENTRIES);
  const files = backup.files.with(3, { ...backup.files[3]!, puts: 1 });
  const restoring = restore([{ ...backup, files }], "bad/", {}, { locate });
  assert.match(await messageOf(restoring), "000004.data does not match the manifest");
  assert.equal(await site.read("bad/", "shop"), []);
});

test("a store refuses a file with a wrong range or content", async () => {
  const send = async (startLength: number, endKey: string): Promise<string> => {
    const { error } = await site.call("KvImport", "t", {
      commitVersion: await site.txn((client) => client.timestamp(), "shop"),
      upload: { uuid: "0".repeat(16), offset: 0, last: true },
      range: KeyRange.make({ startKey: Key("t1"), endKey: Key(endKey) }),
      file: UploadedFile.make({ content: new Uint8Array(99), startLength }),
    });
    return error;
  };
  assert.match(await send(3, "t2"), "range of the data file is invalid");
  assert.match(await send(0, "t0"), "range of the data file is invalid");
  assert.match(await send(0, "t2"), "cannot be ingested as tables");
  assert.match(await send(0, "z"), "API version");
});

test.run();
