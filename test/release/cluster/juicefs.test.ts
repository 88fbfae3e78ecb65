/**
 * JuiceFS on real clusters. `JUICEFS` is the path of a binary with the TiKV driver; without it the
 * tests are skipped. `juicefs sync` reads and writes the volume, so no mount is needed.
 */
import { execFile } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { regionOf } from "../../../bench/cluster/region.ts";
import { type Cluster, type ClusterPlan, startCluster } from "../../../bench/cluster/rutile.ts";
import { type Kind, KINDS } from "../../../chaos/faults/kinds.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { afterRun, counts, skip, suite } from "../../harness.ts";

const test = suite("cluster/juicefs");

const PATIENCE_MS = 600_000;
const MIB = 1 << 20;
const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
/** JuiceFS makes no raw write, takes no pessimistic lock, and commits by its prewrites. */
const INAPPLICABLE: readonly Kind[] = [
  "late-write",
  "partial-batch",
  "lost-lock",
  "cut-off",
  "rollback",
];
const MAX_SEEDS = 40;

const binary = (): string => process.env["JUICEFS"] || skip("JUICEFS is not set");

/** Returns the command's log, and rejects if it fails. `jfs://vol/` names the volume `meta`. */
async function juicefs(meta: string, ...args: string[]): Promise<string> {
  // By default `gc` skips the blocks of the last hour.
  const env = { ...process.env, vol: meta, JFS_GC_SKIPPEDTIME: "0" };
  const options = { env, timeout: PATIENCE_MS, maxBuffer: 64 * MIB };
  const { stderr } = await promisify(execFile)(binary(), ["--no-agent", ...args], options);
  return stderr;
}

