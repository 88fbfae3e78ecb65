/** Values that TiDB sends or expects without a cast or type that describes them. */
import * as assert from "uvu/assert";
import { ByteWriter } from "../../../../engine/base/byte-writer.ts";
import {
  readOrderedFloat,
  writeOrderedFloat,
} from "../../../../engine/coprocessor/codec/numbers.ts";
import { aggregatesOf } from "../../../../engine/coprocessor/executors/aggregates.ts";
import { Batch } from "../../../../engine/coprocessor/executors/batch.ts";
import type { Scope } from "../../../../engine/coprocessor/executors/scope.ts";
import { readAs } from "../../../../engine/coprocessor/expression/coercion.ts";
import { compileExpression } from "../../../../engine/coprocessor/compile/expressions.ts";
import { evalContext } from "../../../../engine/coprocessor/evaluation/context.ts";
import { decimal } from "../../../../engine/coprocessor/types/decimal.ts";
import { isBinaryString, MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import { Expr, ExprType, FieldType, ScalarFuncSig } from "../../../../engine/protocol/gen/tipb.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";
import { suite } from "../../../harness.ts";
import { date, json, time } from "../../../rig/coprocessor/values/calls.ts";

const test = suite("coprocessor/coercion");
const context = evalContext(platformPorts);

test("SUM and AVG can read times, durations and JSON as numbers", () => {
  assert.is(readAs(date("2024-02-29"), "real", context)([], 0), 20_240_229);
  assert.equal(readAs(time("-01:02:03.5"), "decimal", context)([], 0), decimal(-102_035, 1));
  assert.is(readAs(json('"2.5"'), "real", context)([], 0), 2.5);
});

test("a cast to BINARY is binary although it carries the connection's collation", () => {
  const text = FieldType.make({ tp: MysqlType.String, charset: "utf8mb4", collate: -46, flen: 3 });
  const cast = Expr.make({
    tp: ExprType.ScalarFunc,
    sig: ScalarFuncSig.CastStringAsString,
    fieldType: { ...text, charset: "binary" },
    children: [Expr.make({ tp: ExprType.String, val: Uint8Array.of(0x61), fieldType: text })],
  });
  const { at, type } = compileExpression(cast, [], context);
  assert.is(at([], 0), "a\0\0");
  assert.ok(isBinaryString(type));
});

test("SUM rounds the result of a cast to FLOAT", () => {
  const typed = (tp: number): FieldType => FieldType.make({ tp, flen: -1, decimal: -1 });
  const text = Expr.make({
    tp: ExprType.String,
    val: Buffer.from("16777217"),
    fieldType: typed(MysqlType.VarString),
  });
  const cast = Expr.make({
    tp: ExprType.ScalarFunc,
    sig: ScalarFuncSig.CastStringAsReal,
    fieldType: typed(MysqlType.Float),
    children: [text],
  });
  const expr = Expr.make({
    tp: ExprType.Sum,
    fieldType: typed(MysqlType.Double),
    children: [cast],
  });
  const sum = aggregatesOf({ context } as Scope, expr)[0]!;
  sum.addGroup();
  assert.ok(sum.update(new Batch(0).reset(2), [0, 0], context.budget, sum).next().done);
  assert.is(sum.result(0), 2 * 16_777_216);
});

test("a datum keeps the sign of zero", () => {
  for (const value of [-0, 0, -1.5, 1.5]) {
    const out = new ByteWriter();
    writeOrderedFloat(out, value);
    assert.ok(Object.is(readOrderedFloat(out.bytes, 0, new DataView(new ArrayBuffer(8))), value));
  }
});

test.run();
