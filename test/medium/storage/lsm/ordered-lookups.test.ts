import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { emptyMemtable } from "../../../../engine/storage/lsm/memtable/memtable.ts";
import { stackView } from "../../../../engine/storage/lsm/reading/view.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { suite } from "../../../harness.ts";
import { build, MemoryDisk, OPTIONS } from "../../../rig/storage/table/tables.ts";
import {
  anyKey,
  anyOperations,
  anyStack,
  Built,
  numberOf,
  valueOf,
} from "../../../rig/storage/lsm/stacks.ts";

const test = suite("lookups in key order");

const ordered = (keys: Iterable<Key>, reverse: boolean): Key[] =>
  reverse ? [...new Set(keys)].sort().reverse() : [...new Set(keys)].sort();

test("they find what the sources fold into, with tombstones and range tombstones", async () => {
  const others = fc.array(anyKey, { maxLength: 60, size: "max" });
  await fc.assert(
    fc.property(
      anyStack,
      anyOperations,
      others,
      fc.boolean(),
      (spec, operations, keys, reverse) => {
        const built = new Built("default", spec);
        const workspace = built.workspace();
        for (const operation of operations) built.perform(workspace, operation);
        const get = workspace.snapshot().inOrder!("default", reverse);
        for (const key of ordered([...keys, ...built.model.keys()], reverse)) {
          const value = get(key);
          assert.is(value && numberOf(value), built.model.get(key), key);
        }
      },
    ),
    { numRuns: 1000 },
  );
});

const KEYS = 400;
const keyAt = (i: number): Key => Key(`key ${String(i).padStart(4, "0")}`);

/** Three tables in partitions. Table `n` has every n-th key, and the first is the oldest. */
function threeTables() {
  const disk = new MemoryDisk();
  const tables = [3, 2, 1].map((n) => {
    const numbers = Array.from({ length: KEYS }, (_, i) => i).filter((i) => i % n === 0);
    const entries = numbers.map((i) => [keyAt(i), valueOf(4 * i + n)] as const);
    const content = { cf: "default", entries, rangeTombstones: [] } as const;
    return build(disk, n, content, { ...OPTIONS, partitionBlocks: 3 });
  });
  const version = versionOf({ default: [tables] });
  return { disk, stack: { memtable: emptyMemtable(), layers: [], version } };
}

test("they read the same blocks as single lookups, and meet the same damage", async () => {
  const anyNumbers = fc.array(fc.nat(KEYS + 5), { maxLength: 2 * KEYS, size: "max" });
  const anyDamage = fc.option(fc.tuple(fc.constantFrom(1, 2, 3), fc.nat(1000)));
  const anyCapacity = fc.constantFrom(0, 12_000, 1 << 20);
  await fc.assert(
    fc.property(anyNumbers, anyDamage, anyCapacity, fc.boolean(), (numbers, at, bytes, reverse) => {
      const [single, inOrder] = [false, true].map((isInOrder) => {
        const { disk, stack } = threeTables();
        if (at !== null) disk.files.get(tableFile(at[0]))![at[1]]! ^= 1;
        const cache = new TableCache(disk, bytes);
        const view = stackView(stack, cache);
        // The second pass finds its blocks in the cache.
        const values = [0, 1].map(() => {
          const get = isInOrder
            ? view.inOrder!("default", reverse)
            : (key: Key) => view.get("default", key);
          const found = ordered(numbers.map(keyAt), reverse).map((key) => get(key));
          return found.map((value) => value && numberOf(value));
        });
        // The order of evictions may differ.
        return { values, damage: cache.takeDamage(), reads: bytes === 12_000 ? 0 : disk.reads };
      });
      assert.equal(inOrder, single);
    }),
    { numRuns: 60 },
  );
});

test("adjacent keys in cached blocks need few searches", () => {
  for (const reverse of [false, true]) {
    const { disk, stack } = threeTables();
    const cache = new TableCache(disk, 1 << 20);
    const view = stackView(stack, cache);
    const keys = Array.from({ length: KEYS }, (_, i) => keyAt(i));
    for (const key of keys) view.get("default", key);
    const { hits } = cache;
    const get = view.inOrder!("default", reverse);
    for (const key of ordered(keys, reverse)) get(key);
    assert.ok(cache.hits - hits < KEYS / 4, `${cache.hits - hits} blocks were requested`);
  }
});

test("they pass the gaps of a run, and find the first and last key of each table", () => {
  const disk = new MemoryDisk();
  const firsts = [20, 40, 43];
  const run = firsts.map((first) => {
    const entries = [first, first + 2].map((i) => [keyAt(i), valueOf(i)] as const);
    return build(disk, first, { cf: "default", entries, rangeTombstones: [] }, OPTIONS);
  });
  const stack = {
    memtable: emptyMemtable(),
    layers: [],
    version: versionOf({ default: [[], run] }),
  };
  const keys = Array.from({ length: 60 }, (_, i) => keyAt(i));
  for (const reverse of [false, true]) {
    const get = stackView(stack, new TableCache(disk, 1 << 20)).inOrder!("default", reverse);
    const found = ordered(keys, reverse).filter((key) => get(key) !== undefined);
    assert.equal(found, ordered([20, 22, 40, 42, 43, 45].map(keyAt), reverse));
  }
});

test("a key out of order is a bug", () => {
  const { disk, stack } = threeTables();
  const get = stackView(stack, new TableCache(disk, 0)).inOrder!("default", false);
  get(keyAt(2));
  assert.throws(() => get(keyAt(1)), /in order/);
});

test.run();
