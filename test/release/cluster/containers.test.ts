import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { lockDirectory } from "../../../runtime/files/lock.ts";
import { skip, suite } from "../../harness.ts";

const test = suite("data directories in containers");

const CONTAINER = ["-Urpf", "--mount-proc", "--kill-child"];
const LOCK = new URL("../../../runtime/files/lock.js", import.meta.url).href;

/** The path is longer than a socket address. */
async function inDirectory(body: (directory: string) => void | Promise<void>): Promise<void> {
  if (spawnSync("unshare", [...CONTAINER, "true"]).status !== 0) skip("unshare is not available");
  const directory = mkdtempSync(join(tmpdir(), `rutile-${"x".repeat(120)}`));
  try {
    await body(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Locks in a new PID namespace, and exits without unlocking when its input ends. */
const locker = (directory: string): string[] => [
  ...CONTAINER,
  process.execPath,
  "--input-type=module",
  "-e",
  `import { lockDirectory } from ${JSON.stringify(LOCK)};
   console.log(lockDirectory(process.argv[1]).detail ?? "locked");
   process.stdin.resume().on("end", () => process.exit());`,
  directory,
];
const tryLock = (directory: string): string =>
  String(spawnSync("unshare", locker(directory)).stdout);

test("the lock holds between containers, and ends with its process", () =>
  inDirectory(async (directory) => {
    const holder = spawn("unshare", locker(directory));
    try {
      assert.is(String(await once(holder.stdout, "data")), "locked\n");
      assert.match(tryLock(directory), "is in use by another process");
      assert.not(lockDirectory(directory).ok);
      // Without its socket, the claim is like one of release 0.1.0.
      const [, socket] = readdirSync(directory);
      rmSync(join(directory, socket!));
      assert.not(lockDirectory(directory).ok);
    } finally {
      holder.stdin.end();
      await once(holder, "exit");
    }
    assert.equal([tryLock(directory), tryLock(directory)], ["locked\n", "locked\n"]);
  }));

test("a container respects the claim of release 0.1.0 outside it", () =>
  inDirectory((directory) => {
    const locked = lockDirectory(directory);
    const [claim] = readdirSync(directory);
    if (locked.ok) locked.lock.release();
    writeFileSync(join(directory, claim!), `process ${process.pid} uses this directory\n`);
    assert.match(tryLock(directory), "of release 0.1.0 outside this container");
  }));

const onSmallDisk = (file: string, expected: string): ReturnType<typeof inDirectory> =>
  inDirectory((directory) => {
    const disk = join(directory, "disk");
    mkdirSync(disk);
    const script = fileURLToPath(new URL(`../../rig/cluster/${file}`, import.meta.url));
    const command = 'mount -t tmpfs -o size=220m tmpfs "$2" && exec "$0" "$1" "$2" "$3"';
    const args = [...CONTAINER, "sh", "-c", command, process.execPath, script, disk, directory];
    const { stdout, stderr } = spawnSync("unshare", args, {
      timeout: 240_000,
      killSignal: "SIGKILL",
    });
    assert.is(String(stdout), expected, String(stderr));
  });

test("on a disk without a free byte nodes start, deletes work and writes resume", () =>
  onSmallDisk("full-disk-run.js", "writes resumed\n"));

test("an encrypted store restarts and serves reads while another program keeps its disk full", () =>
  onSmallDisk("encrypted-full-disk-run.js", "reads resumed\n"));

test.run();
