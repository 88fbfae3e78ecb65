/** Data files that the stores make, and incremental backups that read only the changes. */
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { storeLocation } from "../../admin/backup/store-files.ts";
import { Key } from "../../engine/base/bytes.ts";
import { type Chain, checkFiles } from "../../engine/client/backup/chain.ts";
import type { BackupRequest } from "../../engine/client/backup/plan.ts";
import type { Ways } from "../../engine/client/backup/store-files.ts";
import { BackupDirectory } from "../../runtime/backup/directory.ts";
import { BackupKey, isEncryptedFile } from "../../runtime/backup/encryption.ts";
import { afterRun, suite } from "../harness.ts";
import { prefixed, Site } from "./site.ts";

const test = suite("backup: files by the stores");
const root = realpathSync(mkdtempSync(join(tmpdir(), "rutile-store-files-")));
const site = new Site({ tikv: { "backup.allowed-storage": [join(root, "allowed")] } });
afterRun(() => Promise.resolve(rmSync(root, { recursive: true })));

/** Each backup is verified against the cluster. */
async function backUp(path: string, request: Partial<BackupRequest>): Promise<[Chain, Ways]> {
  let ways: Ways | undefined;
  const chain = await site.backup(path, { ...request, onWays: (taken) => void (ways = taken) });
  await site.run((run) => checkFiles(run, chain, chain[0]));
  return [chain, ways!];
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
  assert.match(unshared.problem!, "is not shared");
  assert.equal([refused.written, unshared.written, refused.sent > 2], [0, 0, true]);
  assert.equal(readdirSync(join(root, "allowed")).sort(), ["here", "plain", "secret"]);
  assert.match(
    storeLocation(new BackupDirectory(root, undefined, key), {} as never, false) as string,
    "TLS",
  );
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
