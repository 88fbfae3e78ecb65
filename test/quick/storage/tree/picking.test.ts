import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { EMPTY_KEY, Key } from "../../../../engine/base/bytes.ts";
import { noFacts } from "../../../../engine/storage/lsm/manifest/edit.ts";
import { nextCompaction } from "../../../../engine/storage/lsm/compaction/picking.ts";
import type { Version } from "../../../../engine/storage/lsm/types.ts";
import { versionOf, withTables } from "../../../../engine/storage/lsm/version.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import { meta } from "../../../rig/storage/records.ts";
import { SMALL } from "../../../rig/storage/tree/rig.ts";
import type { Merge, Picking } from "../../../../engine/storage/lsm/compaction/choices.ts";

const test = suite("picking compactions");

const CONFIG = { ...SMALL, levelZeroTables: 2, levelBytes: 3000, levelGrowth: 2 };
const LAST = 6;

/** Tables by level; of level 0 newest first. */
const ofLevels = (...levels: readonly (readonly TableMeta[])[]): Version =>
  versionOf({ default: levels });

/** Tables of the levels from 0 on, and those of the last level. */
const over = (last: readonly TableMeta[], ...levels: readonly (readonly TableMeta[])[]): Version =>
  ofLevels(...Array.from({ length: LAST }, (_, level) => levels[level] ?? []), last);

/** So large that the levels above never make a full compaction due. */
const huge = (number: number, from: string, to: string): TableMeta =>
  meta(number, from, to, { size: 1e6 });

const picking = (version: Version, changes: Partial<Picking> = {}): Picking => ({
  version,
  pointers: noFacts().pointers,
  running: [],
  damaged: new Set(),
  isStoreIdle: false,
  config: CONFIG,
  ...changes,
});

function merge(choice: ReturnType<typeof nextCompaction>): Merge {
  if (choice?.type !== "merge") throw new Error(`a merge is picked, not ${String(choice?.type)}`);
  return choice;
}

const numbers = (runs: readonly (readonly TableMeta[])[]): number[][] =>
  runs.map((run) => run.map(({ number }) => number));

test("nothing is picked where nothing is over its limit", () => {
  assert.is(nextCompaction(picking(noFacts().version)), undefined);
  const newest = [meta(3, "a", "c"), meta(2, "d", "f")];
  assert.is(nextCompaction(picking(over([huge(1, "a", "z")], newest))), undefined);
  const waiting = [[], [], [], [], [meta(4, "b", "x")]];
  assert.is(nextCompaction(picking(over([huge(1, "a", "z")], newest, ...waiting))), undefined);
});

/** One table over all keys in each of the levels from 2 on. */
const full = (): TableMeta[][] => [2, 3, 4, 5].map((level) => [meta(20 + level, "a", "z")]);

test("level 0 is due by its depth, and all overlapping tables are merged, newest first", () => {
  const newest = [meta(9, "x", "y"), meta(8, "c", "f"), meta(7, "a", "d"), meta(6, "c", "d")];
  const first = [meta(1, "a", "b"), meta(2, "e", "k"), meta(3, "l", "z")];
  const version = over([huge(4, "a", "z")], newest, first, ...full());
  // Level 1 is not urgent with so much room.
  const config = { ...CONFIG, levelBytes: 10_000 };
  const picked = merge(nextCompaction(picking(version, { config })));
  assert.equal(numbers(picked.runs), [[8], [7], [6], [1, 2]]);
  assert.equal([picked.fromLevel, picked.toLevel, picked.bottom], [0, 1, false]);
});

test("a level 0 that stalls writes goes before another family's backlog, if it is small", () => {
  const backlog = over([huge(1, "a", "z")], [], [huge(2, "a", "z")], ...full()).levels.default;
  const familyFor = (depth: number, size: number): string => {
    const tables = Array.from({ length: depth }, (_, i) => meta(90 - i, "a", "z", { size }));
    const lock = [tables.map((table) => ({ ...table, cf: "lock" as const }))];
    return merge(nextCompaction(picking(versionOf({ default: backlog, lock })))).cf;
  };
  assert.equal(
    [familyFor(6, 10), familyFor(5, 10), familyFor(6, 3000)],
    ["lock", "default", "default"],
  );
});

