/** A node keeps to the directory that it has locked, and the lock ends with its thread. */
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import * as assert from "uvu/assert";
import { pinDirectory } from "../../../runtime/files/directory.ts";
import { openDisk } from "../../../runtime/files/disk.ts";
import { lockDirectory, probeLocks, useOf } from "../../../runtime/files/lock.ts";
import { DirectoryReader } from "../../../runtime/files/reader.ts";
import { DirectoryWriter } from "../../../runtime/files/writer.ts";
import { afterRun, suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("pinned directories");

const root = mkdtempSync(join(tmpdir(), "rutile-pinned-"));
afterRun(() => rmSync(root, { recursive: true }));
const scratch = (): string => mkdtempSync(join(root, "data-"));

test("a disk whose directory is replaced touches neither the files nor the lock of the new one", async () => {
  needsLinux("/proc");
  const path = scratch();
  const first = openDisk(path);
  assert.ok(first.ok);
  renameSync(path, `${path}-moved`);
  const second = openDisk(path);
  assert.ok(second.ok);
  writeFileSync(join(path, "table-1"), "of the second");
  const before = readdirSync(path);
  assert.equal(first.disk.read("table-1", 0, 1), { ok: false, reason: "missing" });
  const create = [{ type: "create", file: "table-2" }] as const;
  assert.is(await new Promise((resolve) => first.disk.performSlice(create, resolve)), undefined);
  assert.equal(first.disk.list(), ["table-2"]);
  await first.disk.close();
  assert.equal([readdirSync(path), readdirSync(`${path}-moved`)], [before, ["table-2"]]);
  await second.disk.close();
});

test("where a directory cannot be followed, its use fails without reporting lost data", () => {
  const path = scratch();
  const pinned = { ...pinDirectory(path), follows: false };
  const [reader, writer] = [new DirectoryReader(pinned), new DirectoryWriter(pinned)];
  assert.is(writer.perform([{ type: "create", file: "table-1" }]), undefined);
  // Windows moves no directory with an open file.
  writer.closeFiles();
  renameSync(path, `${path}-moved`);
  for (const change of [() => undefined, () => mkdirSync(path)]) {
    change();
    assert.throws(() => reader.read("table-1", 0, 1), /was moved or replaced/);
    assert.is(writer.perform([{ type: "create", file: "table-2" }])?.reason, "io_error");
  }
  assert.equal(readdirSync(path), []);
  closeSync(pinned.fd);
});

test("a lock holds while its thread lives, and ends with it", async () => {
  const module = JSON.stringify(new URL("../../../runtime/files/lock.js", import.meta.url));
  const code = `import(${module}).then(({ lockDirectory }) => {
    const { parentPort, workerData } = require("node:worker_threads");
    parentPort.on("message", () => { throw new Error("a bug"); });
    parentPort.postMessage(lockDirectory(workerData).ok);
  })`;
  for (const ending of ["throws", "is terminated"]) {
    const path = scratch();
    const worker = new Worker(code, { eval: true, workerData: path });
    const exit = new Promise((resolve) => worker.on("error", () => undefined).on("exit", resolve));
    assert.equal(await once(worker, "message"), [true]);
    assert.not(lockDirectory(path, await probeLocks(path)).ok);
    if (ending === "throws") worker.postMessage("throw");
    else await worker.terminate();
    await exit;
    const locked = lockDirectory(path, await probeLocks(path));
    assert.ok(locked.ok, `after a thread that ${ending}`);
    locked.lock.release();
    assert.equal(readdirSync(path), []);
  }
});

test("a claim holds only while a process with its id and start time has it open", () => {
  needsLinux("/proc");
  const path = scratch();
  const first = lockDirectory(path);
  assert.ok(first.ok);
  const [claim, socket] = readdirSync(path);
  // As during an exit.
  rmSync(join(path, socket!));
  assert.not(lockDirectory(path).ok);
  assert.match(useOf(path)!, "in use by this process");
  first.lock.release();
  // As after the exit of a process in another container, whose claim has the same name.
  writeFileSync(join(path, claim!), "");
  assert.is(useOf(path), undefined);
  const second = lockDirectory(path);
  assert.ok(second.ok);
  second.lock.release();
  // Release 0.1.0 writes its claim, and closes it.
  writeFileSync(join(path, claim!), "text");
  assert.not(lockDirectory(path).ok);
});

test("only on Linux is a claim stale because its socket refuses while its process id is in use", async () => {
  const path = scratch();
  const claim = join(path, `lock.0.${process.ppid}.0`);
  for (const entry of [claim, `${claim}.0a0b0c0d`]) writeFileSync(entry, "");
  const locked = lockDirectory(path, await probeLocks(path));
  if (locked.ok) locked.lock.release();
  assert.is(locked.ok, process.platform === "linux");
});

test.run();
