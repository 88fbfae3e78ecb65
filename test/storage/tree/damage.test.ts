/** Tables that compactions cannot read. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { RegionId } from "../../../engine/base/ids.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { pressure } from "../../../engine/storage/lsm/pressure.ts";
import { Workspace } from "../../../engine/storage/lsm/workspace.ts";
import { reserve, stackOf, withMemtable } from "../../../engine/storage/state.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import type { Recovered } from "../../../engine/storage/types.ts";
import type { Track } from "../../../sim/disk/tracks.ts";
import { generator } from "../../disk/random.ts";
import { suite } from "../../harness.ts";
import { effects, frozen, get, keysFrom, applyState } from "./freezing.ts";
import { SMALL_STORE, TreeRig } from "./rig.ts";

const test = suite("damaged tables of the store");

test("a replica stays quarantined until it is replaced or destroyed", () => {
  const rig = new TreeRig().start();
  rig.input({
    type: "freeze",
    applyStates: [applyState(1, 3), applyState(2, 4), applyState(3, 5)],
  });
  for (const region of [1, 2, 3])
    rig.input({ type: "quarantine", region: RegionId(region), ...EVERYWHERE });
  rig.settle();
  const quarantined = (recovered: Recovered): readonly number[] => recovered.quarantined;
  assert.equal(quarantined(rig.crash()), [1, 2, 3]);
  rig.settle();
  // Region 1 is replaced, and damaged again at once; region 2 is replaced; region 3 is gone.
  rig.input({ type: "freeze", applyStates: [applyState(1, 3), applyState(2, 4)] });
  rig.input({ type: "ingest", tables: [], applyState: applyState(1, 9) });
  rig.input({ type: "quarantine", region: RegionId(1), ...EVERYWHERE });
  rig.input({ type: "freeze", applyStates: [applyState(1, 9), applyState(2, 4)] });
  rig.input({ type: "ingest", tables: [], applyState: applyState(2, 9) });
  rig.settle();
  assert.equal(quarantined(rig.crash()), [1]);
});

/** A store with one table. With a second one over the same keys it is due for level 1. */
function withTable(): { rig: TreeRig; keys: readonly string[]; victim: TableMeta } {
  const rig = new TreeRig(SMALL_STORE, generator(4)).start();
  const keys = keysFrom("a", 12);
  frozen(rig, 1, ...keys);
  rig.settle();
  const victim = rig.state.tree.version.levels.default[0]![0]!;
  return { rig, keys, victim };
}

test("after corruption, compactions avoid the table until a newer range tombstone covers it", () => {
  const { rig, keys, victim } = withTable();
  rig.disk.flip(tableFile(victim.number), 30, 0x10);
  rig.tables.forget(victim.number);
  frozen(rig, 2, ...keys);
  rig.settle();
  assert.ok(rig.state.tree.damaged.has(victim.number));
  assert.is(effects(rig, "damaged")[0]?.damage.table, victim.number);
  assert.ok(!rig.failed && !pressure(rig.state).stalled);
  const tried = rig.jobs.length;
  rig.input({ type: "retry" });
  rig.settle();
  assert.is(rig.jobs.length, tried, "it is not tried in vain again and again");
  // A snapshot replaces the range: its range tombstone is all that this test needs of it.
  const reserved = reserve(rig.state);
  rig.state = reserved.state;
  const workspace = new Workspace(stackOf(rig.state), rig.tables);
  workspace.perform({ type: "delete_range", cf: "default", start: Key("a"), end: Key("b") });
  rig.state = withMemtable(rig.state, workspace.done());
  rig.input({ type: "freeze", applyStates: [applyState(1, 3)] });
  rig.settle();
  assert.not(rig.state.tree.version.levels.default.flat().some((t) => t.number === victim.number));
});

test("a compaction skips the corrupt blocks of a replica once its quarantine is durable", () => {
  const { rig, keys, victim } = withTable();
  rig.disk.flip(tableFile(victim.number), 30, 0x10);
  rig.tables.forget(victim.number);
  frozen(rig, 2, ...keys);
  rig.settle();
  const [{ damage } = { damage: undefined }] = effects(rig, "damaged");
  const isThere = (): boolean =>
    rig.state.tree.version.levels.default.flat().some(({ number }) => number === victim.number);
  // Another region is damaged as well, and must lose nothing.
  rig.input({ type: "quarantine", region: RegionId(2), start: Key("b"), end: Key("c") });
  rig.settle();
  assert.ok(isThere());
  rig.input({ type: "quarantine", region: RegionId(1), start: Key("a"), end: Key("b") });
  rig.settle();
  assert.is(damage?.table, victim.number);
  assert.not(isThere());
  assert.equal(
    keys.filter((key) => get(rig, key) === undefined),
    [],
    "what the newer table has stays",
  );
});

test("a compaction that fails on corruption is retried if the replica was quarantined meanwhile", () => {
  const { rig, keys, victim } = withTable();
  frozen(rig, 2, ...keys);
  while (rig.state.tree.compactions.length === 0) rig.advance(rig.tracks()[0]!);
  const running = rig.tracks().filter((track) => rig.isOfJob(track));
  rig.disk.flip(tableFile(victim.number), victim.size - 300, 0x10);
  // A reader has found the corruption, and the quarantine is durable before the job continues.
  rig.input({ type: "quarantine", region: RegionId(1), start: Key("a"), end: Key("b") });
  while (!rig.state.tree.quarantined.has(RegionId(1))) {
    rig.advance(rig.tracks().find((track) => !running.includes(track))!);
  }
  rig.settle();
  assert.is(effects(rig, "damaged")[0]?.damage.table, victim.number);
  assert.not(rig.state.tree.version.levels.default.flat().some((t) => t.number === victim.number));
});

test("a compaction that fails on corruption under a new range tombstone does not mark the table", () => {
  const { rig, keys, victim } = withTable();
  frozen(rig, 2, ...keys);
  const advanceUntil = (isReached: () => boolean, isWanted: (track: Track) => boolean): void => {
    while (!isReached()) rig.advance(rig.tracks().find(isWanted)!);
  };
  advanceUntil(
    () => rig.state.tree.compactions.length > 0,
    () => true,
  );
  const others = rig.tracks().filter((track) => rig.isOfJob(track));
  rig.disk.flip(tableFile(victim.number), victim.size - 300, 0x10);
  const workspace = new Workspace(stackOf(rig.state), rig.tables);
  workspace.perform({ type: "delete_range", cf: "default", start: Key("a"), end: Key("b") });
  rig.state = withMemtable(rig.state, workspace.done());
  rig.input({ type: "freeze", applyStates: [applyState(1, 3)] });
  // The range tombstone is in the version before the job goes on.
  advanceUntil(
    () => rig.state.tree.layers.length === 0,
    (track) => !others.includes(track),
  );
  rig.settle();
  assert.is(effects(rig, "damaged")[0]?.damage.table, victim.number);
  assert.not(rig.state.tree.damaged.has(victim.number));
  assert.not(rig.state.tree.version.levels.default.flat().some((t) => t.number === victim.number));
});

test.run();
