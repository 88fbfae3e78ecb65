import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { EMPTY_KEY, Key } from "../../../../engine/base/bytes.ts";
import { crosses } from "../../../../engine/storage/lsm/compaction/excise.ts";
import type { CompactionJob, Job, JobResult } from "../../../../engine/storage/lsm/types.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { DEFAULT_LSM } from "../../../../engine/storage/lsm/config.ts";
import { needsCompression, optionsAt } from "../../../../engine/storage/table/compression.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import {
  type Codec,
  type Entry,
  type TableMeta,
  TOMBSTONE,
} from "../../../../engine/storage/table/types.ts";
import { verifyTable } from "../../../../engine/storage/table/verify.ts";
import { TableWriter } from "../../../../engine/storage/table/writer.ts";
import { runStoreJob } from "../../../../engine/store/disk/jobs.ts";
import { SimulatedDisk } from "../../../../sim/disk/disk.ts";
import { generator } from "../../../rig/disk/random.ts";
import { suite } from "../../../harness.ts";
import { PLAIN, SMALL } from "../../../rig/storage/tree/rig.ts";
import { UncompressedBytes } from "../../../../engine/base/sizes.ts";
import { LAST } from "../../../../engine/storage/lsm/compaction/tiering.ts";
import { nextCompaction } from "../../../../engine/storage/lsm/compaction/picking.ts";
import { noFacts } from "../../../../engine/storage/lsm/manifest/edit.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import { meta as tableMeta } from "../../../rig/storage/records.ts";
import { type Picking } from "../../../../engine/storage/lsm/compaction/choices.ts";

const test = suite("merges by table and block");

const half = (): number => 0.5;
const keyOf = (place: number): Key => Key(`key${String(place).padStart(4, "0")}`);
const valueOf = (age: number, length: number): Uint8Array => new Uint8Array(length).fill(age + 1);
const places = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, i) => from + i);

class Tables {
  readonly disk = new SimulatedDisk();
  #number = 0;

  write(entries: readonly (readonly [number, Entry])[], compression: Codec = "none"): TableMeta {
    const options = { ...SMALL.table, compression, partitionBlocks: 3 };
    const writer = new TableWriter(++this.#number, "default", options);
    for (const [place, entry] of entries) writer.add(keyOf(place), entry);
    const { chunks, meta } = writer.finish();
    const file = tableFile(meta.number);
    this.disk.perform({ type: "create", file }, half);
    for (const bytes of chunks) this.disk.perform({ type: "append", file, bytes }, half);
    return meta;
  }

  run(job: Job): JobResult {
    const slices = runStoreJob(job, this.disk);
    for (let next = slices.next(); ; next = slices.next()) {
      if (next.done !== true) for (const one of next.value) this.disk.perform(one, half);
      else if (next.value.ok) return next.value.result;
      else throw new Error(next.value.failure.detail);
    }
  }

  /** The values of tables that are given newest first. */
  values(tables: readonly TableMeta[]): Map<Key, string> {
    const cache = new TableCache(this.disk, 1 << 20);
    const values = new Map<Key, string>();
    for (const table of tables.toReversed()) {
      assert.equal(verifyTable(this.disk, table), []);
      const cursor = cache.cursor(table);
      for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) {
        if (cursor.entry === TOMBSTONE) values.delete(cursor.key);
        else values.set(cursor.key, String(cursor.entry));
      }
    }
    return values;
  }
}

const COMMON = {
  firstNumber: 100,
  numbers: 200,
  options: PLAIN,
  tableBytes: 1200,
  sliceBytes: 300,
  bytesPerSecond: 0,
};

const compaction = (runs: CompactionJob["runs"], changes: Partial<CompactionJob> = {}): Job => ({
  type: "compaction",
  ...COMMON,
  cf: "default",
  runs,
  fromLevel: 0,
  toLevel: 1,
  bottom: false,
  cuts: [],
  covered: [],
  filter: { type: "none" },
  ...changes,
});

const anyCodec = fc.constantFrom<Codec>("none", "lz4", "zstd");

/** Runs of up to three tables. Dense stretches leave whole blocks and tables without overlap. */
const anyRuns = fc.array(
  fc.array(
    fc.record({
      gap: fc.nat(60),
      count: fc.integer({ min: 1, max: 30 }),
      step: fc.constantFrom(1, 1, 9),
      length: fc.constantFrom(0, 5, 30, 250),
      deletes: fc.constantFrom(Infinity, Infinity, 4),
      compression: anyCodec,
    }),
    { minLength: 1, maxLength: 3 },
  ),
  { minLength: 1, maxLength: 4 },
);