test("the output of level 0 goes to the deepest level that it can reach without overlap", () => {
  const newest = [meta(8, "c", "f"), meta(7, "a", "d")];
  const into = (key: string): number => {
    const way = [4, 5].map((level) => [meta(level, key, key)]);
    const version = over([huge(1, "a", "z")], newest, [], [], [], ...way);
    return merge(nextCompaction(picking(version))).toLevel;
  };
  assert.is(into("e"), 3);
  assert.is(into("g"), 5);
});

test("a merge is bottommost only if no table lies below it", () => {
  const upper = [meta(8, "c", "f"), meta(7, "a", "d")];
  const isBottom = (last: readonly TableMeta[]): boolean =>
    merge(nextCompaction(picking(over(last, upper)))).bottom;
  assert.ok(isBottom([]));
  assert.ok(isBottom([huge(1, "g", "h")]));
  assert.not(isBottom([huge(1, "b", "b")]));
  assert.not(isBottom([huge(1, "f", "z")]));
});

test("level 1 is compacted one table at a time, round-robin by key", () => {
  const level = (from: number): TableMeta[] =>
    ["a", "c", "e", "g"].map((key, i) => meta(from + i, key, key));
  const version = over([huge(99, "a", "z")], [], ...[1, 10, 20, 30, 40].map(level));
  const picked: number[] = [];
  let { pointers } = noFacts();
  for (let i = 0; i < 5; i++) {
    const choice = merge(nextCompaction(picking(version, { pointers })));
    picked.push(choice.runs[0]![0]!.number);
    const [pointer] = choice.pointers;
    const keys = pointers.default.map((key, at) => (at === 1 ? pointer!.key : key));
    pointers = { ...pointers, default: keys };
  }
  assert.equal(picked, [1, 2, 3, 4, 1]);
});

test("tables that overlap nothing below are moved down, deepest level first", () => {
  const run = ["a", "c", "e"].map((key, i) => meta(i + 1, key, key));
  const sunk = nextCompaction(picking(over([huge(9, "d", "z")], [], [], run)));
  assert.ok(sunk?.type === "move");
  const places = sunk?.type === "move" ? sunk.tables : [];
  const levels = places.map(({ level, table }) => [table.number, level]);
  assert.equal(levels, [
    [1, 6],
    [2, 6],
    [3, 5],
  ]);
  const lower = nextCompaction(picking(over([], [], run, [], [meta(4, "a", "z")])));
  assert.equal(lower?.type === "move" ? lower.leaving.map(({ number }) => number) : [], [4]);
});

test("a table with tombstones is rewritten instead of moved to the last level", () => {
  const spent = ["a", "c", "e"].map((key, i) => meta(i + 1, key, key, { tombstones: 1 }));
  const rewritten = merge(nextCompaction(picking(ofLevels([], spent))));
  assert.equal([numbers(rewritten.runs), rewritten.toLevel, rewritten.bottom], [[[1]], LAST, true]);
  const deep = over([huge(9, "a", "z")], [], spent);
  assert.is(nextCompaction(picking(deep))?.type, "move");
});

/** One table over all keys in each level from 1 on, of these sizes. */
const sized = (last: number, ...sizes: readonly number[]): Version =>
  over(
    [meta(6, "a", "z", { size: last })],
    [],
    ...sizes.map((size, i) => [meta(i + 1, "a", "z", { size })]),
  );

test("a run is merged with the lower runs that are no larger than the input so far", () => {
  const joined = (...sizes: readonly number[]): number[][] =>
    numbers(merge(nextCompaction(picking(sized(1e6, ...sizes)))).runs);
  assert.equal(joined(10, 10, 10, 10, 10), [[1], [2], [3], [4], [5]]);
  assert.equal(joined(10, 10, 20, 41, 10), [[1], [2], [3]]);
  // The next run is always included, because level 1 must become free.
  assert.equal(joined(10, 900, 911, 1, 1), [[1], [2]]);
  const choice = merge(nextCompaction(picking(sized(1e6, 10, 10, 21, 10, 10))));
  const levels = choice.leaving.map(({ level }) => level);
  assert.equal([choice.toLevel, choice.bottom, levels], [2, false, [1, 2]]);
});

