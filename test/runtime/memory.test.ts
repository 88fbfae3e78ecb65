import * as assert from "uvu/assert";
import { heapShortage, largerHeap, memoryShares, type Heap } from "../../runtime/config/memory.ts";
import { suite } from "../harness.ts";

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
  });
  assert.equal(memoryShares({}, USUAL, 512 * MIB), {
    limit: 384 * MIB,
    cache: 144 * MIB,
    memtable: 24 * MIB,
  });
});

test("a heap that a flag fixes bounds the default limit", () => {
  assert.is(memoryShares({}, FIXED, 64 * GIB).limit, (4 + 18) * GIB);
});

test("a store gets a larger heap only if its limit calls for one", () => {
  assert.is(largerHeap(256 * MIB, USUAL), undefined);
  assert.equal(largerHeap(GIB, USUAL), {
    maxOldGenerationSizeMb: 4096,
    maxYoungGenerationSizeMb: 96,
  });
  assert.equal(largerHeap(48 * GIB, USUAL), {
    maxOldGenerationSizeMb: 49_152,
    maxYoungGenerationSizeMb: 192,
  });
  assert.is(largerHeap(48 * GIB, { ...FIXED, isYoungFixed: true }), undefined);
});

test("a limit that a fixed heap cannot hold is a cause to warn", () => {
  assert.is(heapShortage({}, FIXED), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 6 * GIB }, FIXED), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 16 * GIB }, USUAL), undefined);
  assert.is(heapShortage({ "memory-usage-limit": 16 * GIB }, FIXED)?.["heap_limit"], 4 * GIB);
});

test.run();
