/** A missing permission is not a failed disk. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { describeStop } from "../../../engine/storage/disk.ts";
import { withRemedy } from "../../../runtime/files/denials.ts";
import { ON_POOL, performOperations } from "../../../runtime/files/operations.ts";
import { FilePool } from "../../../runtime/files/pool.ts";
import { describeError } from "../../../runtime/log.ts";
import { suite } from "../../harness.ts";

const test = suite("denied file operations");

const errorOf = (code: string): Error => Object.assign(new Error(code), { code });

test("a denied write names the file and the remedy, and only a device's error the disk", () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-denied-"));
  const texts: string[] = [];
  for (const code of ["EACCES", "EPERM", "EROFS", "EIO"])
    performOperations(
      new FilePool(directory, 1),
      0,
      [{ type: "create", file: "log-1" }],
      (failure) => texts.push(describeStop(failure!.reason, failure!.file)),
      { ...ON_POOL, open: (_path, _flags, _mode, after) => after(errorOf(code), 0) },
    );
  rmSync(directory, { recursive: true });
  assert.match(texts[0]!, /^cannot write log-1: permission denied. Run as the owner/);
  assert.is(texts[1], texts[0]);
  assert.match(texts[2]!, /^cannot write log-1: the file system is read-only. Mount/);
  assert.is(texts[3], "the disk has failed at log-1");
});

test("so does a denied read, without a stack", () => {
  const text = describeError(withRemedy(errorOf("EACCES"), "data/table-1"));
  assert.match(text, /^cannot open data\/table-1: permission denied. Run as [^|]*$/);
});

test.run();
