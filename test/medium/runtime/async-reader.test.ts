import { closeSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { AsyncReader } from "../../../runtime/files/async-reader.ts";
import { pinDirectory } from "../../../runtime/files/directory.ts";
import { FilePool } from "../../../runtime/files/pool.ts";
import { suite } from "../../harness.ts";
import { IS_WINDOWS } from "../../rig/systems/needs.ts";

const test = suite("runtime: asynchronous reads");

const CONTENT = Uint8Array.from({ length: 1_000_000 }, (_, i) => i % 251);

test("reads give the same outcomes here and in the child process, and survive its death", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-reads-"));
  writeFileSync(join(directory, "table-1"), CONTENT);
  const pinned = pinDirectory(directory);
  const moved = `${directory}-moved`;
  if (pinned.follows) {
    // Neither process may read the directory that has taken over the path.
    renameSync(directory, moved);
    mkdirSync(directory);
    for (const file of ["table-1", "absent"]) writeFileSync(join(directory, file), "other");
  }
  const pool = new FilePool(pinned, 8);
  const reader = new AsyncReader(pinned, pool, undefined, 4);
  const check = async (i: number): Promise<void> => {
    // Some reads span several chunks of the socket, and some pass the end of the file.
    const [offset, length] = [3700 * i, i % 10 === 3 ? 400_000 : 500];
    const range = { file: i % 7 === 0 ? "absent" : "table-1", offset, length };
    const outcome = await new Promise((resolve) => reader.read(range, resolve));
    if (range.file === "absent") assert.is((outcome as NodeJS.ErrnoException).code, "ENOENT");
    else
      assert.is(
        Buffer.compare(outcome as Uint8Array, CONTENT.subarray(offset, offset + length)),
        0,
      );
  };
  const burst = (): Promise<unknown> =>
    Promise.all(Array.from({ length: 300 }, (_, i) => check(i)));
  try {
    await burst();
    for (const end = Date.now() + 60_000; reader.childId === undefined;) {
      assert.ok(Date.now() < end, "the child process starts");
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    await burst();
    if (!IS_WINDOWS) process.kill(reader.childId, "SIGSTOP");
    const interrupted = burst();
    process.kill(reader.childId, "SIGKILL");
    await interrupted;
    assert.is(reader.childId, undefined);
  } finally {
    await reader.close();
    pool.closeAll();
    closeSync(pinned.fd);
    for (const path of [directory, moved]) rmSync(path, { recursive: true, force: true });
  }
});

test("the child starts for a few callers whose reads are too slow to make a burst", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-reads-"));
  writeFileSync(join(directory, "table-1"), CONTENT);
  const pinned = pinDirectory(directory);
  const pool = new FilePool(pinned, 8);
  const reader = new AsyncReader(pinned, pool, undefined, 4);
  const end = Date.now() + 60_000;
  const caller = async (): Promise<void> => {
    while (reader.childId === undefined && Date.now() < end) {
      await new Promise((resolve) =>
        reader.read({ file: "table-1", offset: 0, length: 1 }, resolve),
      );
      // At most 100 reads complete in a second.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
  };
  try {
    await Promise.all(Array.from({ length: 8 }, caller));
    assert.type(reader.childId, "number");
  } finally {
    await reader.close();
    pool.closeAll();
    closeSync(pinned.fd);
    rmSync(directory, { recursive: true });
  }
});

test.run();
