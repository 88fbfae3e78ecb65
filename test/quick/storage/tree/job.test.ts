import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { EMPTY_KEY, Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { crc32 } from "../../../../engine/base/checksum.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import type {
  EntryFilter,
  GarbageFilter,
} from "../../../../engine/storage/lsm/compaction/filter.ts";
import { runJob } from "../../../../engine/storage/lsm/jobs/job.ts";
import { emptyMemtable } from "../../../../engine/storage/lsm/memtable/memtable.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { verifyTable } from "../../../../engine/storage/table/verify.ts";
import { TableWriter } from "../../../../engine/storage/table/writer.ts";
import { TOMBSTONE } from "../../../../engine/storage/table/types.ts";
import type { Entry, TableMeta } from "../../../../engine/storage/table/types.ts";
import type { CompactionJob, Job, JobOutcome } from "../../../../engine/storage/lsm/types.ts";
import { endOf } from "../../../../engine/storage/lsm/version.ts";
import { SimulatedDisk } from "../../../../sim/disk/disk.ts";
import { suite } from "../../../harness.ts";
import { bytes } from "../../../rig/storage/records.ts";
import { PLAIN } from "../../../rig/storage/tree/rig.ts";

const test = suite("jobs of the tree");

const half = (): number => 0.5;
const keyOf = (place: number): Key => Key(`k${String(place).padStart(3, "0")}`);

/** One source: entries by key position, and a range tombstone between two positions. */
interface Source {
  readonly entries: ReadonlyMap<number, Entry>;
  readonly rangeTombstones: readonly (readonly [number, number])[];
}

const anySource: fc.Arbitrary<Source> = fc
  .record({
    puts: fc.array(fc.tuple(fc.nat(60), fc.boolean()), { maxLength: 40 }),
    cuts: fc.uniqueArray(fc.nat(60), { maxLength: 4 }),
  })
  .map(({ puts, cuts }) => {
    const ends = [...cuts].sort((a, b) => a - b);
    const rangeTombstones = ends.length < 2 ? [] : [[ends[0]!, ends[1]!] as const];
    if (ends.length === 4) rangeTombstones.push([ends[2]!, ends[3]!]);
    const entries = new Map<number, Entry>();
    for (const [place, alive] of puts) {
      entries.set(place, alive ? bytes(`${place} ${"v".repeat(place % 40)}`) : TOMBSTONE);
    }
    return { entries, rangeTombstones };
  });

/** Writes a source as one table. */
function tableOf(disk: SimulatedDisk, number: number, source: Source): TableMeta | undefined {
  if (source.entries.size + source.rangeTombstones.length === 0) return undefined;
  const writer = new TableWriter(number, "default", PLAIN);
  for (const [place, entry] of [...source.entries].sort(([a], [b]) => a - b)) {
    writer.add(keyOf(place), entry);
  }
  for (const [start, end] of source.rangeTombstones)
    writer.addRangeTombstone({ start: keyOf(start), end: keyOf(end) });
  const { chunks, meta } = writer.finish();
  const file = tableFile(number);
  disk.perform({ type: "create", file }, half);
  for (const chunk of chunks) disk.perform({ type: "append", file, bytes: chunk }, half);
  disk.perform({ type: "sync", file }, half);
  return meta;
}

/** Performs a job's slices; checks what holds of the operations of any job. */
function perform(job: Job, disk: SimulatedDisk, garbage?: GarbageFilter): JobOutcome {
  const slices = runJob(job, disk, garbage && { garbage });
  const open = new Set<string>();
  for (let next = slices.next(); ; next = slices.next()) {
    if (next.done === true) {
      if (next.value.ok) assert.is(open.size, 0, "every file is synced");
      return next.value;
    }
    for (const operation of next.value) {
      if (operation.type === "create") open.add(operation.file);
      if (operation.type === "sync") open.delete(operation.file);
      assert.ok(disk.perform(operation, half).ok);
    }
  }
}

