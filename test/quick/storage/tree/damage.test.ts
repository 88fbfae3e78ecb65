/** Tables that compactions cannot read. */
import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import { RegionId } from "../../../../engine/base/ids.ts";
import { pressure } from "../../../../engine/storage/lsm/pressure.ts";
import { Workspace } from "../../../../engine/storage/lsm/workspace.ts";
import { reserve, stackOf, withMemtable } from "../../../../engine/storage/state.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import type { Recovered } from "../../../../engine/storage/types.ts";
import type { Track } from "../../../../sim/disk/tracks.ts";
import { generator } from "../../../rig/disk/random.ts";
import { suite } from "../../../harness.ts";
import { effects, frozen, get, keysFrom, applyState } from "../../../rig/storage/tree/freezing.ts";
import { SMALL_STORE, TreeRig } from "../../../rig/storage/tree/rig.ts";

const test = suite("damaged tables of the store");

test("a replica stays quarantined until it is replaced or destroyed", () => {
  const rig = new TreeRig().start();
  rig.input({
    type: "freeze",
    applyStates: [applyState(1, 3), applyState(2, 4), applyState(3, 5)],
  });
  for (const region of [1, 2, 3]) rig.input({ type: "quarantine", region: RegionId(region) });
  rig.settle();
  const quarantined = (recovered: Recovered): readonly number[] => recovered.quarantined;
  assert.equal(quarantined(rig.crash()), [1, 2, 3]);
  rig.settle();
  // Region 1 is replaced, and damaged again at once; region 2 is replaced; region 3 is gone.
  rig.input({ type: "freeze", applyStates: [applyState(1, 3), applyState(2, 4)] });
  rig.input({ type: "ingest", tables: [], applyState: applyState(1, 9) });
  rig.input({ type: "quarantine", region: RegionId(1) });
  rig.input({ type: "freeze", applyStates: [applyState(1, 9), applyState(2, 4)] });
  rig.input({ type: "ingest", tables: [], applyState: applyState(2, 9) });
  rig.settle();
  assert.equal(quarantined(rig.crash()), [1]);
});

test("a quarantine that waits for a flush is recorded with it, unless it has ended", () => {
  const rig = new TreeRig().start();
  const freeze = (applied: number) =>
    rig.input({ type: "freeze", applyStates: [1, 2, 3, 4].map((id) => applyState(id, applied)) });
  const give = (type: "quarantine_with_flush" | "end_quarantine", ...regions: number[]) => {
    for (const region of regions) rig.input({ type, region: RegionId(region) });
  };
  freeze(3);
  give("quarantine_with_flush", 1);
  rig.settle();
  assert.equal(rig.crash().quarantined, []);
  rig.settle();
  give("quarantine_with_flush", 1, 2, 3, 4);
  give("end_quarantine", 2);
  freeze(5);
  give("end_quarantine", 3);
  rig.input({ type: "ingest", tables: [], applyState: applyState(4, 9) });
  rig.settle();
  assert.equal(rig.crash().quarantined, [1]);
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

test("unreadable tables are kept, stall no write, and lose nothing once they are readable", () => {
  for (const count of [1, 3, 12]) {
    const rig = new TreeRig(SMALL_STORE, generator(count)).start();
    rig.input({ type: "quarantine", region: RegionId(1) });
    const victims: TableMeta[] = [];
    const flip = ({ number }: TableMeta): void => rig.disk.flip(tableFile(number), 10, 0x10);
    const tables = (): TableMeta[] => rig.state.tree.version.levels.default.flat();
    const rounds = keysFrom("", 60);
    for (const [i, round] of rounds.entries()) {
      frozen(rig, i + 1, `a${round}`, `m${round}`, `z${round}`);
      rig.settle();
      const [newest] = tables();
      if (i >= 10 && victims.length < count && !victims.includes(newest!)) {
        victims.push(newest!);
        flip(newest!);
      }
      assert.ok(pressure(rig.state).levelZero <= SMALL_STORE.lsm.levelZeroTables);
    }
    assert.ok(rig.state.tree.damaged.size > 0);
    // Up to four unreadable tables over one key leave a level for newer data.
    if (count < 5) assert.ok(rig.state.tree.debt.levelZero <= SMALL_STORE.lsm.levelZeroTables);
    for (const victim of victims) flip(victim);
    for (const { number } of victims) rig.input({ type: "readable", table: number });
    rig.settle();
    assert.ok(rig.state.tree.debt.levelZero <= SMALL_STORE.lsm.levelZeroTables);
    for (const round of rounds)
      for (const prefix of "amz") assert.ok(get(rig, prefix + round), prefix + round);
  }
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
