/** Corruption under a newer range tombstone is neither read nor reported. */
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../../engine/base/range.ts";
import { isExposed } from "../../../../engine/storage/lsm/exposure.ts";
import { emptyMemtable } from "../../../../engine/storage/lsm/memtable/memtable.ts";
import { stackView } from "../../../../engine/storage/lsm/reading/view.ts";
import type { Layer, Stack } from "../../../../engine/storage/lsm/types.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import { Workspace } from "../../../../engine/storage/lsm/workspace.ts";
import type { TableDamage, TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import { bytes, meta } from "../../../rig/storage/records.ts";
import { MemoryTables } from "../../../rig/storage/lsm/memory-tables.ts";

const test = suite("exposure of damage");

const range = (start: string, end: string): KeyRange => ({ start: Key(start), end: Key(end) });
const clearing = (number: number, ...rangeTombstones: readonly KeyRange[]): TableMeta =>
  meta(number, rangeTombstones[0]!.start, rangeTombstones.at(-1)!.end, { rangeTombstones });

/** Table 7, which is entirely corrupt. */
const rotten = meta(7, "a", "x");
const damage: TableDamage = {
  table: 7,
  file: "table-7",
  offset: 0,
  cf: "default",
  ...range("a", "y"),
  reason: "corrupt",
  detail: "it does not match",
};

function stackOf(
  runs: readonly (readonly TableMeta[])[],
  layers: readonly Layer[] = [],
  memtable: Stack["memtable"] = emptyMemtable(),
): Stack {
  return { memtable, layers, version: versionOf({ default: runs }) };
}

/** Whether the corruption is exposed in [a, m) and in [m, x). */
const shows = (stack: Stack): readonly boolean[] =>
  [range("a", "m"), range("m", "x")].map((subrange) => isExposed(stack, damage, subrange));

test("corruption under a newer table's range tombstone is not exposed", () => {
  const half = clearing(9, range("a", "m"));
  assert.equal(shows(stackOf([[rotten]])), [true, true]);
  assert.equal(shows(stackOf([[half, rotten]])), [false, true]);
  assert.equal(shows(stackOf([[half], [rotten]])), [false, true]);
  assert.equal(shows(stackOf([[], [half], [rotten]])), [false, true]);
});

test("an older table's range tombstone does not cover corruption", () => {
  const all = clearing(3, range("a", "z"));
  assert.equal(shows(stackOf([[rotten, all]])), [true, true]);
  assert.equal(shows(stackOf([[rotten], [all]])), [true, true]);
});

test("range tombstones of several sources together cover what none covers alone", () => {
  const stack = stackOf([[clearing(9, range("a", "f")), clearing(8, range("f", "m")), rotten]]);
  assert.equal(shows(stack), [false, true]);
  const gap = stackOf([[clearing(9, range("a", "f")), clearing(8, range("g", "m")), rotten]]);
  assert.equal(shows(gap), [true, true]);
});

test("range tombstones of the active and immutable memtables cover older sources", () => {
  const workspace = new Workspace(stackOf([[rotten]]), new MemoryTables());
  workspace.perform({ type: "delete_range", cf: "default", ...range("m", "x") });
  const memtable = workspace.done();
  assert.equal(shows(stackOf([[rotten]], [], memtable)), [true, false]);
  const frozen: Layer = { type: "memtable", memtable, applyStates: [], sequence: 1 };
  assert.equal(shows(stackOf([[rotten]], [frozen])), [true, false]);
});

test("an ingested table's range tombstone covers older sources, and not the table itself", () => {
  const received = (tables: readonly TableMeta[]): Layer => {
    const applyState = { region: 1, applied: 1, appliedTerm: 1, meta: bytes("") } as never;
    return { type: "ingested", tables, applyState, sequence: 1 };
  };
  const half = clearing(9, range("a", "m"));
  assert.equal(shows(stackOf([[rotten]], [received([half])])), [false, true]);
  assert.equal(shows(stackOf([], [received([half, rotten])])), [true, true]);
});

test("no range tombstone covers a table that is not in the stack", () => {
  assert.equal(shows(stackOf([[clearing(9, range("a", "z"))]])), [true, true]);
});

test("a scan in either direction does not read under a range tombstone", () => {
  for (const end of ["d", ""]) {
    const tables = new MemoryTables();
    const old = tables.add("default", [[Key("b"), bytes("old")]], []);
    const rangeTombstones = [{ start: EMPTY_KEY, end: end === "" ? EMPTY_KEY : Key(end) }];
    const newer = tables.add("default", [[Key("c"), bytes("new")]], rangeTombstones);
    const view = stackView(stackOf([[newer, old]]), tables);
    const bounds = { lower: EMPTY_KEY, upper: end === "" ? EMPTY_KEY : Key(end) };
    const cursor = view.cursor("default", bounds);
    cursor.seek(Key("a"));
    assert.is(cursor.key, "c");
    cursor.seekBefore(bounds.upper);
    assert.is(cursor.key, "c");
    cursor.previous();
    assert.not(cursor.valid);
    assert.not(tables.opened.includes(old.number));
  }
});

test.run();