test("the last level is included when the runs above are large enough relative to it", () => {
  const to = (last: number): number =>
    merge(nextCompaction(picking(sized(last, 100, 100, 300, 1000, 1000)))).toLevel;
  assert.is(to(5001), 2);
  assert.is(to(5000), LAST);
});

test("when the upper levels together are too large, key ranges are merged into the last level", () => {
  const piece = (number: number, from: string, to: string): TableMeta =>
    meta(number, from, to, { size: 400 });
  const choice = (size: number): ReturnType<typeof nextCompaction> => {
    const last = [meta(8, "a", "f", { size }), meta(9, "m", "z", { size })];
    const lower = [piece(3, "b", "e"), piece(2, "m", "p")];
    return nextCompaction(picking(over(last, [], [], [], [], [piece(1, "a", "c")], lower)));
  };
  assert.is(choice(1201), undefined);
  const column = merge(choice(1200));
  assert.equal(numbers(column.runs), [[1], [3], [8]]);
  assert.is(column.toLevel, LAST);
});

test("an idle store compacts level 0 at a depth of two, and merges the upper runs", () => {
  const sparse = over([huge(9, "a", "z")], [meta(2, "a", "d"), meta(1, "c", "f")]);
  const config = { ...CONFIG, levelZeroTables: 4 };
  assert.is(nextCompaction(picking(sparse, { config })), undefined);
  const joined = merge(nextCompaction(picking(sparse, { config, isStoreIdle: true })));
  assert.equal(numbers(joined.runs), [[2], [1]]);
  const run = (number: number, size: number): TableMeta[] => [meta(number, "a", "z", { size })];
  const tidied = (...sizes: readonly number[]): number[][] | undefined => {
    const waiting = sizes.map((size, i) => run(i + 1, size));
    const version = over([huge(9, "a", "z")], [], [], [], ...waiting);
    const choice = nextCompaction(picking(version, { isStoreIdle: true }));
    return choice === undefined ? undefined : numbers(merge(choice).runs);
  };
  assert.equal(tidied(100, 800, 7200), [[1], [2], [3]]);
  // A run that is much larger waits for more; so does the last level.
  assert.equal(tidied(100, 801, 6400), [[2], [3]]);
  assert.is(tidied(100, 801, 6409), undefined);
});

test("cuts lie at table boundaries of the last level, preferably ones that other runs share", () => {
  const last = ["a", "c", "e", "g", "i", "k", "m", "o"].map((key, i) =>
    meta(i + 1, key, `${key}z`),
  );
  const newest = [meta(30, "a", "z"), meta(31, "a", "z")];
  // A single table would be a trivial move if it did not span several cuts.
  const alone = { ...CONFIG, tableBytes: 1000, levelBytes: 1000 };
  const wide = nextCompaction(picking(over(last, newest.slice(1)), { config: alone }));
  assert.is(merge(wide).cuts.join(""), "cegikmo");
  const cuts = (tableBytes: number, waiting: readonly TableMeta[]): string => {
    const config = { ...CONFIG, tableBytes, levelGrowth: 1 };
    const version = over(last, newest, [], [], [], [], waiting);
    return merge(nextCompaction(picking(version, { config }))).cuts.join("");
  };
  assert.is(cuts(1000, []), "cegikmo");
  assert.is(cuts(1500, []), "eim");
  assert.is(cuts(8000, []), "");
  const waiting = [meta(40, "a", "az"), meta(41, "c", "hz"), meta(42, "i", "jz")];
  assert.is(cuts(2500, waiting), "io");
  // Without a shared boundary, a cut is forced at twice the spacing.
  assert.is(cuts(1500, waiting), "gko");
});

