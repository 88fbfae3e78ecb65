import * as assert from "uvu/assert";
import { EMPTY_KEY } from "../../../../engine/base/bytes.ts";
import type { Key } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import { emptyMemtable } from "../../../../engine/storage/lsm/memtable/memtable.ts";
import { estimateSizes, type SizeEstimate } from "../../../../engine/storage/lsm/size-estimates.ts";
import type { Stack } from "../../../../engine/storage/lsm/types.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import { Workspace } from "../../../../engine/storage/lsm/workspace.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import { build, MemoryDisk } from "../../../rig/storage/table/tables.ts";

const test = suite("size estimates of a range");

const keyOf = (n: number): Key => `k${String(n).padStart(4, "0")}` as Key;
const ALL: KeyRange = { start: EMPTY_KEY, end: EMPTY_KEY };
const VALUE = new Uint8Array(100).fill(7);

/** Tables of `default` in levels 0 and 1, and a memtable above them, all over the same keys. */
function layered(disk = new MemoryDisk()): { readonly stack: Stack; readonly tables: TableCache } {
  const table = (number: number, from: number, to: number, step: number): TableMeta =>
    build(disk, number, {
      cf: "default",
      entries: Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => [
        keyOf(from + i * step),
        VALUE,
      ]),
      rangeTombstones: [],
    });
  const version = versionOf({
    default: [[table(4, 0, 1000, 10)], [table(1, 0, 400, 1), table(2, 400, 1000, 1)]],
  });
  const tables = new TableCache(disk, 1 << 20);
  const workspace = new Workspace({ memtable: emptyMemtable(), layers: [], version }, tables);
  for (let i = 0; i < 1000; i += 5) {
    workspace.perform({ type: "put", cf: "default", key: keyOf(i), value: VALUE });
  }
  return { stack: { memtable: workspace.done(), layers: [], version }, tables };
}

const bytesOf = (estimates: readonly SizeEstimate[]): number =>
  estimates.reduce((sum, { bytes }) => sum + bytes, 0);

test("the estimates of adjacent ranges add up to that of their union", () => {
  const { stack, tables } = layered();
  const whole = bytesOf(estimateSizes(stack, tables, ALL, Number.POSITIVE_INFINITY));
  // 1,300 values of about 110 bytes, with their keys.
  assert.ok(whole > 130_000 && whole < 180_000, `${whole} bytes`);
  const bounds = [EMPTY_KEY, keyOf(3), keyOf(4), keyOf(250), keyOf(700), EMPTY_KEY];
  let sum = 0;
  for (const [i, start] of bounds.slice(0, -1).entries()) {
    const range = { start, end: bounds[i + 1]! };
    sum += bytesOf(estimateSizes(stack, tables, range, Number.POSITIVE_INFINITY));
  }
  assert.ok(Math.abs(sum - whole) < whole / 20, `${sum} for ${whole}`);
});

test("size estimates respect the grain, and report their start keys", () => {
  const { stack, tables } = layered();
  const estimates = estimateSizes(stack, tables, { start: keyOf(100), end: keyOf(600) }, 2000);
  for (const { bytes } of estimates) assert.ok(bytes <= 2000, `a estimate of ${bytes} bytes`);
  const half = estimates.filter(({ start }) => start < keyOf(350));
  const share = bytesOf(half) / bytesOf(estimates);
  assert.ok(share > 0.45 && share < 0.55, `${share} of the data lies in one half`);
});

test("data that a newer range tombstone covers entirely is not counted", () => {
  const { stack, tables } = layered();
  const workspace = new Workspace(stack, tables);
  workspace.perform({
    type: "delete_range",
    cf: "default",
    start: keyOf(100),
    end: keyOf(200),
  });
  const cleared = { ...stack, memtable: workspace.done() };
  const within = { start: keyOf(120), end: keyOf(180) };
  assert.equal(estimateSizes(cleared, tables, within, 1000), []);
  assert.ok(estimateSizes(cleared, tables, { ...within, end: keyOf(300) }, 1000).length > 0);
});

test("a corrupt table is left out, and its corruption is recorded", () => {
  const disk = new MemoryDisk();
  const { stack, tables } = layered(disk);
  disk.isBroken = true;
  const range = { start: keyOf(10), end: keyOf(20) };
  const estimates = estimateSizes(stack, tables, range, Number.POSITIVE_INFINITY);
  assert.is(
    estimates.reduce((sum, { entries }) => sum + entries, 0),
    2,
    "the memtable is known still",
  );
  assert.is(tables.takeDamage().length, 2);
});

test.run();
