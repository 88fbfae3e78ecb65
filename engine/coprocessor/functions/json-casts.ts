/** Casts to and from JSON. */
import { MAX_RESULT_BYTES, resultTooLarge, truncated } from "../expression/context.ts";
import type { EvalContext } from "../expression/context.ts";
import {
  bytesToDecimal,
  bytesToReal,
  decimalToInt,
  fitBytes,
  fitDecimal,
  realToDecimal,
  realToInt,
} from "../expression/conversion.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argumentType, unary } from "../expression/signature.ts";
import {
  booleanOf,
  durationOf,
  isJsonNull,
  isJsonTime,
  JsonType,
  numberOf,
  rootOf,
  stringOf,
  timeOf,
} from "../json/binary.ts";
import type { Json, JsonNode } from "../json/binary.ts";
import {
  booleanNode,
  documentOf,
  doubleNode,
  durationNode,
  intNode,
  opaqueNode,
  stringNode,
  timeNode,
} from "../json/builder.ts";
import { formatJson, parseJson, unquote } from "../json/text.ts";
import { convertTime, fitToType, todayAt } from "../time/conversion.ts";
import { MAX_FSP } from "../time/duration.ts";
import { parseDuration } from "../time/parse-duration.ts";
import { parseTime } from "../time/parse-time.ts";
import { DATE, makeTime } from "../time/time.ts";
import { orNull, reject, truncatedValue } from "../time/validation.ts";
import { decimalToReal, parseDecimal } from "../types/decimal-text.ts";
import { decimal } from "../types/decimal.ts";
import { ErrorCode } from "../types/errors.ts";
import { FieldFlag, hasFlag, isBinaryString, isUnsigned, MysqlType } from "../types/field-type.ts";
import type { Kind } from "../types/field-type.ts";
import { INT64_MAX, intOf } from "../types/integer.ts";
import type { Bytes, ValueOf } from "../types/value.ts";

export const JSON_CASTS: Signatures = {
  CastJsonAsJson: unary("json", "json", (json) => json),
  CastIntAsJson: toJson("int", (value, call) => {
    const from = argumentType(call, 0);
    if (hasFlag(from, FieldFlag.IsBoolean)) return booleanNode(value !== 0);
    return intNode(value, isUnsigned(from) || from.tp === MysqlType.Year);
  }),
  CastRealAsJson: toJson("real", doubleNode),
  CastDecimalAsJson: toJson("decimal", (value) => doubleNode(decimalToReal(value))),
  CastTimeAsJson: toJson("time", timeNode),
  CastDurationAsJson: toJson("duration", durationNode),
  CastStringAsJson: toJson("bytes", (text, call) => {
    const from = argumentType(call, 0);
    if (!isBinaryString(from))
      return hasFlag(call.type, FieldFlag.ParseToJson) ? parseJson(text) : stringNode(text);
    const size = from.tp === MysqlType.String && from.flen > 0 ? from.flen : text.length;
    if (size > MAX_RESULT_BYTES) return resultTooLarge(call.context, "cast_as_json");
    return opaqueNode(from.tp, text.slice(0, size).padEnd(size, "\0"));
  }),

  // Unlike other casts to BINARY(n), this one does not pad.
  CastJsonAsString: unary("json", "bytes", (json, { context, type }) =>
    fitBytes(context, formatJson(json), { ...type, tp: MysqlType.VarString }),
  ),
  CastJsonAsInt: unary("json", "int", (json, { context, type }) => {
    const value = scalarOf(context, json, "INTEGER");
    if (typeof value === "string")
      return decimalToInt(context, bytesToDecimal(context, value), !/^-./s.test(value));
    if (typeof value === "number") return realToInt(context, value, isUnsigned(type));
    if (value <= INT64_MAX || isUnsigned(type)) return intOf(value);
    truncated(context, ErrorCode.DataOutOfRange, `constant ${value} overflows bigint`);
    return INT64_MAX;
  }),
  CastJsonAsReal: unary("json", "real", (json, { context }) => {
    const value = scalarOf(context, json, "FLOAT");
    return typeof value === "string" ? bytesToReal(context, value) : Number(value);
  }),
  CastJsonAsDecimal: unary("json", "decimal", (json, { context, type }) => {
    const value = scalarOf(context, json, "DECIMAL");
    if (typeof value === "bigint") return fitDecimal(context, decimal(intOf(value)), type);
    const exact =
      typeof value === "string" ? stringAsDecimal(context, value) : realToDecimal(context, value);
    return fitDecimal(context, exact, type);
  }),
  CastJsonAsTime: unary("json", "time", (json, { context, type }) => {
    const node = rootOf(json);
    if (isJsonTime(node)) {
      const time = timeOf(node);
      return fitToType(
        makeTime(time.ymd, time.micros, type.tp, time.type === DATE ? 0 : type.decimal),
        type,
      );
    }
    if (node.type === JsonType.duration)
      return convertTime(context, todayAt(context, durationOf(node), MAX_FSP), type);
    if (node.type !== JsonType.string)
      return reject(
        context,
        truncatedValue(type.tp === DATE ? "date" : "datetime", formatJson(json)),
      );
    return fitToType(
      orNull(context, parseTime(context, unquote(stringOf(node)), type.tp, type.decimal)),
      type,
    );
  }),
  CastJsonAsDuration: unary("json", "duration", (json, { context, type }) => {
    const node = rootOf(json);
    if (isJsonTime(node)) return timeOf(node).micros;
    if (node.type === JsonType.duration) return durationOf(node);
    if (node.type !== JsonType.string)
      return reject(context, truncatedValue("time", formatJson(json)));
    return parseDuration(context, unquote(stringOf(node)), type.decimal).value ?? 0;
  }),
};

function toJson<K extends Kind>(
  kind: K,
  build: (value: ValueOf[K], call: Call) => JsonNode | null,
): Signature {
  return unary(kind, "json", (value, call) => {
    const node = build(value, call);
    return node && documentOf(node);
  });
}

/** What a cast to a number starts from. Other values are truncated to zero. */
function scalarOf(context: EvalContext, json: Json, target: string): bigint | number | Bytes {
  const node = rootOf(json);
  if (node.type === JsonType.string) return stringOf(node);
  if (node.type >= JsonType.int && node.type <= JsonType.double) return numberOf(node);
  if (node.type === JsonType.literal && !isJsonNull(node)) return BigInt(booleanOf(node));
  reject(context, truncatedValue(target, formatJson(json)));
  return 0n;
}

/** Excess text has another code here than in the cast of a SQL string. */
function stringAsDecimal(context: EvalContext, text: Bytes): ValueOf["decimal"] {
  const { value, status } = parseDecimal(text);
  if (status !== "truncated") return bytesToDecimal(context, text);
  truncated(context, ErrorCode.DataTruncated, "Data truncated");
  return value;
}
