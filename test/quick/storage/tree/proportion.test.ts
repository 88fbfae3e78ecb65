/** Compactions are proportional to what was flushed. Only metadata are merged here. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import * as idMap from "../../../../engine/base/id-map.ts";
import { UncompressedBytes } from "../../../../engine/base/sizes.ts";
import { nextCompaction } from "../../../../engine/storage/lsm/compaction/picking.ts";
import { DEFAULT_LSM } from "../../../../engine/storage/lsm/config.ts";
import { noFacts } from "../../../../engine/storage/lsm/manifest/edit.ts";
import { overlapsRun } from "../../../../engine/storage/lsm/run.ts";
import type { Version } from "../../../../engine/storage/lsm/types.ts";
import {
  type Leaving,
  type Placed,
  sumAt,
  totalBytes,
  withTables,
} from "../../../../engine/storage/lsm/version.ts";
import { NEVER, type TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import { meta } from "../../../rig/storage/records.ts";

const test = suite("compactions in proportion");

const MIB = 1 << 20;
const CONFIG = { ...DEFAULT_LSM, levelBytes: 512 * MIB };
const NO_VERSIONS = { oldestTs: NEVER, newestTs: 0n, garbageTs: NEVER, expiresAtMs: 0 };

/** For each key, the number of the flush that wrote it. */
type Content = ReadonlyMap<number, number>;

const nameOf = (key: number): string => String(key).padStart(4, "0");

class Tree {
  version: Version = noFacts().version;
  mergedMib = 0;
  readonly #newest = new Map<number, number>();
  readonly #contents: Content[] = [];

  /** Adds a table with the keys from `first` to `last`. */
  add(level: number, first: number, last: number, mib: number, isCompressible = false): void {
    const content = new Map<number, number>();
    for (let key = first; key <= last; key++) content.set(key, this.#contents.length);
    for (const [key, flush] of content) this.#newest.set(key, flush);
    this.#edit([], [{ level, table: this.#table(content, mib * MIB, isCompressible) }]);
  }

  compact(isStoreIdle = false): void {
    const fixed = { pointers: noFacts().pointers, running: [], damaged: new Set<number>() };
    for (let i = 0; i < 500; i++) {
      const choice = nextCompaction({
        ...fixed,
        version: this.version,
        isStoreIdle,
        config: CONFIG,
      });
      if (choice === undefined) return;
      if (choice.type !== "merge") {
        this.#edit(choice.leaving, choice.type === "move" ? choice.tables : []);
        continue;
      }
      const inputs = choice.runs.flat();
      this.mergedMib += totalBytes(inputs) / MIB;
      const table = this.#table(this.#read(inputs), totalBytes(inputs), false);
      this.#edit(choice.leaving, [{ level: choice.toLevel, table }]);
    }
    assert.unreachable("compactions never end");
  }

  #read(newestFirst: readonly TableMeta[]): Content {
    return new Map(newestFirst.toReversed().flatMap(({ number }) => [...this.#contents[number]!]));
  }

  #table(content: Content, size: number, isCompressible: boolean): TableMeta {
    const summary = {
      ...NO_VERSIONS,
      hasRawKeys: true,
      dataSize: UncompressedBytes(size),
      isCompressible,
    };
    const [first, last] = [Math.min(...content.keys()), Math.max(...content.keys())];
    return meta(this.#contents.push(content) - 1, nameOf(first), nameOf(last), {
      size,
      summary,
      hasTriedZstd: true,
    });
  }

  /** After each edit, reads find the newest entries, and the indexes agree with the levels. */
  #edit(leaving: readonly Leaving[], added: readonly Placed[]): void {
    const version = withTables(this.version, leaving, added);
    if (typeof version === "string") throw new Error(version);
    this.version = version;
    const levels = version.levels.default;
    assert.equal(this.#read(levels.flat()), this.#newest);
    for (const [level, run] of levels.entries()) {
      const { movable, compressible, byNumber } = sumAt(version, "default", level);
      const isUpper = level > 0 && level < 6;
      assert.equal(
        movable,
        run.filter((one) => isUpper && !overlapsRun(one, levels[level + 1]!)),
      );
      assert.equal(
        compressible,
        run.filter((one) => level > 0 && one.summary!.isCompressible),
      );
      assert.equal(
        idMap.values(byNumber),
        run.toSorted((a, b) => a.number - b.number),
      );
    }
  }
}

test("any mix of large and small tables keeps newer entries above older ones", async () => {
  const flush = fc.record({
    first: fc.nat(30),
    length: fc.constantFrom(0, 1, 3, 30),
    mib: fc.constantFrom(1 / 64, 1, 8, 100),
    isCompressible: fc.boolean(),
    next: fc.constantFrom("flush", "flush", "compact", "idle"),
  });
  const property = fc.property(fc.array(flush, { minLength: 10, maxLength: 40 }), (flushes) => {
    const tree = new Tree();
    for (const key of [5, 15]) tree.add(6, key, key + 5, 200, true);
    for (const { first, length, mib, isCompressible, next } of flushes) {
      tree.add(0, first, first + length, mib, isCompressible);
      if (next !== "flush") tree.compact(next === "idle");
    }
  });
  await fc.assert(property, { numRuns: 150 });
});

for (const below of ["nothing", "a small flush", "older data"] as const) {
  test(`small flushes do not rewrite a sorted load above ${below}`, () => {
    const tree = new Tree();
    if (below !== "nothing") tree.add(6, 0, 45, 1000);
    if (below === "a small flush") tree.add(0, 0, 45, 0.25);
    for (let i = 0; i < 23; i++) tree.add(0, 2 * i, 2 * i + 1, 8);
    for (let i = 0; i < 8; i++) {
      tree.add(0, 0, 45, 0.25);
      tree.compact(i % 4 === 3);
    }
    assert.ok(tree.mergedMib < 24, `${tree.mergedMib} MiB`);
  });
}

function withFullLevels(): Tree {
  const tree = new Tree();
  for (const [i, mib] of [10_000, 1200, 500, 250, 100].entries()) tree.add(6 - i, 0, 9, mib);
  return tree;
}

test("idleness merges no large runs", () => {
  const tree = withFullLevels();
  for (let i = 0; i < 2; i++) tree.add(0, 0, 9, 90);
  tree.compact(true);
  assert.is(tree.mergedMib, 0);
});

test("when all levels are taken, small flushes do not rewrite a large run again and again", () => {
  const tree = withFullLevels();
  for (let i = 0; i < 200; i++) {
    tree.add(0, 0, 9, 0.25);
    tree.compact();
  }
  // The waiting runs have 2,050 MiB. Fifty merges with level 2 would take over 6,000.
  assert.ok(tree.mergedMib < 2050 + 8 * 50, `${tree.mergedMib} MiB`);
});

test.run();
