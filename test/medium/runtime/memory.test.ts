import * as fc from "fast-check";
import * as assert from "uvu/assert";
import {
  countedGrowthPercent,
  heapGrowthPercent,
  heapShortage,
  memoryShares,
  OVERHEAD_BYTES,
  storeHeap,
  type Heap,
} from "../../../runtime/memory.ts";
import { suite } from "../../harness.ts";

const test = suite("memory sizes");
const MIB = 2 ** 20;
const GIB = 2 ** 30;
const USUAL: Heap = { limitBytes: 4 * GIB, isLimitFixed: false, isYoungFixed: false };
const FIXED: Heap = { ...USUAL, isLimitFixed: true };

test("limit, cache and memtable follow the machine", () => {
  assert.equal(memoryShares({}, USUAL, 64 * GIB), {
    limit: 48 * GIB,
    cache: 18 * GIB,
    memtable: 128 * MIB,
    bulk: 3 * GIB,
  });
  assert.equal(memoryShares({}, USUAL, 512 * MIB), {
    limit: 320 * MIB,
    cache: 80 * MIB,
    memtable: 10 * MIB,
    bulk: 20 * MIB,
  });
});

const anyMib = (min: number, max: number): fc.Arbitrary<number> => fc.integer({ min, max });

test("the default limit leaves room for the overhead of every store", async () => {
  const fits = fc.property(anyMib(256, 2048), fc.integer({ min: 1, max: 16 }), (each, stores) => {
    const machine = stores * each * MIB;
    assert.ok(memoryShares({}, USUAL, machine, stores).limit + stores * OVERHEAD_BYTES <= machine);
  });
  await fc.assert(fits);
});

test("the default limit holds any cache and memtables that fit 3/4 of the machine", async () => {
  const anyStores = fc.integer({ min: 1, max: 16 });
  const anySize = (max: number) => fc.option(anyMib(1, max), { nil: undefined });
  const sizes = [anyMib(128, 1024), anyStores, anySize(400), anySize(64)] as const;
  const holds = fc.property(...sizes, (each, stores, cacheMib, memtableMib) => {
    const most = (each * 3) / 4;
    fc.pre((cacheMib ?? (most * 3) / 8) + 5 * (memtableMib ?? most / 16) <= most);
    const memtable = memtableMib && { "rocksdb.defaultcf.write-buffer-size": memtableMib * MIB };
    const cache = (count: number) =>
      cacheMib && { "storage.block-cache.capacity": count * cacheMib * MIB };
    const node = { ...memtable, ...cache(stores) };
    const { limit } = memoryShares(node, USUAL, stores * each * MIB, stores);
    const store = memoryShares(
      { ...node, ...cache(1), "memory-usage-limit": limit / stores },
      USUAL,
    );
    assert.ok(store.cache + 5 * store.memtable <= store.limit);
  });
  await fc.assert(holds, { numRuns: 1000 });
  const small = { "storage.block-cache.capacity": 64 * MIB };
  assert.is(memoryShares(small, USUAL, 512 * MIB).limit, 320 * MIB);
});

test("the shares, the young generation and the garbage fit the limit", async () => {
  const fits = fc.property(fc.oneof(anyMib(256, 1024), anyMib(256, 65_536)), (mib) => {
    const { limit, cache, memtable, bulk } = memoryShares(
      { "memory-usage-limit": mib * MIB },
      USUAL,
    );
    const young = storeHeap(limit, USUAL)!.maxYoungGenerationSizeMb! * MIB;
    const used = cache + 5 * memtable + bulk;
    assert.ok(young + used * (1 + countedGrowthPercent(limit, used) / 100) <= limit);
  });
  await fc.assert(fits, { numRuns: 1000 });
});

test("a heap that a flag fixes bounds the default limit", () => {
  assert.is(memoryShares({}, FIXED, 64 * GIB).limit, (4 + 18) * GIB);
});

test("the young generation follows the limit, whatever Node's default is", () => {
  assert.is(storeHeap(256 * MIB, USUAL)?.maxYoungGenerationSizeMb, 24);
  assert.equal(storeHeap(GIB, USUAL), {
    maxOldGenerationSizeMb: 4096,
    maxYoungGenerationSizeMb: 96,
  });
  assert.equal(storeHeap(48 * GIB, USUAL), {
    maxOldGenerationSizeMb: 49_152,
    maxYoungGenerationSizeMb: 192,
  });
  assert.is(storeHeap(48 * GIB, { ...FIXED, isYoungFixed: true }), undefined);
});

test("a limit that a fixed heap cannot hold is a cause to warn", () => {
  assert.is(heapShortage({}, FIXED), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 6 * GIB }, FIXED), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 16 * GIB }, USUAL), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 16 * GIB }, FIXED)?.["heap_limit"], 4 * GIB);
});

test("a small heap may grow by more than short-lived buffers, and a large one by half", async () => {
  const isBounded = fc.property(anyMib(256, 65_536), anyMib(16, 4096), (limit, heap) => {
    const growth = (heap * heapGrowthPercent(limit * MIB, heap * MIB)) / 100;
    assert.ok(growth >= 40, `${growth} MiB`);
    const share = limit >= 1536 ? limit / 16 : limit / 5;
    assert.ok(growth <= Math.max(1.2 * share, heap / 2), `${growth} MiB`);
  });
  await fc.assert(isBounded, {
    numRuns: 1000,
    examples: [
      [300, 35],
      [3072, 400],
    ],
  });
});

test.run();