test("write amplification over a hundred memtables is about six", () => {
  const config = { ...CONFIG, tableBytes: 1000, levelZeroTables: 4, levelGrowth: 3 };
  const name = (place: number): string => `k${String(place).padStart(3, "0")}`;
  // The key space has 100 keys. Overwrites are ignored except in the last level.
  const total = 100_000;
  const pieces = (from: number, to: number, size: number, cuts: readonly Key[]): TableMeta[] => {
    const ends = new Set(cuts.map((cut) => Number(cut.slice(1))));
    for (let i = 1; i < size / config.tableBytes; i++) {
      ends.add(from + Math.floor((i * config.tableBytes * (to - from)) / size));
    }
    const starts = [from, ...[...ends].filter((end) => end > from && end < to)];
    starts.sort((a, b) => a - b);
    return starts.map((start, i) => {
      const end = starts[i + 1] ?? to;
      const part = Math.round((size * (end - start)) / (to - from));
      number += 1;
      return meta(number, name(start), name(end - 1), { size: part });
    });
  };
  const place = (key: string): number => Number(key.slice(1, 4));
  let number = 0;
  let version = noFacts().version;
  let { pointers } = noFacts();
  let written = 0;
  let jobs = 0;
  const edit = (...change: [Merge["leaving"], { level: number; table: TableMeta }[]]): void => {
    const after = withTables(version, ...change);
    assert.ok(typeof after !== "string", JSON.stringify(after));
    if (typeof after !== "string") version = after;
  };
  const compact = (): void => {
    for (let i = 0; ; i++) {
      assert.ok(i < 1000, "there is an end to it");
      const choice = nextCompaction(picking(version, { config, pointers }));
      if (choice === undefined) return;
      if (choice.type !== "merge") {
        edit(choice.leaving, choice.type === "move" ? [...choice.tables] : []);
        continue;
      }
      const { hull, runs, toLevel, cuts, leaving } = choice;
      const [from, to] = [place(hull.start), place(hull.end) + 1];
      const bytes = runs.flat().reduce((sum, { size }) => sum + size, 0);
      const size = Math.min(bytes, ((to - from) * total) / 100);
      written += size;
      jobs += 1;
      const added = pieces(from, to, size, cuts).map((table) => ({ level: toLevel, table }));
      edit(leaving, added);
      for (const { level, key } of choice.pointers) {
        const keys = pointers.default.map((old, at) => (at === level ? key : old));
        pointers = { ...pointers, default: keys };
      }
    }
  };
  const flush = (): void => {
    number += 1;
    edit([], [{ level: 0, table: meta(number, name(0), name(99)) }]);
    written += 1000;
    compact();
  };
  for (let i = 0; i < 200; i++) flush();
  written = 0;
  jobs = 0;
  for (let i = 0; i < 400; i++) flush();
  const times = written / 400_000;
  assert.ok(times > 3 && times < 6.5, `${times} times`);
  assert.ok(jobs > 200, `${jobs} jobs: the last level goes piece by piece`);
  const all = version.levels.default.flat().reduce((sum, { size }) => sum + size, 0);
  assert.ok(all < 1.5 * total, "and what is overwritten takes no more than a third beside it");
});

test("what lies inside a newer range tombstone is dropped, and nothing else", () => {
  const rangeTombstones = [{ start: Key("c"), end: Key("f") }];
  const clear = meta(5, "c", "f", { rangeTombstones, largestExclusive: true });
  const tables = [meta(1, "b", "d"), meta(2, "d1", "e"), meta(3, "f", "g")];
  const choice = nextCompaction(picking(ofLevels([clear, meta(4, "c", "c")], tables)));
  assert.ok(choice?.type === "drop");
  assert.equal(choice?.type === "drop" ? choice.leaving.map(({ number }) => number) : [], [4, 2]);
  // A range tombstone does not hide what is newer than itself, nor its own table.
  const older = ofLevels([meta(4, "c", "c"), clear]);
  assert.is(nextCompaction(picking(older))?.type, "merge");
});

