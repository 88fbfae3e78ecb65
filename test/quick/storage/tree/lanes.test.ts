import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { RegionId } from "../../../../engine/base/ids.ts";
import { TOMBSTONE } from "../../../../engine/storage/table/types.ts";
import { awaitsRetry, pressure } from "../../../../engine/storage/lsm/pressure.ts";
import { Workspace } from "../../../../engine/storage/lsm/workspace.ts";
import { reserve, stackOf, withMemtable } from "../../../../engine/storage/state.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { HEALTHY_DISK } from "../../../../sim/disk/model.ts";
import { generator } from "../../../rig/disk/random.ts";
import { suite } from "../../../harness.ts";
import { append, compact, entriesFrom, entry, meta } from "../../../rig/storage/records.ts";
import {
  effects,
  frozen,
  get,
  keysFrom,
  applyState,
  put,
} from "../../../rig/storage/tree/freezing.ts";
import { SMALL_STORE, TreeRig } from "../../../rig/storage/tree/rig.ts";

const test = suite("lanes of the store");

test("a flush's version edit waits for the log batch of its freeze, but its tables do not", () => {
  const rig = new TreeRig().start();
  rig.input({ type: "log", ticket: rig.ticket(), records: [append(1, [entry(1)])] });
  frozen(rig, 1, "a");
  while (rig.tracks().length > 0) rig.advance(rig.tracks()[0]!);
  assert.is(rig.state.tree.flush.type, "ready");
  assert.is(rig.disk.list().filter((file) => file.startsWith("manifest")).length, 0);
  rig.input({ type: "turn_ended" });
  // The batch is in flight, and the edit waits for its completion.
  assert.equal(rig.tracks(), ["log"]);
  rig.advance("log");
  assert.equal(rig.tracks(), ["table"]);
  rig.advance("table");
  assert.equal(effects(rig, "flushed")[0]?.applyStates, [applyState(1, 1)]);
});

test("the log goes on while tables are written, and is compacted up to durable apply states only", () => {
  const rig = new TreeRig().start();
  rig.input({ type: "log", ticket: rig.ticket(), records: [append(1, entriesFrom(1, 5))] });
  rig.input({ type: "turn_ended" });
  rig.settle();
  frozen(rig, 5, ...keysFrom("a", 40));
  rig.advance(rig.tracks()[0]!);
  const ticket = rig.ticket();
  rig.input({ type: "log", ticket, records: [append(1, [entry(6)])] });
  rig.input({ type: "turn_ended" });
  rig.advance("log");
  assert.is(rig.durable, ticket);
  assert.is(effects(rig, "flushed").length, 0);
  const kept = rig.state;
  rig.input({ type: "log", ticket: rig.ticket(), records: [compact(1, 5)] });
  assert.throws(() => rig.input({ type: "turn_ended" }), /group 1: compacted too far/);
  rig.state = kept;
  rig.settle();
  rig.input({ type: "log", ticket: rig.ticket(), records: [compact(1, 5)] });
  rig.input({ type: "turn_ended" });
  rig.settle();
  const { groups, applyStates } = rig.crash();
  assert.equal(applyStates, [applyState(1, 5)]);
  assert.equal(groups[0]?.truncated, { index: 5, term: 1 });
});

test("apply states alone become durable without a table", () => {
  const rig = new TreeRig().start();
  rig.input({ type: "freeze", applyStates: [applyState(1, 3), applyState(2, 4)] });
  rig.settle();
  assert.is(rig.jobs.length, 0);
  rig.input({ type: "freeze", applyStates: [applyState(2, 4)] });
  rig.settle();
  assert.equal(rig.crash().applyStates, [applyState(2, 4)]);
});