function temporaryDirectory(): string {
  binary();
  const directory = mkdtempSync(join(tmpdir(), "rutile-juicefs-"));
  afterRun(() => {
    if (counts.failed > 0) console.log(`logs and data are kept in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}

async function clusterIn(directory: string, plan: Partial<ClusterPlan> = {}): Promise<Cluster> {
  mkdirSync(directory);
  const cluster = await startCluster({ pds: 1, stores: 1, ...plan, directory });
  afterRun(() => cluster.stop());
  return cluster;
}

function writeTree(root: string, files: number, bytes: number): void {
  for (let i = 0; i < files; i++) {
    const path = join(root, `d${i % 10}`, `f${i}`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, randomBytes(bytes));
  }
}

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    return entry.isDirectory() ? filesIn(path) : [path];
  });

const digestsOf = (root: string): string[] =>
  filesIn(root)
    .map(
      (path) =>
        `${relative(root, path)} ${createHash("md5").update(readFileSync(path)).digest("hex")}`,
    )
    .sort();

async function assertHolds(meta: string, source: string, copy: string): Promise<void> {
  await juicefs(meta, "sync", "jfs://vol/", `${copy}/`);
  assert.equal(digestsOf(copy), digestsOf(source));
}

test("a volume loses no file when its leader is killed under load, and is maintained", async () => {
  const files = 1000;
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  const cluster = await clusterIn(at("cluster"), { stores: 3 });
  const meta = `tikv://${cluster.endpoints}/vol`;
  await juicefs(meta, "format", "--storage", "file", "--bucket", at("objects"), meta, "vol");
  writeTree(at("source"), files, 3000);

  const copying = { isDone: false };
  const killLeader = async (): Promise<void> => {
    const hasBegun = (): boolean => copying.isDone || filesIn(at("objects")).length > files / 20;
    await waitFor("JuiceFS writes", PATIENCE_MS, () => Promise.resolve(hasBegun()));
    const store = cluster.storeAt((await regionOf(cluster.endpoints, EMPTY_KEY))!.leader!);
    await store.kill();
    assert.not(copying.isDone, "the kill interrupts the copy");
  };
  await Promise.all([
    juicefs(meta, "sync", `${at("source")}/`, "jfs://vol/").finally(() => (copying.isDone = true)),
    killLeader(),
  ]);
  await assertHolds(meta, at("source"), at("copy"));

  await juicefs(meta, "fsck", meta);
  await juicefs(meta, "fsck", "--path", "/", "--recursive", meta);
  assert.match(await juicefs(meta, "gc", "--delete", meta), `${files} valid`);
  const safePoints = await fetch(`http://${cluster.endpoints}/pd/api/v1/gc/safepoint`);
  assert.match(await safePoints.text(), "client-gc", "the built-in collector has paused");

  const loaded = `${meta}-loaded`;
  await juicefs(meta, "dump", "--binary", meta, at("dump"));
  await juicefs(loaded, "load", "--binary", loaded, at("dump"));
  await assertHolds(loaded, at("source"), at("loaded"));
  await cluster.stop();
});

test("fsck, gc and destroy list blocks in a region that is larger than a reply", async () => {
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  const metadata = await clusterIn(at("metadata"));
  // A reply of this store may have 64 MiB.
  const blocks = await clusterIn(at("blocks"), { storeConfig: 'memory-usage-limit = "256MiB"\n' });
  const meta = `tikv://${metadata.endpoints}/vol`;
  const storage = ["--storage", "tikv", "--bucket", blocks.endpoints];
  const uuid = /"UUID": "(.+)"/.exec(await juicefs(meta, "format", ...storage, meta, "vol"))?.[1];
  writeTree(at("source"), 25, 4 * MIB);
  await juicefs(meta, "sync", "--threads", "2", `${at("source")}/`, "jfs://vol/");

  assert.match(await juicefs(meta, "fsck", meta), "Found 25 blocks");
  // Its scan has no end key, and so finds the object with the volume's UUID too.
  assert.match(await juicefs(meta, "gc", meta), "scanned 26 objects");
  await assertHolds(meta, at("source"), at("copy"));
  assert.match(await juicefs(meta, "destroy", "--force", meta, uuid!), "has been destroyed");
  await Promise.all([metadata.stop(), blocks.stop()]);
});

test("a volume keeps all that was copied to it under each kind of fault", async () => {
  const directory = temporaryDirectory();
  writeTree(join(directory, "source"), 60, 3000);
  const shell = (script: string): string =>
    `set -e; export vol=tikv://$RUTILE_PD/vol; jfs() { "$JUICEFS" --no-agent "$@"; }; ${script}`;
  const setup = "rm -rf objects copy; jfs format --storage file --bucket $PWD/objects $vol vol";
  // A fault can fail a command. A directory is not copied again once that has succeeded.
  const copy = "for d in source/*; do until jfs sync $d/ jfs://vol/$d/; do sleep 1; done; done";
  const check = `jfs sync jfs://vol/source/ copy/; diff -r source copy
    jfs fsck $vol; jfs fsck --path / --recursive $vol`;
  let left = KINDS.filter((kind) => !INAPPLICABLE.includes(kind));
  for (let seed = 1; left.length > 0; seed++) {
    assert.ok(seed <= MAX_SEEDS, `these faults have not acted: ${left.join(", ")}`);
    const faults = [`--seed=${seed}`, `--faults=${left.join(",")}`, "--timeout=300"];
    const commands = [
      `--setup=${shell(setup)}`,
      `--check=${shell(check)}`,
      "sh",
      "-c",
      shell(copy),
    ];
    const options = { cwd: directory, env: { ...process.env, JUICEFS: resolve(binary()) } };
    const args = [CLI, "chaos", ...faults, ...commands];
    const { stdout } = await promisify(execFile)(process.execPath, args, options).catch(
      (error: { stdout: string; stderr: string }) => {
        if (error.stderr.includes("no fault acted in any seed")) return error;
        throw new Error(error.stdout + error.stderr);
      },
    );
    console.log(stdout.trim());
    left = left.filter((kind) => !new RegExp(`[( ]${kind} \\d`).test(stdout));
  }
});

test.run();
