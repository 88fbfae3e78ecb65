import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { Key } from "../../../../engine/base/bytes.ts";
import {
  MAX_EXPRESSION_DEPTH,
  conditionOf,
  compileExpression,
} from "../../../../engine/coprocessor/compile/expressions.ts";
import { evalContext } from "../../../../engine/coprocessor/evaluation/context.ts";
import { findSignature } from "../../../../engine/coprocessor/compile/registry.ts";
import { MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import { ScalarFuncSig } from "../../../../engine/protocol/gen/tipb.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";
import { suite } from "../../../harness.ts";
import {
  DECIMAL,
  INT,
  REAL,
  TEXT,
  call,
  column,
  dec,
  evaluate,
} from "../../../rig/coprocessor/expression/expressions.ts";
import type { Operand } from "../../../rig/coprocessor/expression/expressions.ts";

const test = suite("expression compiler");
const context = evalContext(platformPorts);

test("an unknown signature, a missing argument and a missing column are named", () => {
  assert.throws(
    () => compileExpression(call("Sleep", INT, 1), [], context),
    /Sleep is not supported/,
  );
  assert.throws(
    () => compileExpression({ ...call("PI", REAL), sig: 987654 }, [], context),
    /987654/,
  );
  assert.throws(
    () => compileExpression(call("PlusInt", INT, 1n), [], context),
    /PlusInt needs at least 2/,
  );
  assert.throws(() => compileExpression(column(1n, INT), [INT], context), /column 1 of 1/);
});

test("an expression may be nested up to the limit", () => {
  let sum = call("PlusInt", INT, 1n, 1n);
  for (let depth = 2; depth < MAX_EXPRESSION_DEPTH; depth++) sum = call("PlusInt", INT, sum, 1n);
  assert.is(evaluate(sum), String(MAX_EXPRESSION_DEPTH));
  assert.throws(() => compileExpression(call("AbsInt", INT, sum), [], context), /nested more than/);
});

test("an ENUM column reads as its name or its position", () => {
  const type = { ...TEXT, tp: MysqlType.Enum, elems: [Key("z"), Key("a")] };
  for (const expr of [
    call("EQString", INT, column(1n, type), "a"),
    call("GTInt", INT, column(1n, type), 1n),
  ]) {
    const condition = conditionOf(compileExpression(expr, [INT, type], context), context);
    assert.equal(condition.reads, [1]);
    assert.equal(
      [0, 1, 2, 3].filter((row) => condition.test([[], [1, 2, null, 0]], row)),
      [1],
    );
  }
});

test("every signature answers arbitrary arguments with a value or an SQL error", async () => {
  const names = (Object.keys(ScalarFuncSig) as (keyof typeof ScalarFuncSig)[]).filter((name) =>
    findSignature(ScalarFuncSig[name]),
  );
  const operand = fc.constantFrom<Operand>(
    null,
    0n,
    2n,
    -(2n ** 63n),
    2n ** 64n - 1n,
    0.5,
    -1e308,
    Infinity,
    "",
    "é%",
    "1e400",
    dec("-0.001"),
    dec("9e80"),
  );
  const property = fc.property(
    fc.constantFrom(...names),
    fc.constantFrom(INT, REAL, DECIMAL, TEXT),
    fc.array(operand, { maxLength: 4 }),
    (name, type, args) => {
      assert.not.match(evaluate(call(name, type, ...args)), "undefined");
    },
  );
  await fc.assert(property, { numRuns: 5000 });
});

test.run();
