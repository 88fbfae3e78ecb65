import { tmpdir } from "node:os";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { spaceAt } from "../../../runtime/files/space.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("file system space");

test("blocks are counted in frsize, whatever the preferred size of a transfer", async () => {
  const size = fc.constantFrom(512, 4096, 1 << 20);
  const counts = fc.property(
    size,
    size,
    fc.integer({ min: 1 }),
    fc.nat(),
    (bsize, frsize, blocks, bavail) => {
      const space = spaceAt(tmpdir(), { bsize, frsize, blocks, bavail });
      assert.equal(space, { capacity: blocks * frsize, free: bavail * frsize });
    },
  );
  await fc.assert(counts);
});

test("without frsize, a large bsize is not taken for the unit, and the size counts as unknown", () => {
  needsLinux("two block sizes");
  const space = spaceAt(tmpdir(), { bsize: 1 << 20, blocks: 2, bavail: 1 });
  assert.equal(space, spaceAt(tmpdir(), { bsize: 4096, blocks: 0, bavail: 0 }));
});

test("a file system of 8 EiB, or without a size, counts as 4 PiB, and a full one stays full", () => {
  const spaceOf = (blocks: number, bavail: number) =>
    Object.values(spaceAt(tmpdir(), { bsize: 4096, blocks, bavail }));
  assert.equal(spaceOf(2 ** 51, 2 ** 51 - 1), [2 ** 52, 2 ** 52]);
  assert.equal(spaceOf(0, 0), [2 ** 52, 2 ** 52]);
  assert.equal(spaceOf(2 ** 51, 0), [2 ** 52, 0]);
  assert.equal(spaceOf(1, -1), [4096, 0]);
});

test.run();
