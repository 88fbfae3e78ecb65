import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import {
  DECIMAL,
  INT,
  REAL,
  TEXT,
  UINT,
  call,
  dec,
  evaluate,
} from "../../../rig/coprocessor/expression/expressions.ts";

const test = suite("expressions on numbers");

test("integer arithmetic is exact beyond 2^53 and fails beyond 64 bits", () => {
  assert.is(evaluate(call("PlusInt", INT, 2n ** 53n - 1n, 2n)), "9007199254740993");
  assert.is(evaluate(call("PlusInt", INT, 2n ** 63n - 1n, 1n)), "error 1690");
  assert.is(evaluate(call("PlusInt", UINT, 2n ** 64n - 1n, -1n)), "18446744073709551614");
  assert.is(evaluate(call("MinusInt", UINT, 1n, 2n ** 63n)), "error 1690");
  assert.is(evaluate(call("MinusInt", INT, 1n, 2n ** 63n)), "-9223372036854775807");
  assert.is(evaluate(call("MultiplyInt", INT, 94906267n, 94906267n)), "9007199515875289");
  assert.is(evaluate(call("IntDivideInt", INT, -(2n ** 63n), -1n)), "error 1690");
  assert.is(evaluate(call("ModIntSignedSigned", INT, -7n, 2n)), "-1");
  assert.is(evaluate(call("BitNegSig", UINT, 0n)), "18446744073709551615");
  assert.is(evaluate(call("LeftShift", UINT, 3n, 63n)), "9223372036854775808");
  assert.is(evaluate(call("RightShift", UINT, -1n, 60n)), "15");
  assert.is(evaluate(call("LTInt", INT, -1n, 2n ** 64n - 1n)), "1");
});

test("a quotient shows four more digits and keeps a whole word of them", () => {
  assert.is(evaluate(call("DivideDecimal", DECIMAL, dec("2"), dec("3"))), "0.6667");
  assert.is(
    evaluate(
      call(
        "MultiplyDecimal",
        DECIMAL,
        call("DivideDecimal", DECIMAL, dec("2"), dec("3")),
        dec("1e9"),
      ),
    ),
    "666666666.0000",
  );
  assert.is(evaluate(call("MultiplyDecimal", DECIMAL, dec("1e50"), dec("1e50"))), "error 1690");
  assert.is(evaluate(call("ModDecimal", DECIMAL, dec("-7.5"), dec("2"))), "-1.5");
});

test("doubles round to even, decimals away from zero", () => {
  assert.is(evaluate(call("RoundReal", REAL, 2.5)), "2");
  assert.is(evaluate(call("CastRealAsInt", INT, -3.5)), "-4");
  assert.is(evaluate(call("RoundDec", DECIMAL, dec("-2.5"))), "-3");
  assert.is(evaluate(call("FloorDecToInt", INT, dec("-0.01"))), "-1");
});

test("a query warns where a strict write fails", () => {
  assert.is(evaluate(call("CastStringAsInt", INT, " 12.9x")), "12 warning 1292");
  assert.is(evaluate(call("CastStringAsInt", INT, " 12.9x"), 0), "error 1292");
  assert.is(evaluate(call("DivideReal", REAL, 1, 0)), "NULL warning 1365");
  assert.is(evaluate(call("DivideReal", REAL, 1, 0), 0), "error 1365");
  assert.is(
    evaluate(call("CastRealAsDecimal", { ...DECIMAL, flen: 3, decimal: 1 }, 99.96)),
    "99.9 warning 1690",
  );
  assert.is(
    evaluate(call("CastRealAsDecimal", { ...DECIMAL, flen: 3, decimal: 1 }, 99.96), 0),
    "error 1690",
  );
});

test("casts follow TiDB at the ends of each range", () => {
  assert.is(evaluate(call("CastStringAsInt", UINT, "-1")), "18446744073709551615 warning 8031");
  assert.is(evaluate(call("CastStringAsInt", INT, "9".repeat(30))), "-1 warning 1292");
  assert.is(
    evaluate(call("CastStringAsReal", REAL, "1e999")),
    "1.7976931348623157e+308 warning 1292",
  );
  assert.is(evaluate(call("CastStringAsReal", REAL, "1e")), "1 warning 1292");
  assert.is(evaluate(call("CastStringAsDecimal", DECIMAL, "1e-99999999999")), "0 warning 1292");
  assert.is(evaluate(call("CastRealAsString", TEXT, 1.5e-7)), "0.00000015");
  assert.is(evaluate(call("CastRealAsInt", INT, 1e30)), "9223372036854775807 warning 1690");
  assert.is(evaluate(call("Conv", TEXT, "-17", 10n, -18n)), "-H");
});

test("elementary functions agree with TiDB in the last bit", () => {
  assert.is(evaluate(call("Log10", REAL, 1e15)), "14.999999999999998");
  assert.is(evaluate(call("Cos", REAL, 1e22)), "0.5232147853951389");
  assert.is(evaluate(call("Cot", REAL, 1)), "0.6420926159343308");
  assert.is(evaluate(call("Pow", REAL, -2, 3)), "-8");
  assert.is(evaluate(call("Pow", REAL, -2, 0.5)), "error 1690");
  assert.is(evaluate(call("Exp", REAL, 1)), "2.718281828459045");
  assert.is(evaluate(call("Log1Arg", REAL, 0)), "NULL warning 3020");
  assert.is(evaluate(call("RandWithSeedFirstGen", REAL, 1n)), "0.40540353712197724");
});

test("NULL is unknown, and a branch that is not taken raises no error", () => {
  assert.is(evaluate(call("LogicalAnd", INT, null, 0n)), "0");
  assert.is(evaluate(call("LogicalOr", INT, null, 0n)), "NULL");
  assert.is(evaluate(call("NullEQInt", INT, null, null)), "1");
  assert.is(evaluate(call("InInt", INT, 1n, 2n, null)), "NULL");
  assert.is(evaluate(call("InDecimal", INT, dec("1.50"), null, dec("1.5"))), "1");
  assert.is(evaluate(call("IfReal", REAL, null, call("Exp", REAL, 1000), 2)), "2");
  assert.is(evaluate(call("CoalesceInt", INT, null, 0n, 1n)), "0");
});

test.run();
