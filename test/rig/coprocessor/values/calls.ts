/** Calls a signature on constants, and shows the result as SQL would. */
import * as assert from "uvu/assert";
import { evalContext, EvalFlag } from "../../../../engine/coprocessor/evaluation/context.ts";
import type { EvalSettings } from "../../../../engine/coprocessor/expression/settings.ts";
import type { Expression } from "../../../../engine/coprocessor/expression/expression.ts";
import { findSignature } from "../../../../engine/coprocessor/compile/registry.ts";
import { documentOf } from "../../../../engine/coprocessor/json/builder.ts";
import { formatJson, parseJson } from "../../../../engine/coprocessor/json/text.ts";
import { formatDuration } from "../../../../engine/coprocessor/time/duration.ts";
import { formatTime } from "../../../../engine/coprocessor/time/time.ts";
import { formatDecimal, parseDecimal } from "../../../../engine/coprocessor/types/decimal-text.ts";
import { SqlError } from "../../../../engine/coprocessor/types/errors.ts";
import { fieldType, kindOf, MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import type { FieldType, Kind } from "../../../../engine/coprocessor/types/field-type.ts";
import type { Value, ValueOf } from "../../../../engine/coprocessor/types/value.ts";
import { ScalarFuncSig } from "../../../../engine/protocol/gen/tipb.ts";
import { platformPorts } from "../../../../server/coprocessor/ports.ts";

type Name = keyof typeof ScalarFuncSig;
export type Argument = Expression | string | number | bigint | null;
/** The type of the result, and the settings of the request. */
export type Options = Partial<FieldType & EvalSettings>;

const SELECT_FLAGS = EvalFlag.TruncateAsWarning | EvalFlag.IgnoreZeroInDate;
const UTF8MB4_BIN = -46;

const FORMATS: { readonly [K in Kind]?: (value: ValueOf[K], fsp: number) => string } = {
  decimal: formatDecimal,
  time: formatTime,
  duration: formatDuration,
  json: formatJson,
};

export function constant(tp: number, value: Value, fields: Partial<FieldType> = {}): Expression {
  const type = fieldType(tp, fields);
  return {
    type,
    kind: kindOf(type),
    at: () => value,
    constant: value,
    column: undefined,
    reads: [],
  };
}

export const real = (value: number): Expression => constant(MysqlType.Double, value);
export const dec = (text: string): Expression =>
  constant(MysqlType.NewDecimal, parseDecimal(text).value);
export const json = (text: string): Expression =>
  constant(MysqlType.Json, documentOf(parseJson(text)));
export const date = (text: string): Expression => parsed("CastStringAsTime", MysqlType.Date, text);
export const datetime = (text: string): Expression =>
  parsed("CastStringAsTime", MysqlType.Datetime, text);
export const time = (text: string): Expression =>
  parsed("CastStringAsDuration", MysqlType.Duration, text);

/** `expected` is "error CODE", or the value followed by " !CODE" for each warning. */
export function check(name: Name, args: Argument[], expected: string, options: Options = {}): void {
  let shown: string;
  try {
    const { value, kind, codes } = evaluate(name, args, options);
    const format = FORMATS[kind] ?? String;
    shown = [value === null ? "NULL" : format(value as never, options.decimal ?? 0), ...codes].join(
      " !",
    );
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    shown = `error ${error.code}`;
  }
  assert.is(shown, expected, `${name} gave ${shown}, not ${expected}`);
}

function evaluate(
  name: Name,
  args: Argument[],
  options: Options,
): { value: Value; kind: Kind; codes: number[] } {
  const context = evalContext(platformPorts, { flags: SELECT_FLAGS, ...options });
  const { kind, build } = findSignature(ScalarFuncSig[name])!;
  const type = fieldType(options.tp ?? MysqlType.Unspecified, options);
  const value = build({
    name,
    type,
    args: args.map(expressionOf),
    metadata: new Uint8Array(),
    context,
  })([], 0);
  return { value, kind, codes: context.warnings.map(({ code }) => code) };
}

function expressionOf(arg: Argument): Expression {
  if (typeof arg === "string") return constant(MysqlType.VarString, arg, { collate: UTF8MB4_BIN });
  if (typeof arg !== "object") return constant(MysqlType.LongLong, arg);
  return arg ?? constant(MysqlType.Null, null);
}

function parsed(cast: Name, tp: number, text: string): Expression {
  const decimal = text.split(".")[1]?.length ?? 0;
  return constant(tp, evaluate(cast, [text], { tp, decimal }).value, { decimal });
}
