import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { idKey } from "../../../../engine/base/big-endian.ts";
import { DEFAULT_LSM } from "../../../../engine/storage/lsm/config.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { Copies } from "../../../../engine/storage/table/copies.ts";
import { Spares, roomOf } from "../../../../engine/storage/table/spares.ts";
import { generator } from "../../../rig/disk/random.ts";
import { optionsAt } from "../../../../engine/storage/table/compression.ts";
import { suite } from "../../../harness.ts";
import { MemoryDisk, build } from "../../../rig/storage/table/tables.ts";

const test = suite("memory of blocks");

test("a buffer from the pool has at least the requested size, and is not shared", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(70_000), fc.boolean())), (steps) => {
      const spares = new Spares();
      const taken = new Set<Uint8Array>();
      for (const [size, gives] of steps) {
        const array = spares.take(size);
        assert.ok(array.length <= roomOf(size) * (size > 8192 ? 9 / 8 : 1));
        assert.ok(array.length >= size && !taken.has(array));
        taken.add(array);
        if (!gives) continue;
        const [first] = taken;
        taken.delete(first!);
        spares.give(first!);
      }
    }),
    { numRuns: 60 },
  );
});

test("returned buffers are reused, up to one megabyte", () => {
  const spares = new Spares();
  const all = Array.from({ length: 500 }, () => spares.take(4200));
  for (const array of all) spares.give(array);
  const again = Array.from({ length: 500 }, () => spares.take(4100));
  const reused = again.filter((array) => all.includes(array)).length;
  assert.is(reused, Math.floor((1 << 20) / roomOf(4200)));
  for (const array of again) spares.give(array);
  const other = spares.take(9000);
  spares.give(other);
  assert.is(spares.take(9000), other, "a full pool makes room for another size");
});

test("random gets through a full cache reuse the buffers of evicted blocks", async () => {
  const ROWS = 800;
  const entries = Array.from({ length: ROWS }, (_, i) => [idKey(i), new Uint8Array(1000)] as const);
  const reuses = fc.property(fc.integer({ min: 10, max: 75 }), fc.nat(), (percent, seed) => {
    const disk = new MemoryDisk();
    const meta = build(
      disk,
      1,
      { cf: "default", entries, rangeTombstones: [] },
      optionsAt(DEFAULT_LSM, 0),
    );
    const buffers = new Set<Uint8Array>();
    const readInto = disk.readInto.bind(disk);
    disk.readInto = (file, offset, length, into) => {
      buffers.add(into);
      return readInto(file, offset, length, into);
    };
    const cache = new TableCache(disk, (meta.size * percent) / 100);
    const random = generator(seed + 1);
    const getMany = (): void => {
      for (let i = 0; i < 4000; i++) cache.get(meta, idKey(Math.floor(ROWS * random())));
    };
    getMany();
    const [known, misses] = [buffers.size, cache.misses];
    getMany();
    const [fresh, missed] = [buffers.size - known, cache.misses - misses];
    assert.ok(fresh <= missed / 25, `${fresh} new buffers for ${missed} misses`);
  });
  await fc.assert(reuses, { numRuns: 5, examples: [[70, 0]] });
});

test("a copy keeps its bytes, whatever becomes of the original and of other copies", async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 10_000 })), (sizes) => {
      const copies = new Copies();
      const source = new Uint8Array(12_000);
      const made = sizes.map((size, i) => {
        source.fill(i + 1);
        return copies.of(source.subarray(3), 5, 5 + size);
      });
      source.fill(0);
      made.forEach((copy, i) => {
        assert.is(copy.length, sizes[i]);
        assert.ok(copy.every((byte) => byte === ((i + 1) & 255)));
      });
    }),
    { numRuns: 60 },
  );
});

test.run();
