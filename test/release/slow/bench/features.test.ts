/** The benchmark `features`: its plans, its checks of results, its accounts and its tables. */
import * as assert from "uvu/assert";
import { planOf } from "../../../../bench/features/groups.ts";
import { csvLine, Orders, parseCsvLine, SHAPES } from "../../../../bench/features/orders.ts";
import { Results } from "../../../../bench/features/report.ts";
import type { Context } from "../../../../bench/features/step.ts";
import { TABLE_STEPS } from "../../../../bench/features/table-steps.ts";
import type { Table } from "../../../../bench/features/target.ts";
import { rutileTable } from "../../../../bench/features/rutile.ts";
import { secondsBetween } from "../../../../bench/cluster/usage.ts";
import { ROOT } from "../../../../bench/released.ts";
import { suite } from "../../../harness.ts";

const test = suite("bench: features");

test("a plan has the steps that the wanted ones need, and only those of its mode", () => {
  assert.equal(planOf("table", "embedded", ["reader-build", "raw-get"]), [
    "load",
    "build",
    "drop",
    "reader-build",
  ]);
  assert.equal(planOf("keys", "one-store", ["watch", "raw-get"]), ["raw-load", "raw-get", "watch"]);
  assert.equal(planOf("keys", "embedded", ["raw-get"]), []);
  assert.equal(planOf("table", "starts", ["get"]), []);
});

test("the rows follow from the seed, and survive their CSV file", () => {
  for (const shape of Object.values(SHAPES)) {
    const rowsOf = (seed: number) => new Orders(seed, { ...shape, noteLength: 20 }, 50).stored;
    assert.equal(rowsOf(1), rowsOf(1));
    assert.not.equal(rowsOf(1), rowsOf(2));
    assert.equal(
      rowsOf(1).map((row) => parseCsvLine(csvLine(row), shape)),
      rowsOf(1),
    );
  }
});

test("the steps pass on a collection, and fail if it loses a write or miscounts", async () => {
  const [shape, rows] = [SHAPES.small, 100];
  const target = {
    type: "embedded",
    checkout: ROOT,
    directory: ":memory:",
    shared: false,
  } as const;
  const table = await rutileTable(target, shape);
  const context: Context = {
    seed: 1,
    shape,
    rows,
    ms: 0,
    target,
    directory: "",
    empty: undefined,
    orders: new Orders(1, shape, rows),
    timed: async (work) => assert.ok((await work()) > 0),
    reportP99: () => undefined,
  };
  const fails = (step: string, changes: Partial<Table>): Promise<boolean> =>
    TABLE_STEPS[step]!.run({ ...table, ...changes }, context).then(
      () => false,
      () => true,
    );
  try {
    for (const step of ["load", "page", "count", "index-scan", "update", "bulk-update", "build"])
      await TABLE_STEPS[step]!.run(table, context);
    assert.ok(await fails("count", { count: () => rows - 1 }));
    assert.ok(await fails("update", { amend: () => undefined }));
  } finally {
    await table.close();
  }
});

test("a child that ends counts only with its time since the first reading", () => {
  const times = (own: number, endedChildren = 0) => ({ threads: own, own, endedChildren });
  const before = new Map([
    [1, times(10)],
    [2, times(4)],
  ]);
  const after = new Map([
    [1, times(11, 6)],
    [3, times(0.5)],
  ]);
  assert.is(secondsBetween(before, after), 1 + 2 + 0.5);
  assert.is(secondsBetween(before, after, 1), 2 + 0.5);
});

test("the tables have medians and the worst ratio first, and name what has become slower", () => {
  const results = new Results();
  const add = (title: string, shape: string, costs: Record<string, number[]>): void => {
    const subject = { title, mode: "embedded", shape, peer: "SQLite" };
    for (const role of ["ours", "peer", "other"] as const)
      for (const cpuUs of costs[role] ?? [])
        results.add(subject, role, { cpuUs, timeUs: 1, peakMib: 1 });
  };
  add("get", "small", { ours: [6, 100, 4], peer: [2], other: [3] });
  add("count", "large", { ours: [1234], peer: [1] });
  add("count", "small", { ours: [2], peer: [1], other: [2] });
  const [summary, details, slower] = results.text("0.13.0").split("\n\n");
  assert.equal(summary!.split("\n").slice(2), ["| count | 2 / 1,200 |", "| get | 3 |"]);
  assert.match(details!.split("\n")[2]!, "| count | embedded | large | SQLite | 1,200 |");
  assert.match(slower!, /: 1\n\* get \(embedded, small\): 2$/);
});

test.run();
