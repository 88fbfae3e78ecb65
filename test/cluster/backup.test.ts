/**
 * `rutile backup` and `rutile restore` as processes. Later tests use the backups of earlier ones.
 */
import { spawnSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { type Cluster, startCluster } from "../../bench/cluster/rutile.ts";
import { connectRaw, connectTxn, type TxnClient } from "../../client/index.ts";
import { afterRun, skip, suite } from "../harness.ts";
import { makeCertificates } from "../rig/runtime/certificates.ts";
import { startSmallCluster } from "../rig/server/small-cluster.ts";
import { CLI, type Running, startCommand, until } from "../rig/cluster/backup-command.ts";

const test = suite("backup and restore commands");

const PATIENT = { timeoutMs: 120_000 };
const root = fs.mkdtempSync(join(tmpdir(), "rutile-backup-"));
afterRun(() => fs.rmSync(root, { recursive: true }));

type Site = Cluster & { readonly client: TxnClient };
let source: Site;
let target: Site;

const rutile = ({ endpoints }: Pick<Site, "endpoints">, line: string, ...more: string[]): Running =>
  startCommand([...line.split(" "), ...more, "--pd", endpoints], root);

/** A command that cannot finish, because it may open `file` only `opens` times. */
const stalled = ({ endpoints }: Site, line: string, file: string, opens: number): Running =>
  startCommand([...line.split(" "), "--pd", endpoints], root, {
    NODE_OPTIONS: `--import ${new URL("../rig/cluster/stall-open.js", import.meta.url).href}`,
    STALLED_FILE: file,
    ALLOWED_OPENS: `${opens}`,
  });

async function start(name: string, stores: number): Promise<Site> {
  const directory = join(root, name);
  fs.mkdirSync(directory);
  const cluster = await startCluster({ directory, pds: 1, stores });
  const { client, close } = connectTxn(cluster.endpoints);
  afterRun(async () => {
    close();
    await Promise.all([...cluster.stores, ...cluster.pds].map((node) => node.kill()));
  });
  return { ...cluster, client };
}

async function digestOf({ client }: Site, timestamp?: bigint): Promise<string> {
  const hash = createHash("sha256");
  for await (const { key, value } of (await client.snapshot(timestamp)).scan(PATIENT)) {
    hash.update(key).update(value);
  }
  return hash.digest("hex");
}

const filesOf = (name: string): string[] =>
  fs.existsSync(join(root, name)) ? fs.readdirSync(join(root, name)) : [];

/** The file with the highest keys. The names of a resumed backup's files are not in key order. */
function lastDataFile(name: string): string {
  const manifest = fs.readFileSync(join(root, name, "manifest.json"), "utf8");
  return (JSON.parse(manifest) as { files: { name: string }[] }).files.at(-1)!.name;
}

test("a backup under load survives Ctrl-C and kill -9, and keeps a second run out", async () => {
  [source, target] = await Promise.all([start("source", 1), start("target", 3)]);
  const { client } = source;
  for (let i = 10; i < 30; i++) {
    const value = randomBytes(i === 29 ? 7 << 20 : 1 << 20);
    await client.transaction((t) => t.put(`blob/${i}`, value), PATIENT);
  }
  for (const key of ["a", "z"]) await client.transaction((t) => t.put(key, ""), PATIENT);
  const done = new AbortController();
  const load = async (): Promise<void> => {
    for (let i = 0; !done.signal.aborted; i++) {
      await client.transaction(async (t) => {
        for (const key of ["a", `row/${i + 5}`, "z"]) await t.put(key, `${i}`);
        await t.delete(`row/${i}`);
      }, PATIENT);
      await sleep(100);
    }
  };
  const loading = load();
  try {
    const first = rutile(source, "backup full");
    await until(first, () => filesOf("full").includes("plan.json"));
    first.child.kill("SIGSTOP");
    await rutile(source, "backup full --resume").ends(4, "is in use by another process");
    first.child.kill("SIGINT");
    first.child.kill("SIGCONT");
    await first.ends(130, "interrupted");
    const second = stalled(source, "backup full --resume", "manifest.json.tmp", 0);
    await until(second, () => filesOf("full").some((name) => name.endsWith(".data")));
    second.child.kill("SIGKILL");
    await second.ends("SIGKILL");
    await rutile(target, "restore full").ends(1, "is incomplete");
    await rutile(source, "backup full --resume --verify").ends(0, /full backup in .*, verified/);
    assert.equal(
      filesOf("full").filter((name) => !name.endsWith(".data")),
      ["cluster.json", "manifest.json"],
    );
    await client.transaction((t) => t.delete("blob/20"), PATIENT);
    await rutile(source, "backup next --base full").ends(0, /and [1-9] deletes?, \d+ B in/);
  } finally {
    done.abort();
    await loading;
  }
});

test("a damaged base is refused before anything is written", async () => {
  const empty = await digestOf(target);
  const last = lastDataFile("full");
  const path = join(root, "full", last);
  const bytes = fs.readFileSync(path);
  const middle = bytes.length >> 1;
  fs.writeFileSync(path, bytes.with(middle, bytes[middle]! ^ 1));
  await rutile(target, "restore next").ends(1, `${last} fails its checksum`);
  fs.truncateSync(path, 50);
  await rutile(target, "backup next --verify-only").ends(1, `${last} has 50 of`);
  fs.writeFileSync(path, bytes);
  assert.is(await digestOf(target), empty);
});

test("a killed restore into a larger cluster resumes, and gives the snapshot", async () => {
  // It opens the file once for its checksum. The blobs before that file fill one upload.
  const first = stalled(target, "restore next", `full/${lastDataFile("full")}`, 1);
  await until(first, async () => (await (await target.client.snapshot()).get("a")) !== undefined);
  first.child.kill("SIGKILL");
  await first.ends("SIGKILL");
  assert.is(await (await target.client.snapshot()).get("z"), undefined);
  await rutile(target, "restore next").ends(4, "the target is not empty");
  await rutile(target, "restore next --resume --verify").ends(0, "already present; verified");
  const summary = await rutile(source, "backup next --verify-only --json --quiet").ends(0);
  const { timestamp } = JSON.parse(summary) as { timestamp: string };
  assert.is(await digestOf(target), await digestOf(source, BigInt(timestamp)));
});

test("a used directory and bad flags are refused", async () => {
  const before = filesOf(".");
  await Promise.all([
    rutile(source, "backup full").ends(4, "already holds a backup"),
    rutile(source, "backup . --resume").ends(4, "is not empty"),
    rutile(source, "backup new --base nothing").ends(1, "holds no backup"),
    rutile(source, "backup new --start b --end a").ends(2, "the key range is empty"),
  ]);
  assert.equal(filesOf("."), before);
});

test("a backup that fills its disk resumes when there is room", () => {
  if (spawnSync("unshare", ["-Urm", "true"]).status !== 0) skip("unshare is not available");
  const script = `mkdir disk && mount -t tmpfs -o size=14m tmpfs disk || exit
    head -c 6000000 /dev/zero > disk/other; "$@"; rm disk/other; "$@" --resume --verify`;
  const command = [process.execPath, CLI, "backup", "disk/b", "--prefix", "blob/1"];
  const args = ["-Urm", "sh", "-c", script, "sh", ...command, "--pd", source.endpoints];
  const { stdout, stderr } = spawnSync("unshare", args, { cwd: root, encoding: "utf8" });
  assert.match(stderr, /error: cannot write .*no space left.*--resume/, stderr);
  assert.match(stdout, "10 transactional keys", stderr);
});

test("raw data keeps its expiry, over TLS", async () => {
  const certificates = await makeCertificates();
  const { ca, cert, key } = certificates;
  const own = { "security.cert-path": cert, "security.key-path": key };
  const cluster = await startSmallCluster({
    pd: { ...own, "security.cacert-path": ca },
    tikv: { ...own, "security.ca-path": ca, "storage.enable-ttl": true },
  });
  const tls = { ca: fs.readFileSync(ca), cert: fs.readFileSync(cert), key: fs.readFileSync(key) };
  const { client, close } = connectRaw(cluster.pd, { tls });
  const secure = (line: string): Running =>
    rutile({ endpoints: cluster.pd }, line, "--cacert", ca, "--cert", cert, "--key", key);
  try {
    await client.put("session", "1", { ttlSeconds: 1000, ...PATIENT });
    await secure("backup raw").ends(0, "1 raw key");
    await secure("restore raw --add-prefix copy/ --verify").ends(0, "restored 1 key");
    const [original = 0, copy = 0] = [
      await client.ttl("session"),
      await client.ttl("copy/session"),
    ];
    assert.ok(copy > 800 && copy <= original, `${copy} s for ${original} s`);
  } finally {
    close();
    await cluster.stop();
    certificates.remove();
  }
});

test.run();
