/** Casts to and from JSON. */
import { MAX_RESULT_BYTES, resultTooLarge } from "../evaluation/context.ts";
import { fitBytes, fitDecimal } from "../evaluation/conversion.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argumentType, unary } from "../expression/signature.ts";
import { durationOf, isJsonTime, JsonType, rootOf, stringOf, timeOf } from "../json/binary.ts";
import type { JsonNode } from "../json/binary.ts";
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
import { jsonToDecimal, jsonToInt, jsonToReal } from "../json/numeric.ts";
import { formatJson, parseJson, unquote } from "../json/text.ts";
import { convertTime, fitToType, todayAt } from "../time/conversion.ts";
import { MAX_FSP } from "../time/duration.ts";
import { parseDuration } from "../time/parse-duration.ts";
import { parseTime } from "../time/parse-time.ts";
import { DATE, makeTime } from "../time/time.ts";
import { orNull, reject, truncatedValue } from "../time/validation.ts";
import { decimalToReal } from "../types/decimal-text.ts";
import { FieldFlag, hasFlag, isBinaryString, isUnsigned, MysqlType } from "../types/field-type.ts";
import type { Kind } from "../types/field-type.ts";
import type { ValueOf } from "../types/value.ts";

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
    // A function such as IFNULL(enum, bit) compares as binary, but its result is text.
    if (!isBinaryString(from) || (from.charset !== "" && from.charset !== "binary"))
      return hasFlag(call.type, FieldFlag.ParseToJson)
        ? parseJson(text, call.context.budget)
        : stringNode(text);
    const size = from.tp === MysqlType.String && from.flen > 0 ? from.flen : text.length;
    if (size > MAX_RESULT_BYTES) return resultTooLarge(call.context, "cast_as_json");
    call.context.budget.charge(2 * size);
    return opaqueNode(from.tp, text.slice(0, size).padEnd(size, "\0"));
  }),

  // Unlike other casts to BINARY(n), this one does not pad.
  CastJsonAsString: unary("json", "bytes", (json, { context, type }) =>
    fitBytes(context, formatJson(json), { ...type, tp: MysqlType.VarString }),
  ),
  CastJsonAsInt: unary("json", "int", (json, { context, type }) =>
    jsonToInt(context, json, isUnsigned(type)),
  ),
  CastJsonAsReal: unary("json", "real", (json, { context }) => jsonToReal(context, json)),
  CastJsonAsDecimal: unary("json", "decimal", (json, { context, type }) =>
    fitDecimal(context, jsonToDecimal(context, json), type),
  ),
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
