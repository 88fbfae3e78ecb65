/** Three-valued logic and the bit operators. */
import type { Signature, Signatures } from "../expression/expression.ts";
import { truthOf } from "../expression/ordering.ts";
import { argument, binary, signature, unary } from "../expression/signature.ts";
import type { Kind } from "../types/field-type.ts";
import { asUnsigned, intOf, subtractInts } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { NUMERIC_KINDS, forKinds } from "./families.ts";

export const LOGIC: Signatures = {
  LogicalAnd: connective(false),
  LogicalOr: connective(true),
  LogicalXor: binary("int", "int", "int", (a, b) => Number((a === 0) !== (b === 0))),
  ...forKinds(NUMERIC_KINDS, (kind, name) => ({
    [`UnaryNot${name}`]: truthTest(kind, false, null),
    [`${name}IsTrue`]: truthTest(kind, true, 0),
    [`${name}IsTrueWithNull`]: truthTest(kind, true, null),
    [`${name}IsFalse`]: truthTest(kind, false, 0),
    [`${name}IsFalseWithNull`]: truthTest(kind, false, null),
  })),
  UnaryNotJSON: truthTest("json", false, null),
  BitAndSig: binary("int", "int", "int", (a, b) =>
    isInt32(a) && isInt32(b) ? a & b : intOf(bits(a) & bits(b)),
  ),
  BitOrSig: binary("int", "int", "int", (a, b) =>
    isInt32(a) && isInt32(b) ? a | b : intOf(bits(a) | bits(b)),
  ),
  BitXorSig: binary("int", "int", "int", (a, b) =>
    isInt32(a) && isInt32(b) ? a ^ b : intOf(bits(a) ^ bits(b)),
  ),
  BitNegSig: unary("int", "int", (a) => subtractInts(-1, a)),
  LeftShift: binary("int", "int", "int", (a, n) =>
    n < 0 || n > 63 ? 0 : intOf(bits(a) << BigInt(n)),
  ),
  RightShift: binary("int", "int", "int", (a, n) =>
    n < 0 || n > 63 ? 0 : intOf(bits(a) >> BigInt(n)),
  ),
};

const isInt32 = (a: Int): a is number => typeof a === "number" && (a | 0) === a;
const bits = (a: Int): bigint => BigInt(asUnsigned(a));

/** An argument whose truth is `decisive` decides the result, even beside NULL. */
function connective(decisive: boolean): Signature {
  const decided = Number(decisive);
  return signature("int", (call) => {
    const [left, right] = [argument(call, 0, "int"), argument(call, 1, "int")];
    return (columns, row) => {
      const a = left(columns, row);
      if (a !== null && (a !== 0) === decisive) return decided;
      const b = right(columns, row);
      if (b !== null && (b !== 0) === decisive) return decided;
      return a === null || b === null ? null : 1 - decided;
    };
  });
}

function truthTest(kind: Kind, expected: boolean, ifNull: 0 | null): Signature {
  return signature("int", (call) => {
    const [at, isTrue] = [argument(call, 0, kind), truthOf(kind)];
    return (columns, row) => {
      const value = at(columns, row);
      return value === null ? ifNull : Number(isTrue(value, call.context) === expected);
    };
  });
}