test("a full disk loses nothing: the flush stalls, reads go on, and it is done when there is room", () => {
  const rig = new TreeRig(SMALL_STORE, generator(2)).start();
  const keys = keysFrom("a", 60);
  frozen(rig, 1, ...keys);
  rig.disk.become({ ...HEALTHY_DISK, capacityBytes: rig.disk.usedBytes + 900 });
  rig.settle();
  assert.is(effects(rig, "stalled")[0]?.reason, "no_space");
  assert.ok(pressure(rig.state).stalled);
  assert.not(rig.failed);
  assert.ok(keys.every((key) => get(rig, key) !== undefined));
  // What the job had written is removed: room for the log.
  assert.not(rig.disk.list().some((file) => file.startsWith("table-")));
  // Trying again does not help while the disk is full, and does no harm.
  rig.input({ type: "retry" });
  rig.settle();
  assert.is(effects(rig, "stalled").length, 2);
  rig.disk.become(HEALTHY_DISK);
  rig.input({ type: "retry" });
  rig.settle();
  assert.equal(effects(rig, "flushed")[0]?.applyStates, [applyState(1, 1)]);
  assert.not(pressure(rig.state).stalled);
  rig.crash();
  assert.ok(keys.every((key) => get(rig, key) !== undefined));
});

test("a full disk at any write of the table lane loses nothing, even with a crash before the retry", () => {
  for (let seed = 1; seed <= 120; seed++) {
    const random = generator(seed);
    const rig = new TreeRig(SMALL_STORE, random).start();
    const keys: string[] = [];
    for (let round = 1; round <= 5; round++) {
      const fresh = keysFrom(String.fromCharCode(96 + round), 14);
      keys.push(...fresh);
      frozen(rig, round, ...fresh);
      rig.disk.become({ ...HEALTHY_DISK, spaceFailure: 0.25 });
      rig.settle();
      rig.disk.become(HEALTHY_DISK);
      assert.not(rig.failed, `seed ${seed}`);
      assert.ok(keys.every((key) => get(rig, key) !== undefined));
      if (random() < 0.3) break;
      rig.input({ type: "retry" });
      rig.settle();
    }
    const durable = rig.state.tree.applyStates.size === 0 ? 0 : effects(rig, "flushed").length;
    const { applyStates } = rig.crash();
    const applied = applyStates[0]?.applied ?? 0;
    // A failed edit may still have been written completely.
    assert.ok(applied === durable || applied === durable + 1, `seed ${seed}`);
    for (const key of keys.slice(0, applied * 14)) assert.ok(get(rig, key) !== undefined);
    rig.settle();
    frozen(rig, 9, "z");
    rig.settle();
    assert.is(rig.crash().applyStates[0]?.applied, 9);
  }
});

test("the remains of a failed edit are truncated before the next edit", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const rig = new TreeRig(SMALL_STORE, generator(seed)).start();
    rig.input({ type: "freeze", applyStates: [applyState(1, 1)] });
    rig.settle();
    rig.input({
      type: "freeze",
      applyStates: [applyState(1, 2), applyState(2, 2), applyState(3, 2)],
    });
    rig.disk.become({ ...HEALTHY_DISK, spaceFailure: 1 });
    rig.advance("table");
    assert.ok(pressure(rig.state).stalled && rig.state.tree.manifest!.torn);
    rig.disk.become(HEALTHY_DISK);
    rig.input({ type: "freeze", applyStates: [applyState(1, 3)] });
    // A crash sometimes tears the second edit, which must not affect the first.
    if (seed % 4 === 0) rig.advance("table");
    else rig.settle();
    const flushed = effects(rig, "flushed").length;
    const applied = rig.crash().applyStates[0]?.applied ?? 0;
    assert.ok(applied === flushed || (seed % 4 === 0 && applied === flushed + 1), `seed ${seed}`);
  }
});