test("a merge skips ranges that other tables above its lowest input level have deleted", () => {
  const clearing = (number: number, start: string, end: string): TableMeta =>
    meta(number, start, end, {
      rangeTombstones: [{ start: Key(start), end: Key(end) }],
      largestExclusive: true,
    });
  const waiting = [[clearing(4, "c", "m")], [meta(3, "b", "d"), clearing(2, "m", "x")]];
  const picked = merge(
    nextCompaction(picking(over([meta(1, "a", "z")], [], [], [], [], ...waiting))),
  );
  assert.equal(numbers(picked.runs), [[4], [3], [1]]);
  assert.equal(picked.covered, [{ start: Key("m"), end: Key("x") }]);
});

test("a running compaction blocks its tables, and overlapping ranges of the same levels", () => {
  const config = { ...CONFIG, levelBytes: 1e5 };
  const upper = [meta(8, "c", "f"), meta(7, "a", "d"), meta(6, "c", "d")];
  const first = ["a", "s"].map((key, i) => meta(i + 1, key, `${key}z`));
  const last = [huge(9, "a", "z")];
  const version = over(last, upper, first, ...full());
  const job = merge(nextCompaction(picking(version, { config })));
  assert.equal(numbers(job.runs), [[8], [7], [6], [1]]);
  // The tables under all of level 1 are not that job's, but level 1 is.
  assert.is(nextCompaction(picking(version, { config, running: [job] })), undefined);
  const columns = [2, 3, 4, 5].map((level) => [
    meta(10 + level, "a", "b"),
    meta(20 + level, "s", "t"),
  ]);
  const apart = over(last, upper, first, ...columns);
  const second = merge(nextCompaction(picking(apart, { config, running: [job] })));
  assert.equal(numbers(second.runs), [[2], [22], [23], [24], [25]]);
  const damaged = new Set([7]);
  assert.is(nextCompaction(picking(ofLevels(upper), { damaged }))?.type, "move", "it is not read");
});

const at = (key: string): Picking["pointers"] => {
  const { pointers } = noFacts();
  return { ...pointers, default: pointers.default.map(() => Key(key)) };
};

test("picking is deterministic, and every pick applies as a version edit", async () => {
  const anyTable = fc.tuple(fc.nat(20), fc.nat(6), fc.boolean());
  await fc.assert(
    fc.property(
      fc.array(anyTable, { maxLength: 6 }),
      fc.array(fc.tuple(fc.nat(5), fc.boolean()), { minLength: 3, maxLength: 16 }),
      fc.nat(20),
      (newest, rest, pointer) => {
        const name = (place: number): string => `k${String(place).padStart(2, "0")}`;
        let number = 50;
        const fresh = newest.map(([from, length, isClear]) => {
          number -= 1;
          const range = { start: Key(name(from)), end: Key(name(from + length + 1)) };
          return meta(number, range.start, range.end, {
            rangeTombstones: isClear ? [range] : [],
            largestExclusive: true,
          });
        });
        const levels: TableMeta[][] = [fresh, [], [], [], [], [], []];
        for (const [i, [level, isSpent]] of rest.entries()) {
          number -= 1;
          levels[level + 1]!.push(
            meta(number, name(2 * i), name(2 * i + 1), { tombstones: isSpent ? 1 : 0 }),
          );
        }
        const version = ofLevels(...levels);
        const input = picking(version, { pointers: at(name(pointer)) });
        const choice = nextCompaction(input);
        assert.equal(nextCompaction(input), choice);
        if (choice === undefined) return;
        const added = choice.type === "move" ? choice.tables : [];
        const after = withTables(version, choice.leaving, added);
        assert.ok(typeof after !== "string", JSON.stringify(after));
        if (choice.type !== "merge") return;
        // The hull of a merge is free in the level it goes to.
        const whole = meta(99, choice.hull.start, choice.hull.end, { largestExclusive: true });
        const entered = withTables(version, choice.leaving, [
          { level: choice.toLevel, table: whole },
        ]);
        assert.ok(
          choice.hull.end === EMPTY_KEY || typeof entered !== "string",
          JSON.stringify(entered),
        );
      },
    ),
    { numRuns: 300 },
  );
});

test.run();
