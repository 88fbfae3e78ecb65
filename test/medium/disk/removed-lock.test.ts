/** A directory has one writer, also after a user has removed the entries of its lock. */
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import * as assert from "uvu/assert";
import type { DiskOperation } from "../../../engine/storage/disk.ts";
import { manifestFile, segmentFile } from "../../../engine/storage/files.ts";
import { type FileDisk, openDisk } from "../../../runtime/files/disk.ts";
import { lockDirectory, probeLocks, useOf } from "../../../runtime/files/lock.ts";
import type { OperationFailure } from "../../../runtime/files/operations.ts";
import { DirectoryWriter } from "../../../runtime/files/writer.ts";
import { afterRun, suite } from "../../harness.ts";
import { needsLinux, needsUnix } from "../../rig/systems/needs.ts";

const test = suite("removed locks");

const root = mkdtempSync(join(tmpdir(), "rutile-removed-lock-"));
afterRun(() => rmSync(root, { recursive: true }));
const scratch = (): string => mkdtempSync(join(root, "data-"));
const LOG = segmentFile(1);
const MANIFEST = manifestFile(1);

const locksIn = (path: string): string[] =>
  readdirSync(path).filter((name) => name.startsWith("lock."));

/** Unlike a removal, this hides the holder from a second process, as another container would. */
function moveLocksAway(path: string): void {
  const elsewhere = scratch();
  for (const name of locksIn(path)) renameSync(join(path, name), join(elsewhere, name));
}

const perform = (disk: FileDisk, ...all: DiskOperation[]): Promise<OperationFailure | undefined> =>
  new Promise((resolve) => disk.performSlice(all, resolve));
const batchAt = (at: number): DiskOperation => ({
  type: "append",
  file: LOG,
  at,
  bytes: Uint8Array.of(at + 1, 0),
});

function opened(path: string): FileDisk {
  const result = openDisk(path);
  assert.ok(result.ok);
  return result.disk;
}

/** Its log is preallocated, and ends at byte 2. */
async function withLog(path: string): Promise<FileDisk> {
  const disk = opened(path);
  const zeros = { type: "append", file: LOG, at: 0, bytes: new Uint8Array(10_000) } as const;
  const created = [LOG, MANIFEST].map((file) => ({ type: "create", file }) as const);
  assert.is(await perform(disk, ...created, zeros, batchAt(0)), undefined);
  return disk;
}

test("a holder whose entries were removed still keeps others out", () => {
  needsLinux("/proc");
  const [path, other] = [scratch(), scratch()];
  const first = lockDirectory(path);
  assert.ok(first.ok);
  for (const name of locksIn(path)) rmSync(join(path, name));
  const second = lockDirectory(path);
  assert.match(
    second.ok ? "locked" : second.detail,
    /in use by this process.*does not end its lock/,
  );
  assert.match(useOf(path) ?? "", "is in use");
  assert.is(useOf(other), undefined);
  symlinkSync(path, join(other, "link"));
  symlinkSync(`link/../${basename(path)}`, join(other, "indirect"));
  assert.match(useOf(join(other, "indirect")) ?? "", "is in use");
  first.lock.release();
  assert.is(useOf(path), undefined);
});

test("a node restores its lock before its next write, if nobody else has written", async () => {
  needsUnix("Unix sockets");
  const path = scratch();
  const disk = await withLog(path);
  const entries = locksIn(path);
  for (const at of [2, 4]) {
    moveLocksAway(path);
    assert.is(await perform(disk, batchAt(at)), undefined);
    assert.equal(locksIn(path), entries);
  }
  assert.not(lockDirectory(path, await probeLocks(path)).ok);
  await disk.close();
  assert.equal(locksIn(path), []);
});

test("a node changes no file once another process has locked or written its directory", async () => {
  needsUnix("Unix sockets");
  const visits: Record<string, DiskOperation[]> = {
    "holds the lock": [],
    "continues the log": [batchAt(2)],
    "begins a segment": [{ type: "create", file: segmentFile(2) }],
    "continues the manifest": [{ type: "append", file: MANIFEST, bytes: Uint8Array.of(1) }],
    "begins a manifest": [{ type: "create", file: manifestFile(2) }],
  };
  const changes: DiskOperation[] = [
    batchAt(4),
    { type: "create", file: LOG },
    { type: "truncate", file: LOG, size: 0 },
    { type: "rename", file: LOG, to: MANIFEST },
    { type: "remove", file: LOG },
  ];
  for (const [visit, operations] of Object.entries(visits)) {
    const path = scratch();
    const first = await withLog(path);
    moveLocksAway(path);
    const second = opened(path);
    assert.is(await perform(second, ...operations), undefined);
    if (operations.length > 0) await second.close();
    const before = readFileSync(join(path, LOG));
    for (const change of changes) assert.is((await perform(first, change))?.code, "ENOLCK", visit);
    await second.close();
    assert.is((await perform(first, batchAt(4)))?.code, "ENOLCK", visit);
    assert.ok(before.equals(readFileSync(join(path, LOG))));
    await first.close();
  }
});

test("a job's thread creates no table while the lock is missing", async () => {
  needsUnix("Unix sockets");
  const path = scratch();
  const disk = await withLog(path);
  const writer = new DirectoryWriter(disk.pinned);
  const create = [{ type: "create", file: "table-1" }] as const;
  moveLocksAway(path);
  assert.is(writer.perform(create)?.code, "ENOLCK");
  assert.is(await perform(disk, batchAt(2)), undefined);
  assert.is(writer.perform(create), undefined);
  writer.closeFiles();
  await disk.close();
});

test.run();
