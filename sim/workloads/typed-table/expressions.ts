/** Random calls of functions on the columns of the table, on literals and on other calls. */
import { assert, unreachable } from "../../../engine/base/assert.ts";
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { descendingSuffix } from "../../../engine/base/memcomparable.ts";
import { orderedInt } from "../../../engine/coprocessor/codec/table-keys.ts";
import { timeToPacked } from "../../../engine/coprocessor/time/codec.ts";
import { durationToNanos } from "../../../engine/coprocessor/time/duration.ts";
import type { Time } from "../../../engine/coprocessor/time/time.ts";
import { UTC } from "../../../engine/coprocessor/evaluation/zone.ts";
import { type FieldType, kindOf } from "../../../engine/coprocessor/types/field-type.ts";
import type { Int } from "../../../engine/coprocessor/types/integer.ts";
import type { Value } from "../../../engine/coprocessor/types/value.ts";
import { Expr, ExprType, ScalarFuncSig } from "../../../engine/protocol/gen/tipb.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { call } from "../table/plans.ts";
import { CAST_TYPES, COLUMNS, LITERALS } from "./domains.ts";
import { datumOf } from "./schema.ts";
import { type FunctionSignature, SIGNATURES } from "./signatures.ts";

/** The domains that stand for all values of a kind have that kind's name in tipb. */
const isGeneral = (name: string): boolean => /^[A-Z]/.test(name);

const RESULT_TYPES = COLUMNS.filter(({ name }) => isGeneral(name)).map(({ type }) => type);
/** Stores convert among these without a cast. */
const COERCIBLE = ["Int", "Real", "Decimal", "String", "hybrid"];

export const typed = (type: FieldType, fields: Partial<Expr>): Expr =>
  Expr.make({ ...fields, fieldType: { ...type, elems: type.elems as Key[], array: false } });

export const columnAt = (offset: number, type: FieldType = COLUMNS[offset]!.type): Expr =>
  typed(type, { tp: ExprType.ColumnRef, val: keyToBytes(orderedInt(offset) as Key) });

/** For a volatile function, the result is only whether it is NULL. */
export function drawCall(
  random: Random,
  signature: FunctionSignature,
  nests: boolean = true,
): Expr {
  const { name, sig, result, args, isVolatile } = signature;
  assert(args !== undefined, `the arguments of ${name} are known`);
  const types = name.startsWith("Cast") ? [...RESULT_TYPES, ...CAST_TYPES] : RESULT_TYPES;
  const type = pick(
    random,
    types.filter((one) => kindOf(one) === result),
  );
  const children = args.map((arg, i) => drawArgument(random, arg, i > 0, nests));
  const expr = typed(type, { tp: ExprType.ScalarFunc, sig, children });
  if (!isVolatile) return expr;
  return call(result === "time" ? ScalarFuncSig.TimeIsNull : ScalarFuncSig.StringIsNull, expr);
}

function drawArgument(random: Random, wanted: string, mayBeLiteral: boolean, nests: boolean): Expr {
  const fixed = LITERALS.find(({ name }) => name === wanted);
  if (fixed !== undefined) return literal(pick(random, fixed.values), fixed.type);
  const others = wanted.endsWith("Text")
    ? ["String"]
    : COERCIBLE.includes(wanted)
      ? COERCIBLE
      : [wanted];
  const chosen = chance(random, 200_000) ? pick(random, others) : wanted;
  const domain = pick(
    random,
    COLUMNS.filter(({ name }) => name === chosen),
  );
  const { type, values } = domain;
  if (nests && isGeneral(chosen) && chance(random, 150_000)) {
    const kind = kindOf(type);
    const inner = SIGNATURES.filter(({ result, isVolatile }) => result === kind && !isVolatile);
    return drawCall(random, pick(random, inner), false);
  }
  if (!mayBeLiteral || chance(random, 600_000)) return columnAt(COLUMNS.indexOf(domain));
  return literal(pick(random, [null, ...values]), type);
}

export function literal(value: Value, type: FieldType): Expr {
  const of = (tp: ExprType, val: string | Uint8Array): Expr =>
    typed(type, { tp, val: typeof val === "string" ? keyToBytes(val as Key) : val });
  if (value === null) return of(ExprType.Null, "");
  const kind = kindOf(type);
  switch (kind) {
    case "int":
      return of(ExprType.Int64, orderedInt(value as Int));
    case "real":
      return of(ExprType.Float64, datumOf(value, type).subarray(1));
    case "decimal":
      return of(ExprType.MysqlDecimal, datumOf(value, type).subarray(1));
    case "bytes":
      return of(ExprType.String, value as string);
    case "time":
      return of(
        ExprType.MysqlTime,
        descendingSuffix(BigInt.asUintN(64, ~timeToPacked(value as Time, UTC))),
      );
    case "duration":
      return of(ExprType.MysqlDuration, orderedInt(durationToNanos(value as number)));
    case "json":
      return of(ExprType.MysqlJson, datumOf(value, type));
    case "vector":
      return of(ExprType.TiDBVectorFloat32, value as Uint8Array);
    default:
      return unreachable(kind);
  }
}
