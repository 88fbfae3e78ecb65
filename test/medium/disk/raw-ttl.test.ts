/** A directory whose raw values carry their expiry is never taken for another, nor the reverse. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { segmentFile } from "../../../engine/storage/files.ts";
import { ttlProblem } from "../../../runtime/files/raw-ttl.ts";
import { suite } from "../../harness.ts";

const test = suite("disk/raw ttl");

for (const first of [false, true]) {
  test(`what was written with storage.enable-ttl = ${first} stays so`, () => {
    const directory = mkdtempSync(join(tmpdir(), "rutile-ttl-"));
    try {
      assert.is(ttlProblem(directory, !first), undefined, "nothing is written yet");
      assert.is(ttlProblem(directory, first), undefined);
      writeFileSync(join(directory, segmentFile(1)), "");
      assert.is(ttlProblem(directory, first), undefined);
      const problem = ttlProblem(directory, !first) ?? "none";
      assert.ok(
        problem.startsWith(`storage.enable-ttl must be ${first}: the data in ${directory}`),
      );
      assert.is(ttlProblem(directory, first), undefined);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
}

test.run();