test("a failed sync of a table fails its job, and one of the manifest closes the store", () => {
  const rig = new TreeRig().start();
  frozen(rig, 1, "a");
  const [job] = rig.tracks();
  rig.advance(job!);
  rig.disk.become({ ...HEALTHY_DISK, syncFailure: 1 });
  while (rig.tracks().includes(job!)) rig.advance(job!);
  rig.disk.become(HEALTHY_DISK);
  assert.is(effects(rig, "stalled")[0]?.reason, "io_error");
  rig.input({ type: "retry" });
  while (rig.tracks().some((track) => track !== "table")) {
    rig.advance(rig.tracks().find((track) => track !== "table")!);
  }
  const second = rig.jobs[1]!;
  assert.ok(second.firstNumber >= rig.jobs[0]!.firstNumber + rig.jobs[0]!.numbers);
  // Removals of what the first job left go before the edit.
  while (rig.state.tree.writing?.type === "removal") rig.advance("table");
  assert.is(rig.state.tree.writing?.type, "edit");
  rig.disk.become({ ...HEALTHY_DISK, syncFailure: 1 });
  rig.advance("table");
  assert.ok(rig.failed && rig.state.closed);
  rig.disk.become(HEALTHY_DISK);
  rig.input({ type: "freeze", applyStates: [applyState(1, 2)] });
  assert.is(rig.tracks().length, 0);
});

test("a file is deleted only after the edit that removes it, and not while a job reads it", () => {
  const rig = new TreeRig().start();
  frozen(rig, 1, ...keysFrom("a", 8));
  rig.settle();
  const { number } = rig.state.tree.version.levels.default.flat()[0]!;
  const ticket = rig.ticket();
  const range = { start: Key("a"), end: Key("b") };
  rig.input({ type: "extract", ticket, region: RegionId(1), ...range });
  const [extraction] = rig.tracks();
  assert.is(rig.jobs.at(-1)?.type, "extract");
  const workspace = new Workspace(stackOf(rig.state), rig.tables);
  workspace.perform({ type: "delete_range", cf: "default", ...range });
  rig.state = withMemtable(rig.state, workspace.done());
  rig.input({ type: "freeze", applyStates: [applyState(1, 2)] });
  const others = (): typeof extraction => rig.tracks().find((track) => track !== extraction);
  for (let track = others(); track !== undefined; track = others()) rig.advance(track);
  // The new table range-deletes all that the old one has: it left the version with the same edit.
  assert.not(rig.state.tree.version.levels.default.flat().some((table) => table.number === number));
  assert.ok(rig.disk.list().includes(tableFile(number)));
  rig.settle();
  assert.is(effects(rig, "extracted")[0]?.applyState.applied, 1);
  assert.ok(!rig.disk.list().includes(tableFile(number)));
  assert.ok(effects(rig, "removed").some((effect) => effect.number === number));
  const made = effects(rig, "extracted")[0]!.tables.map((table) => tableFile(table.number));
  assert.ok(made.every((file) => rig.disk.list().includes(file)));
  rig.input({ type: "release", ticket });
  rig.settle();
  assert.not(made.some((file) => rig.disk.list().includes(file)));
});

test("a large region is extracted into tables of the usual size, which range-delete its range together", () => {
  const rig = new TreeRig().start();
  frozen(rig, 1, ...keysFrom("a", 100));
  rig.settle();
  const [start, end] = [Key("a"), Key("b")];
  rig.input({ type: "extract", ticket: rig.ticket(), region: RegionId(1), start, end });
  rig.settle();
  const [extracted] = effects(rig, "extracted");
  const tables = extracted!.tables.filter(({ cf }) => cf === "default");
  assert.ok(tables.length > 2, `${tables.length} tables`);
  assert.ok(tables.every(({ size }) => size < 2 * SMALL_STORE.lsm.tableBytes));
  assert.is(
    tables.reduce((sum, { entries }) => sum + entries, 0),
    100,
  );
  const rangeTombstones = tables.flatMap((table) => table.rangeTombstones);
  assert.equal(
    rangeTombstones.map((clear) => clear.end),
    [...rangeTombstones.slice(1).map((clear) => clear.start), end],
  );
  assert.is(rangeTombstones[0]!.start, start);
});

