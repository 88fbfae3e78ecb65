import { tmpdir } from "node:os";
import { statfsSync } from "node:fs";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { spaceAt } from "../../runtime/files/space.ts";
import { suite } from "../harness.ts";
import { needsLinux } from "../systems/needs.ts";

const test = suite("file system space");

test("blocks are counted in frsize, whatever the preferred size of a transfer", async () => {
  const size = fc.constantFrom(512, 4096, 1 << 20);
  const counts = fc.property(
    size,
    size,
    fc.integer({ min: 1 }),
    fc.nat(),
    (bsize, frsize, blocks, bavail) => {
      const space = spaceAt(tmpdir(), { type: 0, bsize, frsize, blocks, bavail });
      assert.equal(space, { capacity: blocks * frsize, free: bavail * frsize });
    },
  );
  await fc.assert(counts);
});

test("without frsize, a large bsize does not inflate the space", () => {
  needsLinux("two block sizes");
  const { type, bsize, blocks, bavail } = statfsSync(tmpdir());
  const stats = { type, bsize, blocks, bavail };
  assert.equal(spaceAt(tmpdir(), { ...stats, bsize: 256 * bsize }), spaceAt(tmpdir(), stats));
});

test("a file system of 8 EiB, or without a size, counts as 4 PiB, and a full one stays full", () => {
  const spaceOf = (blocks: number, bavail: number) =>
    Object.values(spaceAt(tmpdir(), { type: 0, bsize: 4096, blocks, bavail }));
  assert.equal(spaceOf(2 ** 51, 2 ** 51 - 1), [2 ** 52, 2 ** 52]);
  assert.equal(spaceOf(0, 0), [2 ** 52, 2 ** 52]);
  assert.equal(spaceOf(2 ** 51, 0), [2 ** 52, 0]);
  assert.equal(spaceOf(1, -1), [4096, 0]);
});

test.run();