function written(tables: Tables, runs: typeof anyRuns extends fc.Arbitrary<infer T> ? T : never) {
  return runs.map((run, age) => {
    let place = 0;
    return run.map(({ gap, count, step, length, deletes, compression }) => {
      place += gap;
      const entries = places(1, count + 1).map((i) => {
        const entry = i % deletes === 0 ? TOMBSTONE : valueOf(age, length);
        return [(place += step), entry] as const;
      });
      return tables.write(entries, compression);
    });
  });
}

const anyOptions = fc.record({ compression: anyCodec, lastCompression: anyCodec });

const anyRange = fc
  .tuple(fc.nat(150), fc.integer({ min: 1, max: 150 }))
  .map(([from, count]) => ({ start: keyOf(from), end: keyOf(from + count) }));

test("kept tables and copied blocks give the merge of the runs, and cross no exact cut", async () => {
  let kept = 0;
  await fc.assert(
    fc.property(anyRuns, anyRange, fc.boolean(), anyOptions, (drawn, range, bottom, codecs) => {
      const tables = new Tables();
      const runs = written(tables, drawn);
      const options = { ...SMALL.table, ...codecs };
      const exactCuts = [range.start, range.end];
      const output = tables.run(compaction(runs, { bottom, options, exactCuts })).tables;
      assert.equal(tables.values(output), tables.values(runs.flat()));
      assert.not(output.some((table) => crosses(table, range)));
      assert.ok(output.every((table, i) => i === 0 || output[i - 1]!.largest < table.smallest));
      if (bottom) assert.ok(output.every(({ tombstones }) => tombstones === 0));
      kept += output.filter((table) => runs.flat().includes(table)).length;
    }),
    { numRuns: 120 },
  );
  assert.ok(kept > 0);
});

test("an extraction has the values of its range, newest table first, each with its CRC", async () => {
  await fc.assert(
    fc.property(anyRuns, anyRange, fc.nat(4), (drawn, range, merged) => {
      const tables = new Tables();
      const runs = written(tables, drawn);
      const family = { runs: runs.slice(0, merged), older: runs.slice(merged) };
      const families = [{ cf: "default", ...family } as const];
      const output = tables.run({ type: "extract", ...COMMON, ...range, families }).tables;
      const expected = [...tables.values(runs.flat())].filter(
        ([key]) => key >= range.start && key < range.end,
      );
      assert.equal(tables.values(output), new Map(expected));
      assert.ok(output.every((table) => table.crc32 !== 0 && !crosses(table, range)));
    }),
    { numRuns: 80 },
  );
});

test("a table between the keys of a newer run is neither read nor written", () => {
  const tables = new Tables();
  const old = tables.write(places(10, 50).map((place) => [place, valueOf(1, 30)]));
  const newer = tables.write([5, 60].map((place) => [place, valueOf(0, 30)]));
  tables.disk.perform({ type: "remove", file: tableFile(old.number) }, half);
  const result = tables.run(compaction([[newer], [old]], { bottom: true }));
  assert.equal(
    result.tables.map(({ number }) => number),
    [100, old.number, 101],
  );
  assert.is(result.readBytes, newer.size);
});

for (const codec of ["lz4", "zstd"] as const) {
  test(`blocks of ${codec} without a newer key are copied, unless no level has that codec`, () => {
    const tables = new Tables();
    const entries = places(0, 100).map((place) => [place, valueOf(1, 200)] as const);
    const [old, newer] = [tables.write(entries, codec), tables.write([[50, valueOf(0, 200)]])];
    const merged = (lastCompression: Codec, firstNumber: number): TableMeta => {
      const options = { ...PLAIN, lastCompression };
      const changes = { tableBytes: 1 << 20, summarizes: true, options, firstNumber };
      return tables.run(compaction([[newer], [old]], changes)).tables[0]!;
    };
    const output = merged(codec, 100);
    assert.ok(output.size < old.size + 700, `${output.size} bytes for ${old.size}`);
    assert.ok(output.summary!.dataSize > 100 * 200);
    assert.ok(merged("none", 300).size > 100 * 200);
  });
}

