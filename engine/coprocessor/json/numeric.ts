/** JSON values in numeric context. */
import { truncated } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import {
  bytesToDecimal,
  bytesToReal,
  decimalToInt,
  realToDecimal,
  realToInt,
} from "../evaluation/conversion.ts";
import { reject, truncatedValue } from "../time/validation.ts";
import { parseDecimal } from "../types/decimal-text.ts";
import { decimal } from "../types/decimal.ts";
import type { Decimal } from "../types/decimal.ts";
import { ErrorCode } from "../types/errors.ts";
import { INT64_MAX, intOf } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";
import { booleanOf, isJsonNull, JsonType, numberOf, rootOf, stringOf } from "./binary.ts";
import type { Json } from "./binary.ts";
import { formatJson } from "./text.ts";

export function jsonToInt(context: EvalContext, json: Json, unsigned: boolean): Int {
  const value = scalarOf(context, json, "INTEGER");
  if (typeof value === "number") return realToInt(context, value, unsigned);
  if (typeof value === "string") {
    // Unlike a SQL string, it is rounded.
    return decimalToInt(context, bytesToDecimal(context, value), !value.startsWith("-"));
  }
  if (value <= INT64_MAX || unsigned) return intOf(value);
  truncated(context, ErrorCode.DataOutOfRange, `constant ${value} overflows bigint`);
  return INT64_MAX;
}

export function jsonToReal(context: EvalContext, json: Json): number {
  const value = scalarOf(context, json, "FLOAT");
  if (typeof value !== "string") return Number(value);
  return bytesToReal(context, value);
}

export function jsonToDecimal(context: EvalContext, json: Json): Decimal {
  const value = scalarOf(context, json, "DECIMAL");
  if (typeof value === "bigint") return decimal(intOf(value));
  if (typeof value === "number") return realToDecimal(context, value);
  const parsed = parseDecimal(value);
  if (parsed.status !== "truncated") return bytesToDecimal(context, value);
  // Excess text has another code than in a SQL string.
  truncated(context, ErrorCode.DataTruncated, "Data truncated");
  return parsed.value;
}

/** Other values are truncated to zero. */
function scalarOf(context: EvalContext, json: Json, target: string): bigint | number | Bytes {
  const node = rootOf(json);
  if (node.type === JsonType.string && stringOf(node) !== "") return stringOf(node);
  if (node.type >= JsonType.int && node.type <= JsonType.double) return numberOf(node);
  if (node.type === JsonType.literal && !isJsonNull(node)) return BigInt(booleanOf(node));
  reject(context, truncatedValue(target, formatJson(json)));
  return 0n;
}
