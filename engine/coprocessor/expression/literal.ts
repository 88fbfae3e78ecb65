/** The values of literals. Numbers have the order-preserving form of index keys, without a flag. */
import { keyFromBytes } from "../../base/bytes.ts";
import { ExprType, ExprTypeName } from "../../protocol/gen/tipb.ts";
import type { Expr } from "../../protocol/gen/tipb.ts";
import { jsonSize } from "../json/binary.ts";
import { timeFromPacked } from "../time/codec.ts";
import { durationFromNanos } from "../time/duration.ts";
import type { Zone } from "../evaluation/zone.ts";
import { decodeDecimal } from "../types/decimal-codec.ts";
import { roundDecimal } from "../types/decimal.ts";
import { invalid } from "../types/errors.ts";
import { MysqlType, isUnsigned, kindOf } from "../types/field-type.ts";
import type { FieldType, Kind } from "../types/field-type.ts";
import { bitsOf } from "../types/hybrid.ts";
import { asSigned, asUnsigned, intOf } from "../types/integer.ts";
import type { Value } from "../types/value.ts";
import { floatVectorSize } from "../vector/float-vector.ts";

const SIGN_BIT = 1n << 63n;

export function decodeLiteral(
  { tp, val }: Expr,
  type: FieldType,
  zone: Zone,
): readonly [Kind, Value] {
  switch (tp) {
    case ExprType.Null:
      return [kindOf(type), null];
    case ExprType.Int64:
    case ExprType.Uint64: {
      const value = intOf(tp === ExprType.Int64 ? signedWord(val) : word(val));
      if (kindOf(type) !== "int") return ["int", value];
      return ["int", isUnsigned(type) ? asUnsigned(value) : asSigned(value)];
    }
    case ExprType.MysqlEnum:
    case ExprType.MysqlSet:
      return ["int", intOf(word(val))];
    case ExprType.Float32:
    case ExprType.Float64: {
      const bits = word(val);
      const view = new DataView(new ArrayBuffer(8));
      view.setBigUint64(0, bits >= SIGN_BIT ? bits - SIGN_BIT : ~bits);
      return ["real", view.getFloat64(0)];
    }
    case ExprType.MysqlBit:
      if (kindOf(type) === "bytes" || type.tp === MysqlType.Bit)
        return ["bytes", keyFromBytes(val)];
      return ["int", bitsOf(keyFromBytes(val))];
    case ExprType.String:
    case ExprType.Bytes:
      return ["bytes", keyFromBytes(val)];
    case ExprType.MysqlDecimal: {
      const value = decodeDecimal(val, 0);
      return ["decimal", value.scale < type.decimal ? roundDecimal(value, type.decimal) : value];
    }
    case ExprType.MysqlDuration:
      return ["duration", durationFromNanos(signedWord(val))];
    case ExprType.MysqlTime:
      return ["time", timeFromPacked(word(val), type.tp, type.decimal, zone)];
    case ExprType.MysqlJson:
      // Unlike the others, it starts with the flag of its datum.
      return ["json", val.subarray(1, 1 + jsonSize(val, 1))];
    case ExprType.TiDBVectorFloat32:
      return ["vector", val.subarray(0, floatVectorSize(val, 0))];
    default:
      throw invalid(`expression type ${ExprTypeName(tp)} is not supported`);
  }
}

export const signedWord = (bytes: Uint8Array): bigint => word(bytes) - SIGN_BIT;

function word(bytes: Uint8Array): bigint {
  if (bytes.length !== 8)
    throw invalid(`a number in an expression has ${bytes.length} bytes, not 8`);
  return new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0);
}