function done(outcome: JobOutcome): readonly TableMeta[] {
  if (!outcome.ok) throw new Error(outcome.failure.detail);
  return outcome.result.tables;
}

const compaction = (
  runs: readonly (readonly TableMeta[])[],
  changes: Partial<CompactionJob> = {},
): CompactionJob => ({
  type: "compaction",
  firstNumber: 100,
  numbers: 20,
  options: PLAIN,
  tableBytes: 300,
  sliceBytes: 200,
  bytesPerSecond: 0,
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

/** No input is large enough to be kept. */
const REWRITING = { tableBytes: 1 << 20 };

/** The tables' state at each position: an entry, range-deleted, or nothing. */
function said(disk: SimulatedDisk, tables: readonly TableMeta[]): Map<number, string> {
  const cache = new TableCache(disk, 1 << 20);
  const all = new Map<number, string>();
  for (let place = 0; place <= 61; place++) {
    const key = keyOf(place);
    for (const table of tables) {
      const entry = cache.get(table, key);
      const isRangeDeleted = table.rangeTombstones.some(
        ({ start, end }) => start <= key && key < end,
      );
      if (entry !== undefined && entry !== TOMBSTONE) all.set(place, String(entry));
      else if (entry === TOMBSTONE || isRangeDeleted) all.set(place, "gone");
    }
  }
  assert.equal(cache.takeDamage(), []);
  return all;
}

/** The same of sources, newest first. */
function meant(sources: readonly Source[], covered: readonly KeyRange[]): Map<number, string> {
  const all = new Map<number, string>();
  for (let place = 0; place <= 61; place++) {
    const key = keyOf(place);
    if (covered.some(({ start, end }) => start <= key && key < end)) continue;
    for (const { entries, rangeTombstones } of sources) {
      const entry = entries.get(place);
      const isRangeDeleted = rangeTombstones.some(([start, end]) => start <= place && place < end);
      if (entry === undefined && !isRangeDeleted) continue;
      all.set(place, entry === undefined || entry === TOMBSTONE ? "gone" : String(entry));
      break;
    }
  }
  return all;
}

test("a compaction writes the merge of its sources, in disjoint tables", async () => {
  let many = 0;
  await fc.assert(
    fc.property(
      fc.array(anySource, { minLength: 1, maxLength: 5 }),
      fc.boolean(),
      fc.boolean(),
      (sources, bottom, isCovered) => {
        const disk = new SimulatedDisk();
        const runs = sources.flatMap((source, i) => {
          const table = tableOf(disk, i + 1, source);
          return table === undefined ? [] : [[table]];
        });
        if (runs.length === 0) return;
        const covered = isCovered ? [{ start: keyOf(20), end: keyOf(30) }] : [];
        const job = compaction(runs, { bottom, covered });
        const tables = done(perform(job, disk));
        const expected = meant(sources, covered);
        const found = said(disk, tables);
        for (const [place, what] of expected) {
          if (what === "gone" && bottom) assert.is(found.get(place), undefined);
          else assert.is(found.get(place), what, `place ${place}`);
        }
        for (const [place, what] of found) {
          // Range tombstones may remain in covered ranges, where they are harmless. Entries may
          // not.
          if (!expected.has(place)) assert.is(what, "gone");
        }
        for (let i = 1; i < tables.length; i++) {
          const end = endOf(tables[i - 1]!);
          assert.ok(end !== EMPTY_KEY && end <= tables[i]!.smallest, "tables are disjoint");
        }
        if (tables.length > 1) many += 1;
        assert.ok(tables.length <= job.numbers);
        if (bottom) assert.ok(tables.every((t) => t.tombstones + t.rangeTombstones.length === 0));
      },
    ),
    { numRuns: 150 },
  );
  assert.ok(many > 10, `${many} with several tables`);
});

test("no output table or range tombstone crosses a cut while table numbers remain", () => {
  const disk = new SimulatedDisk();
  const entries = new Map(Array.from({ length: 40 }, (_, i) => [i, bytes(`${i}`)] as const));
  const table = tableOf(disk, 1, { entries, rangeTombstones: [[8, 33]] })!;
  const cuts = [10, 11, 12, 20, 50].map(keyOf);
  const changes = { cuts, tableBytes: 1 << 20 };
  const tables = done(perform(compaction([[table]], changes), disk));
  assert.equal(
    tables.map((made) => [made.smallest, endOf(made)]),
    [
      [keyOf(0), keyOf(10)],
      [keyOf(10), keyOf(11)],
      [keyOf(11), keyOf(12)],
      [keyOf(12), keyOf(20)],
      [keyOf(20), keyAfter(keyOf(39))],
    ],
  );
  assert.equal(said(disk, tables), said(disk, [table]));
  const few = done(
    perform(compaction([[table]], { ...changes, numbers: 2, firstNumber: 200 }), disk),
  );
  assert.is(few.length, 2);
});

test("the table with a job's last number takes all remaining output", () => {
  const disk = new SimulatedDisk();
  const entries = new Map(
    Array.from({ length: 60 }, (_, i) => [i, bytes("v".repeat(30))] as const),
  );
  const table = tableOf(disk, 1, { entries, rangeTombstones: [[60, 61]] })!;
  const tables = done(perform(compaction([[table]], { numbers: 2 }), disk));
  assert.equal(
    tables.map(({ number }) => number),
    [100, 101],
  );
  assert.is(tables[0]!.entries + tables[1]!.entries, 60);
});

test("only a table for another store has a file CRC-32, and both kinds pass verification", () => {
  const disk = new SimulatedDisk();
  const entries = new Map(Array.from({ length: 20 }, (_, i) => [i, bytes(`${i}`)] as const));
  const table = tableOf(disk, 1, { entries, rangeTombstones: [[20, 21]] })!;
  const [stays] = done(perform(compaction([[table]]), disk));
  const { cf: _, runs, ...common } = compaction([[table]], { firstNumber: 200 });
  const families = [{ cf: "default" as const, runs }];
  const extract = {
    ...common,
    type: "extract" as const,
    families,
    start: EMPTY_KEY,
    end: EMPTY_KEY,
  };
  const [travels] = done(perform(extract, disk));
  const file = disk.read(tableFile(travels!.number), 0, travels!.size);
  assert.ok(file.ok);
  assert.is(travels!.crc32, crc32(file.bytes));
  assert.is(stays!.crc32, 0);
  for (const meta of [stays!, travels!]) assert.equal(verifyTable(disk, meta), []);
});

test("an extraction has a table of each family, with a range tombstone of the range and nothing outside it", () => {
  const disk = new SimulatedDisk();
  const newer = {
    entries: new Map([[5, TOMBSTONE as Entry]]),
    rangeTombstones: [[10, 12] as const],
  };
  const older = {
    entries: new Map(Array.from({ length: 20 }, (_, i) => [i, bytes(`${i}`)] as const)),
    rangeTombstones: [],
  };
  const runs = [[tableOf(disk, 1, newer)!], [tableOf(disk, 2, older)!]];
  const families = [
    { cf: "default", runs },
    { cf: "lock", runs: [] },
    { cf: "write", runs: [] },
  ] as const;
  const { cf: _, runs: __, ...common } = compaction([]);
  const [start, end] = [keyOf(4), keyOf(13)];
  const job: Job = { ...common, type: "extract", numbers: 3, start, end, families };
  const tables = done(perform(job, disk));
  assert.equal(
    tables.map(({ cf, entries, tombstones }) => [cf, entries, tombstones]),
    [
      ["default", 6, 0],
      ["lock", 0, 0],
      ["write", 0, 0],
    ],
  );
  for (const { rangeTombstones } of tables) assert.equal(rangeTombstones, [{ start, end }]);
  const found = said(disk, tables.slice(0, 1));
  const alive = [...found].flatMap(([place, what]) => (what === "gone" ? [] : [place]));
  assert.equal(alive, [4, 6, 7, 8, 9, 12]);
});

test("corruption fails a job with its location, unless a newer range tombstone covers it", () => {
  const disk = new SimulatedDisk();
  const entries = new Map(
    Array.from({ length: 60 }, (_, i) => [i, bytes("v".repeat(30))] as const),
  );
  const table = tableOf(disk, 1, { entries, rangeTombstones: [] })!;
  const cache = new TableCache(disk, 1 << 20);
  disk.flip(tableFile(1), 400, 0x20);
  for (const place of entries.keys()) cache.get(table, keyOf(place));
  const [damage] = cache.takeDamage();
  assert.ok(damage !== undefined && damage.start > table.smallest);
  const failed = perform(compaction([[table]], REWRITING), disk);
  assert.ok(!failed.ok);
  if (!failed.ok) {
    assert.is(failed.failure.reason, "corrupt");
    assert.is(failed.failure.file, tableFile(1));
    assert.equal(failed.failure.damage, damage);
  }
  const covered = [{ start: damage.start, end: damage.end }];
  const tables = done(perform(compaction([[table]], { covered }), disk));
  const left = [...entries.keys()].filter(
    (place) => keyOf(place) < damage.start || keyOf(place) >= damage.end,
  );
  assert.is(
    tables.reduce((sum, made) => sum + made.entries, 0),
    left.length,
  );
  assert.ok(left.length > 0 && left.length < 60);
});

test("two adjacent range tombstones of one run together cover a corrupt block", () => {
  const disk = new SimulatedDisk();
  const values = Array.from({ length: 60 }, (_, i) => [i, bytes("v".repeat(30))] as const);
  const old = tableOf(disk, 1, { entries: new Map(values), rangeTombstones: [] })!;
  disk.flip(tableFile(1), 400, 0x20);
  const failed = perform(compaction([[old]], REWRITING), disk);
  if (failed.ok || failed.failure.damage === undefined) throw new Error("the damage is met");
  const { start, end } = failed.failure.damage;
  const inside = [...values.keys()].find((place) => keyOf(place) > start)!;
  assert.ok(keyOf(inside) < end);
  const run = [
    tableOf(disk, 2, { entries: new Map(), rangeTombstones: [[0, inside]] })!,
    tableOf(disk, 3, { entries: new Map(), rangeTombstones: [[inside, 50]] })!,
  ];
  const tables = done(perform(compaction([run, [old]], { bottom: true }), disk));
  assert.is(
    tables.reduce((sum, { entries }) => sum + entries, 0),
    10,
  );
});

test("a filtered value becomes a tombstone, which is dropped at the bottommost level", () => {
  const disk = new SimulatedDisk();
  const entries = new Map([1, 2, 3, 4].map((place) => [place, bytes(`${place}`)] as const));
  const table = tableOf(disk, 1, { entries, rangeTombstones: [] })!;
  const filter = { type: "garbage", safePoint: 2n } as const;
  const garbage = (safePoint: bigint): EntryFilter => ({
    leavesOut: ({ entry }) => String(entry) === String(bytes(`${safePoint}`)),
  });
  const kept = done(perform(compaction([[table]], { filter }), disk, garbage));
  assert.equal([kept[0]!.entries, kept[0]!.tombstones], [4, 1]);
  const changes = { filter, bottom: true, firstNumber: 200 };
  const bottom = done(perform(compaction([kept], changes), disk, garbage));
  assert.equal([bottom[0]!.entries, bottom[0]!.tombstones], [3, 0]);
});

test("a flush of an empty memtable writes no table", () => {
  const { cf: _, runs: __, ...common } = compaction([]);
  const job: Job = { ...common, type: "flush", memtable: emptyMemtable() };
  assert.equal(done(perform(job, new SimulatedDisk())), []);
});

test.run();
