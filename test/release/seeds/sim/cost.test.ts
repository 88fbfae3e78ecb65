import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Ticket } from "../../../../engine/base/ids.ts";
import { COST_SCENARIOS } from "../../../../scenarios/cost.ts";
import { SimulatedDisk } from "../../../../sim/disk/disk.ts";
import { HEALTHY_DISK } from "../../../../sim/disk/model.ts";
import { budgetOf } from "../../../../sim/parts/cost/budgets.ts";
import { PHASE_NAMES } from "../../../../sim/parts/cost/cost.ts";
import { itemsOf } from "../../../../sim/parts/cost/usage.ts";
import { runSeed } from "../../../../sim/run.ts";
import { byName } from "../../../../sim/runs/scenario.ts";
import { suite } from "../../../harness.ts";

const test = suite("sim/cost");

test("every phase stays within its budget", async () => {
  const { violation, operations, checks } = await runSeed(
    byName(COST_SCENARIOS, "cost"),
    "1",
    drain,
  );
  assert.is(violation, undefined, violation?.text);
  assert.equal([...operations.keys()], PHASE_NAMES);
  assert.ok(checks.has("cost") && checks.has("counted I/O"));
});

test("a load may move two leaders for each split, and only one of them to even the counts", () => {
  const isAllowed = (splits: number, byCount: number, hot: number): boolean => {
    const used = {
      "store.splits": splits,
      "store.elections": splits + byCount + hot,
      "pd.hotTransfers": hot,
    };
    const sizes = { rows: 46_512, regions: 44, tables: 2000, deferredBytes: 0 };
    const budget = budgetOf("random load", { ...sizes, done: ["random load"], used });
    return itemsOf(used).every(([item, amount]) => amount <= Math.ceil(budget[item] ?? Infinity));
  };
  assert.ok(isAllowed(25, 25, 25));
  assert.not(isAllowed(25, 34, 0));
  assert.not(isAllowed(25, 0, 34));
  assert.not(isAllowed(0, 3, 3), "the two schedulers undo each other's moves");
});

test("with a shared bandwidth, the log and reads wait for the slice of a job", () => {
  const waitsUs = (disk: SimulatedDisk): readonly number[] => {
    const append = (length: number) =>
      [{ type: "append", file: "a", bytes: new Uint8Array(length) }] as const;
    disk.submitSlice(Ticket(1), append(100_000));
    disk.submit({ type: "write", lane: "log", ticket: Ticket(2), operations: append(1000) });
    disk.start(() => 0, Ticket(1), 0);
    return [disk.start(() => 0, "log", 0)!, disk.transferUs(0, 1000), disk.transferUs(1e6, 1000)];
  };
  assert.equal(waitsUs(new SimulatedDisk()), [4, 0, 0]);
  const shared = new SimulatedDisk({ ...HEALTHY_DISK, sharedBytesPerSecond: 1e6 });
  assert.equal(waitsUs(shared), [101_004, 102_000, 1000]);
});

test.run();