test("an older table is rewritten once for zstd, which also shrinks what LZ4 cannot", () => {
  const random = generator(3);
  const sizes = [10, 256].map((symbols) => {
    const value = (): Uint8Array => Uint8Array.from({ length: 500 }, () => symbols * random());
    const tables = new Tables();
    const old = tables.write(
      places(0, 200).map((place) => [place, value()]),
      "lz4",
    );
    const options = optionsAt(DEFAULT_LSM, LAST);
    const changes = { tableBytes: 1 << 17, summarizes: true, options };
    const output = tables.run(compaction([[old]], changes)).tables;
    assert.equal(tables.values(output), tables.values([old]));
    assert.equal(
      [old, ...output].map((table) => needsCompression(table, "zstd")),
      [true, false],
    );
    return output[0]!.size / (200 * 500);
  });
  assert.ok(sizes[0]! < 0.5 && sizes[1]! > 1, sizes.join());
});

test("a table is marked for compression only if its blocks shrink", () => {
  const random = generator(1);
  const noise = (): Uint8Array => Uint8Array.from({ length: 200 }, () => 256 * random());
  const marks = [() => valueOf(1, 200), noise].map((value) => {
    const tables = new Tables();
    const table = tables.write(places(0, 100).map((place) => [place, value()]));
    const job = compaction([[table]], { tableBytes: 1 << 20, summarizes: true });
    return tables.run(job).tables[0]!.summary!.isCompressible;
  });
  assert.equal(marks, [true, false]);
});

test("text is marked and compressed, whatever the size of its values and what lies between them", async () => {
  const random = generator(2);
  const noise = Uint8Array.from({ length: 200 }, () => 256 * random());
  const large = fc.tuple(fc.integer({ min: 17_000, max: 300_000 }), fc.nat(20));
  const medium = fc.tuple(fc.integer({ min: 6000, max: 16_000 }), fc.constant(0));
  const contents = fc.oneof(
    fc.array(large, { minLength: 1, maxLength: 10 }),
    fc.array(medium, { minLength: 3, maxLength: 10 }),
  );
  const shrinks = fc.property(contents, fc.constantFrom("lz4", "zstd"), (texts, compression) => {
    const values = texts.flatMap(([size, gap]) => [
      ...places(0, gap).map(() => noise),
      valueOf(1, size),
    ]);
    const tables = new Tables();
    const changes = {
      tableBytes: 1 << 23,
      summarizes: true,
      options: { ...PLAIN, lastCompression: compression },
    };
    const plain = tables.run(compaction([[tables.write([...values.entries()])]], changes)).tables;
    assert.ok(plain[0]!.summary!.isCompressible);
    const options = { ...SMALL.table, compression };
    const job = compaction([plain], { ...changes, options, firstNumber: 300 });
    const { size, summary } = tables.run(job).tables[0]!;
    assert.ok(size < plain[0]!.size / 3, `${size} bytes for ${plain[0]!.size}`);
    assert.not.ok(summary!.isCompressible);
  });
  await fc.assert(shrinks, { numRuns: 20 });
});

test("a compressible table is rewritten for the last level, wherever it has entered the tree", () => {
  const values = { oldestTs: 1n, newestTs: 1n, garbageTs: 1n, expiresAtMs: 0, hasRawKeys: true };
  const summary = { ...values, dataSize: UncompressedBytes(1e6), isCompressible: true };
  const table = tableMeta(1, "a", "z", { size: 1e6, summary });
  for (let level = 0; level <= LAST; level++) {
    const levels = Array.from({ length: LAST + 1 }, (_, i) => (i === level ? [table] : []));
    const picking: Picking = {
      version: versionOf({ default: levels }),
      pointers: noFacts().pointers,
      running: [],
      damaged: new Set(),
      isStoreIdle: false,
      config: SMALL,
    };
    const picked = nextCompaction(picking);
    if (picked?.type !== "merge") throw new Error(`the table of level ${level} is not rewritten`);
    assert.equal([picked.runs, picked.toLevel], [[[table]], LAST]);
    const obstacles: readonly Partial<Picking>[] = [
      { config: { ...SMALL, codecs: SMALL.codecs.map(() => "none") } },
      { damaged: new Set([1]) },
      { maxMergeBytes: 1000 },
      { running: [picked] },
    ];
    for (const one of obstacles)
      assert.is.not(nextCompaction({ ...picking, ...one })?.type, "merge");
  }
});

test.run();
