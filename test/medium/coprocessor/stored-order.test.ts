/** Top-N, MIN and MAX rule out rows by their stored bytes. That must never change a result. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { evalContext } from "../../../engine/coprocessor/evaluation/context.ts";
import { Aggregation } from "../../../engine/coprocessor/executors/aggregation.ts";
import type { Executor } from "../../../engine/coprocessor/executors/batch.ts";
import type { Scope } from "../../../engine/coprocessor/executors/scope.ts";
import { TableRows } from "../../../engine/coprocessor/executors/table-scan.ts";
import { TopN } from "../../../engine/coprocessor/executors/top-n.ts";
import { UTC } from "../../../engine/coprocessor/evaluation/zone.ts";
import { Meter } from "../../../engine/coprocessor/meter.ts";
import { collationOf } from "../../../engine/coprocessor/text/collation.ts";
import type { Value } from "../../../engine/coprocessor/types/value.ts";
import { Pairs } from "../../../engine/mvcc/read/pairs.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import { platformPorts } from "../../../server/coprocessor/ports.ts";
import { suite } from "../../harness.ts";
import { column, INT, TEXT } from "../../rig/coprocessor/expression/expressions.ts";

const test = suite("coprocessor: order of stored strings");

type Text = string | null;

const text = fc.option(fc.string({ unit: fc.constantFrom("\t", " ", "B", "a"), maxLength: 3 }), {
  freq: 12,
});
const batches = fc.array(fc.array(text, { minLength: 1 }), { minLength: 2 });
/** Binary, padded, and insensitive to case. */
const collation = fc.constantFrom(-63, -46, -45);

/** A row of format 2. Column 1 has its number, and column 2 the text. */
const rowOf = (number: number, value: Text): Uint8Array =>
  value === null
    ? Uint8Array.of(128, 0, 1, 0, 1, 0, 1, 2, 1, 0, number)
    : Uint8Array.of(
        128,
        0,
        2,
        0,
        0,
        0,
        1,
        2,
        1,
        0,
        1 + value.length,
        0,
        number,
        ...Buffer.from(value),
      );

/** The first column of the executor's result. */
function resultOf(
  all: readonly Text[][],
  collate: number,
  make: (scope: Scope) => Executor,
): Value[] {
  const columns = [INT, TEXT].map(({ tp }, i) =>
    tipb.ColumnInfo.make({ columnId: i + 1, tp, collation: collate }),
  );
  const pairs = new Pairs();
  const rows = new TableRows(pairs, columns, [], { zone: UTC });
  const context = evalContext(platformPorts, { flags: 0, nowMs: 0 });
  const executor = make({ types: rows.types, context, meter: new Meter(Infinity) });
  let number = 0;
  for (const values of all) {
    pairs.clear();
    for (const row of values.map((value) => rowOf(number++, value))) pairs.add(row, 0, row.length);
    assert.ok(executor.push(rows.batch()).next().done);
  }
  const output = executor.flush!().next().value!;
  return output.columns[0]!.slice(0, output.count);
}

function orderOf(collate: number): (a: Text, b: Text) => number {
  const { compare } = collationOf(collate, platformPorts);
  return (a, b) =>
    a === null || b === null ? Number(b === null) - Number(a === null) : compare(a, b);
}

test("top-N has the first rows of a stable sort", async () => {
  await fc.assert(
    fc.property(
      batches,
      collation,
      fc.boolean(),
      fc.integer({ min: 1, max: 6 }),
      (all, collate, desc, limit) => {
        const orderBy = [{ expr: column(1n, { ...TEXT, collate }), desc }];
        const plan = tipb.TopN.make({ orderBy, limit: BigInt(limit) });
        const [values, order] = [all.flat(), orderOf(collate)];
        const sorted = [...values.keys()].sort(
          (a, b) => (desc ? -1 : 1) * order(values[a]!, values[b]!),
        );
        assert.equal(
          resultOf(all, collate, (scope) => new TopN(scope, plan)),
          sorted.slice(0, limit),
        );
      },
    ),
    {
      examples: [
        [[["a\t"], ["a "]], -46, false, 1],
        [[["a "], ["a\t"]], -46, true, 1],
      ],
    },
  );
});

test("MIN and MAX are the first of the least or greatest strings", async () => {
  await fc.assert(
    fc.property(batches, collation, fc.boolean(), (all, collate, isMax) => {
      const fieldType = { ...TEXT, collate };
      const tp = isMax ? tipb.ExprType.Max : tipb.ExprType.Min;
      const aggFunc = [tipb.Expr.make({ tp, fieldType, children: [column(1n, fieldType)] })];
      const [values, order] = [all.flat().filter((value) => value !== null), orderOf(collate)];
      const [best = null] = values.sort((a, b) => (isMax ? -1 : 1) * order(a, b));
      const make = (scope: Scope): Executor =>
        new Aggregation(scope, { aggFunc, groupBy: [] }, false);
      assert.equal(resultOf(all, collate, make), [best]);
    }),
  );
});

test.run();