test("an extraction fails for a region without a flushed apply state", () => {
  const rig = new TreeRig().start();
  const ticket = rig.ticket();
  rig.input({ type: "extract", ticket, region: RegionId(7), start: Key("a"), end: Key("b") });
  assert.is(effects(rig, "extract_failed")[0]?.failure.reason, "missing");
  rig.input({ type: "release", ticket });
});

test("a failed write of received files is reported to the owner, and stops nothing else", () => {
  const rig = new TreeRig().start();
  const reserved = reserve(rig.state);
  rig.state = reserved.state;
  const file = tableFile(reserved.number);
  const ticket = rig.ticket();
  const operations = [
    { type: "create", file },
    { type: "append", file, bytes: new Uint8Array(2000) },
  ] as const;
  rig.disk.become({ ...HEALTHY_DISK, capacityBytes: rig.disk.usedBytes + 1000 });
  rig.input({ type: "files", ticket, operations });
  rig.settle();
  assert.equal(effects(rig, "files_failed"), [
    { type: "files_failed", ticket, reason: "no_space", file },
  ]);
  rig.input({ type: "discard", numbers: [reserved.number, reserved.number + 50] });
  rig.settle();
  assert.not(rig.disk.list().includes(file));
  assert.equal(rig.state.tree.obsolete, []);
});

test("a table whose removal the disk refuses is removed by a retry", () => {
  const rig = new TreeRig().start();
  const { state, number } = reserve(rig.state);
  rig.state = state;
  const file = tableFile(number);
  rig.input({ type: "files", ticket: rig.ticket(), operations: [{ type: "create", file }] });
  rig.settle().disk.become({ ...HEALTHY_DISK, spaceFailure: 1 });
  rig.input({ type: "discard", numbers: [number] });
  rig.settle().disk.become(HEALTHY_DISK);
  assert.equal([rig.disk.list().includes(file), awaitsRetry(rig.state)], [true, true]);
  rig.input({ type: "retry" });
  rig.settle();
  assert.equal([rig.disk.list().includes(file), awaitsRetry(rig.state)], [false, false]);
});

test("queued writes of discarded tables are dropped", () => {
  const rig = new TreeRig().start();
  const requested = [0, 1, 2].map(() => {
    const { state, number } = reserve(rig.state);
    rig.state = state;
    const operations = [{ type: "create", file: tableFile(number) }] as const;
    const ticket = rig.ticket();
    rig.input({ type: "files", ticket, operations });
    return { number, ticket };
  });
  // The first one is under way.
  const [first, second, third] = requested.map(({ number }) => number) as [number, number, number];
  rig.input({ type: "discard", numbers: [first, second] });
  assert.equal(rig.state.tree.obsolete, [first], "there is nothing to remove of the second");
  rig.settle();
  const ticketsOf = (type: "files_written" | "files_dropped"): readonly number[] =>
    effects(rig, type).map(({ ticket }) => ticket);
  assert.equal(ticketsOf("files_dropped"), [requested[1]?.ticket]);
  assert.equal(ticketsOf("files_written"), [requested[0]?.ticket, requested[2]?.ticket]);
  assert.not(rig.disk.list().includes(tableFile(first)));
  assert.not(rig.disk.list().includes(tableFile(second)));
  assert.ok(rig.disk.list().includes(tableFile(third)));
});

test("tables are ingested onto a frozen memtable, under numbers that were reserved", () => {
  const rig = new TreeRig().start();
  put(rig, "a");
  const ingest = { type: "ingest", tables: [], applyState: applyState(1, 5) } as const;
  assert.throws(() => rig.input(ingest), /memtable that has just been frozen/);
  const other = new TreeRig().start();
  const tables = [meta(3, "a", "b", { tombstones: TOMBSTONE })];
  assert.throws(() => other.input({ ...ingest, tables }), /have been reserved/);
});

test.run();
