/** Keys, certificates and exports are durable before they are used or reported. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import * as assert from "uvu/assert";
import { createAuthority } from "../../../server/certificates/authority.ts";
import { open } from "../../../embedded/index.ts";
import { readKeyFile } from "../../../runtime/encryption/key-file.ts";
import { afterRun, suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";

const test = suite("runtime/durable files");

const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "rutile-durable-")));
afterRun(() => fs.rmSync(root, { recursive: true }));

async function withSync<T>(fsyncSync: (fd: number) => void, work: () => T): Promise<T> {
  const original = fs.fsyncSync;
  fs.fsyncSync = fsyncSync;
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    fs.fsyncSync = original;
    syncBuiltinESMExports();
  }
}

/** What `work` syncs below the root: a file's path, or a directory's path and entries. */
async function syncsOf(work: () => unknown): Promise<string> {
  needsLinux("/proc");
  const synced: string[] = [];
  await withSync((fd) => {
    const path = fs.readlinkSync(`/proc/self/fd/${fd}`);
    if (!path.startsWith(`${root}/`)) return;
    const entries = fs.fstatSync(fd).isFile() ? "" : `[${fs.readdirSync(path).join()}]`;
    synced.push(relative(root, path) + entries);
  }, work);
  return synced.join(" ");
}

function writeKey(folder: string): string {
  fs.mkdirSync(join(root, folder), { recursive: true });
  fs.writeFileSync(join(root, folder, "key"), "ab".repeat(32));
  return join(root, folder, "key");
}

test("reading a key syncs it, and the directories of its link and its target", async () => {
  const synced = await syncsOf(() => {
    fs.mkdirSync(join(root, "etc"));
    fs.symlinkSync(writeKey("keys/new"), join(root, "etc/link"));
    readKeyFile(join(root, "etc/link"));
  });
  assert.is(synced, "keys/new/key etc[link] keys/new[key] keys[new]");
});

test("a key is refused if its sync fails, but not if its file system has no sync", async () => {
  const path = writeKey("failing");
  const readWith = (code: string): Promise<Uint8Array | string> =>
    withSync(
      () => {
        throw Object.assign(new Error(code), { code, syscall: "fsync" });
      },
      () => readKeyFile(path),
    );
  assert.match(String(await readWith("EIO")), "cannot sync the key file");
  for (const code of ["EROFS", "EINVAL"]) assert.instance(await readWith(code), Uint8Array);
});

test("certificates are synced before their renames, and their directory afterwards", async () => {
  assert.match(
    await syncsOf(() => createAuthority(join(root, "certs"), 1)),
    /^certs\/ca-key\.pem\.\w+ certs\/ca\.pem\.\w+ certs\[ca-key\.pem,ca\.pem\]$/,
  );
});

test("an export syncs its final name", async () => {
  await (await open(join(root, "db"))).close();
  fs.mkdirSync(join(root, "out"));
  const ctl = ctlWith(join(root, "out/all.jsonl"), `--data-dir=${join(root, "db")}`);
  assert.match(await syncsOf(() => ctl.says("export", /^0 /)), "out[all.jsonl]");
});

test.run();
