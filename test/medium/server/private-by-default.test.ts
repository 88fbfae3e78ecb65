/** What other users and other machines can reach under the default settings. */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { checkEmbedded } from "../../../cli/ctl/live/session.ts";
import { openPortProblem } from "../../../cli/server/open-ports.ts";
import { open } from "../../../embedded/index.ts";
import { directoryModeIn, fileModeIn } from "../../../runtime/file-modes.ts";
import { LogFile } from "../../../runtime/log-file.ts";
import { afterRun, suite } from "../../harness.ts";
import { needsUnix } from "../../rig/systems/needs.ts";

const test = suite("runtime: private by default");
const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const [UID, GID] = [process.geteuid?.() ?? 0, process.getegid?.() ?? 0];
/** Only root can give files away. */
const [OTHER_UID, OTHER_GID] = UID === 0 ? [4001, 4000] : [UID, GID];
const root = mkdtempSync(join(tmpdir(), "rutile-private-"));
afterRun(() => rmSync(root, { recursive: true }));

/** Makes a database, a backup and a log. Returns the distinct modes and owners of all entries. */
async function accessOfEntries(
  mode: number,
  mask: number,
  uid = UID,
  gid = GID,
): Promise<string[]> {
  needsUnix("file modes");
  const parent = mkdtempSync(join(root, "parent-"));
  chownSync(parent, uid, gid);
  chmodSync(parent, mode);
  const umask = process.umask(mask);
  try {
    const database = await open(join(parent, "a/database"));
    await database.client.put("key", "secret");
    await database.backup(join(parent, "b/backup"));
    await database.close();
    new LogFile(join(parent, "c/node.log"), { maxBytes: 1, maxDays: 0, maxBackups: 0 }).close();
  } finally {
    process.umask(umask);
  }
  assert.is(statSync(parent).mode & 0o7777, mode);
  const stats = readdirSync(parent, { recursive: true, encoding: "utf8" })
    .filter((name) => !name.endsWith(".gitignore"))
    .map((name) => statSync(join(parent, name)));
  return [
    ...new Set(stats.map((one) => `${(one.mode & 0o777).toString(8)} ${one.uid}:${one.gid}`)),
  ].sort((a, b) => (a < b ? -1 : 1));
}

const owned = (modes: readonly string[], uid = UID, gid = GID): string[] =>
  modes.map((mode) => `${mode} ${uid}:${gid}`);

test("a database, a backup and a log belong to the owner of their directory alone", async () => {
  const found = await accessOfEntries(0o755, 0o002, OTHER_UID, OTHER_GID);
  assert.equal(found, owned(["600", "700"], OTHER_UID, OTHER_GID));
});

test("in a directory that a group was given, they belong to that group too", async () => {
  const found = await accessOfEntries(0o770, 0o002, UID, OTHER_GID);
  assert.equal(found, owned(["660", "770"], UID, OTHER_GID));
});

test("the process's own group can read them at every depth under the usual umask", async () => {
  assert.equal(await accessOfEntries(0o770, 0o022), owned(["640", "750"]));
});

test("a command that may not enter a database's directory names the permission", () => {
  needsUnix("file modes");
  const dataDir = mkdtempSync(join(root, "closed-"));
  chmodSync(dataDir, 0);
  try {
    // Root may enter any directory.
    process.seteuid!(OTHER_UID);
    assert.throws(
      () => checkEmbedded({ dataDir, pd: "", timeout: 1 }),
      /cannot read .*: permission denied/,
    );
  } finally {
    process.seteuid!(UID);
    chmodSync(dataDir, 0o700);
  }
});

test("only a group that was singled out shares a directory", () => {
  for (const [path, mode, directory, file] of [
    [root, 0o1777, 0o700, 0o600],
    [root, 0o755, 0o700, 0o600],
    [root, 0o750, 0o750, 0o640],
    [process.env["HOME"] || "/", 0o750, 0o700, 0o600],
    [root, 0o2755, 0o750, 0o640],
    [root, 0o775, 0o770, 0o660],
  ] as const) {
    const access = { path, mode, uid: UID, gid: GID };
    assert.equal([directoryModeIn(access), fileModeIn(access)], [directory, file]);
  }
});

test("without TLS, only loopback is free, and only --insecure or RUTILE_INSECURE=1 opens more", () => {
  const allows = (host: string, flags = {}, env = {}): boolean =>
    openPortProblem([{ host, port: 1 }], undefined, flags, env) === undefined;
  for (const host of ["127.0.0.1", "127.3.2.1", "localhost", "::1", "0:0:0:0:0:0:0:1"])
    assert.ok(allows(host), host);
  for (const host of ["0.0.0.0", "::", "10.0.0.1", "node1", "127.0.0.1.invalid"]) {
    assert.not(allows(host) || allows(host, {}, { RUTILE_INSECURE: "0" }), host);
    assert.ok(allows(host, { insecure: true }) && allows(host, {}, { RUTILE_INSECURE: "1" }));
  }
});

test("a node that refuses an open port names both remedies, and has written nothing", () => {
  const cwd = mkdtempSync(join(root, "node-"));
  for (const line of [
    "pd-server --peer-urls=http://0.0.0.0:1 --advertise-peer-urls=http://127.0.0.1:1",
    "tikv-server --stores=2 --pd=127.0.0.1:1 --status-addr=0.0.0.0:1",
  ]) {
    const args = [CLI, ...line.split(" "), "--data-dir=data", "--log-file=log"];
    const { status, stderr } = spawnSync(process.execPath, args, { cwd, timeout: 60_000 });
    assert.match(String(stderr), /0\.0\.0\.0:1 without TLS.*Set up TLS.*RUTILE_INSECURE=1/);
    assert.equal([status, readdirSync(cwd)], [2, []]);
  }
});

test.run();
