import { tmpdir } from "node:os";
import { statfsSync } from "node:fs";
import fc from "fast-check";
import * as assert from "uvu/assert";
import { spaceAt } from "../../runtime/files/space.ts";
import { skip, suite } from "../harness.ts";

const test = suite("file system space");

test("blocks are counted in frsize, whatever the preferred size of a transfer", () => {
  const size = fc.constantFrom(512, 4096, 1 << 20);
  const counts = fc.property(size, size, fc.nat(), fc.nat(), (bsize, frsize, blocks, bavail) => {
    const space = spaceAt(tmpdir(), { type: 0, bsize, frsize, blocks, bavail });
    assert.equal(space, { capacity: blocks * frsize, free: bavail * frsize });
  });
  fc.assert(counts);
});

test("without frsize, a large bsize does not inflate the space", () => {
  if (process.platform !== "linux") skip("only Linux has two block sizes");
  const { type, bsize, blocks, bavail } = statfsSync(tmpdir());
  const stats = { type, bsize, blocks, bavail };
  assert.equal(spaceAt(tmpdir(), { ...stats, bsize: 256 * bsize }), spaceAt(tmpdir(), stats));
});

test.run();
