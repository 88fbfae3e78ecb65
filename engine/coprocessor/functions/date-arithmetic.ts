/**
 * `DATE_ADD` and `DATE_SUB`. TiDB has a signature for each type of date with each type of
 * interval; here they are composed from a reader for each of the two.
 */
import { hasSqlMode, SqlMode } from "../evaluation/context.ts";
import type { EvalContext } from "../evaluation/context.ts";
import type { Call, Signature, Signatures } from "../expression/expression.ts";
import { argument, argumentType, operand, signature } from "../expression/signature.ts";
import { trimWhiteSpace } from "../text/utf8.ts";
import { hasZeroComponent, yearOf } from "../time/calendar.ts";
import { todayAt } from "../time/conversion.ts";
import { MAX_FSP, microsOf, SECOND } from "../time/duration.ts";
import {
  addInterval,
  hasClockField,
  intervalAsDuration,
  isCompound,
  parseInterval,
  unitNamed,
} from "../time/interval.ts";
import type { Interval, Unit } from "../time/interval.ts";
import { isDateLiteral } from "../time/literal.ts";
import { parseTime, timeFromInt } from "../time/parse-time.ts";
import { DATE, DATETIME, formatTime, makeTime } from "../time/time.ts";
import type { Time } from "../time/time.ts";
import { fieldOverflow, incorrect, orNull, reject, truncatedValue } from "../time/validation.ts";
import { displayDecimal, formatDecimal, parseDecimal } from "../types/decimal-text.ts";
import { MAX_SCALE, roundDecimal, unitsAt } from "../types/decimal.ts";
import { invalid } from "../types/errors.ts";
import type { Kind } from "../types/field-type.ts";
import {
  asSigned,
  clampInt64,
  fitsInt64,
  intOfReal,
  multiplyInts,
  remainderOfInts,
} from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import { formatReal } from "../types/real-text.ts";
import type { Bytes, Columns, ValueOf } from "../types/value.ts";

type Read<T> = (columns: Columns, row: number) => T | null;
type Reader<T> = (call: Call, unit: Unit) => Read<T>;

interface Operation {
  readonly sign: number;
  readonly amount: Reader<Bytes>;
}

const AMOUNTS: Readonly<Record<string, Reader<Bytes>>> = {
  Int: reader(1, "int", (value) => String(value)),
  Real: reader(1, "real", (value, call) => {
    const { decimal } = argumentType(call, 1);
    return decimal < 0 || Math.abs(value) >= 1e21
      ? formatReal(value)
      : value.toFixed(Math.min(decimal, MAX_SCALE + 1));
  }),
  Decimal: reader(1, "decimal", (value, { context }, unit) => {
    if (isCompound(unit) || unit.name === "SECOND") return displayDecimal(value);
    const { units } = roundDecimal(value, 0);
    if (!fitsInt64(units, false)) reject(context, truncatedValue("DECIMAL", displayDecimal(value)));
    return String(clampInt64(units, false));
  }),
  String: reader(1, "bytes", (text, { context }, unit) => {
    if (isCompound(unit)) return text;
    if (unit.name === "SECOND") {
      const { value, status } = parseDecimal(text);
      if (status !== "ok") reject(context, truncatedValue("DECIMAL", text));
      return formatDecimal(value);
    }
    const trimmed = trimWhiteSpace(text);
    const prefix = /^[+-]?\d+/.exec(trimmed)?.[0] ?? "0";
    if (prefix !== trimmed) reject(context, truncatedValue("DECIMAL", trimmed));
    return prefix;
  }),
};

/** With a date of one of these types, the result is a string. */
const LITERAL_DATES: Readonly<Record<string, Reader<Time>>> = {
  Int: reader(0, "int", (value, { context }) => numericDate(context, asSigned(value), 0)),
  Real: reader(0, "real", (value, { context }) =>
    Number.isFinite(value)
      ? numericDate(context, intOfReal(Math.trunc(value)), Math.round((value % 1) * SECOND))
      : reject(context, incorrect("time", formatReal(value))),
  ),
  Decimal: reader(0, "decimal", (value, { context }) =>
    numericDate(
      context,
      unitsAt(value, 0),
      Number(remainderOfInts(unitsAt(value, MAX_FSP), SECOND)),
    ),
  ),
  String: reader(0, "bytes", (text, { context }) => {
    const time = orNull(
      context,
      parseTime(context, text, isDateLiteral(text) ? DATE : DATETIME, MAX_FSP),
    );
    const isZero = time !== null && (yearOf(time.ymd) === 0 || hasZeroComponent(time.ymd));
    return isZero && hasSqlMode(context, SqlMode.NoZeroDate)
      ? reject(context, incorrect("datetime", text))
      : time;
  }),
};

const TIME_DATE = reader(0, "time", (time) => time);
const DURATION_DATE = reader(0, "duration", (value, call) => todayAt(call.context, value, MAX_FSP));

export const DATE_ARITHMETIC: Signatures = { ...family("AddDate", 1), ...family("SubDate", -1) };

function family(prefix: string, sign: number): Signatures {
  const all: Record<string, Signature> = {};
  for (const [suffix, amount] of Object.entries(AMOUNTS)) {
    const operation = { sign, amount };
    const onTime = (date: Reader<Time>): Signature =>
      signature("time", (call) => shifted(call, date, operation));
    all[`${prefix}Datetime${suffix}`] = onTime(TIME_DATE);
    all[`${prefix}Duration${suffix}Datetime`] = onTime(DURATION_DATE);
    all[`${prefix}Duration${suffix}`] = onDuration(operation);
    for (const [name, date] of Object.entries(LITERAL_DATES))
      all[prefix + name + suffix] = onLiteral(date, operation);
  }
  return all;
}

function onLiteral(date: Reader<Time>, operation: Operation): Signature {
  return signature("bytes", (call) => {
    const read = shifted(call, date, operation);
    return (columns, row) => {
      const time = read(columns, row);
      return time && formatTime({ ...time, fsp: microsOf(time.micros) === 0 ? 0 : MAX_FSP });
    };
  });
}

function onDuration(operation: Operation): Signature {
  return signature("duration", (call) => {
    const unit = unitOf(call);
    const readInterval = intervals(call, unit, operation);
    const read = argument(call, 0, "duration");
    return (columns, row) => {
      const interval = readInterval(columns, row);
      const duration = read(columns, row);
      if (interval === null || duration === null) return null;
      const added = intervalAsDuration(interval.amount, unit);
      if (added !== undefined && interval.problem === undefined) return duration + added;
      const overflows = added === undefined && !isCompound(unit);
      return reject(
        call.context,
        (overflows ? undefined : interval.problem) ?? fieldOverflow("time"),
      );
    };
  });
}

function shifted(call: Call, date: Reader<Time>, operation: Operation): Read<Time> {
  const unit = unitOf(call);
  const readInterval = intervals(call, unit, operation);
  const read = date(call, unit);
  return (columns, row) => {
    const interval = readInterval(columns, row);
    const time = read(columns, row);
    if (interval === null || time === null) return null;
    if (interval.problem !== undefined) reject(call.context, interval.problem);
    const type = time.type === DATE && !hasClockField(unit) ? DATE : DATETIME;
    const start = makeTime(time.ymd, time.micros, type, 0);
    return orNull(call.context, addInterval(start, interval.amount, unit, call.type.decimal));
  };
}

/** Most intervals are constants, so the last one parsed is kept. */
function intervals(call: Call, unit: Unit, operation: Operation): Read<Interval> {
  const read = operation.amount(call, unit);
  let last: (Interval & { readonly text: Bytes }) | undefined;
  return (columns, row) => {
    const text = read(columns, row);
    if (text === null) return null;
    if (last?.text !== text) {
      const { amount, problem } = parseInterval(text, unit);
      last = { text, amount: multiplyInts(amount, operation.sign), problem };
    }
    return last;
  };
}

function unitOf(call: Call): Unit {
  const { constant } = operand(call, 2);
  if (typeof constant !== "string") throw invalid(`${call.name} needs a constant unit`);
  return unitNamed(constant);
}

function numericDate(context: EvalContext, whole: Int, micros: number): Time | null {
  const time = orNull(context, timeFromInt(context, whole));
  return time?.type === DATETIME ? { ...time, micros: time.micros + micros } : time;
}

function reader<K extends Kind, T>(
  index: number,
  kind: K,
  convert: (value: ValueOf[K], call: Call, unit: Unit) => T | null,
): Reader<T> {
  return (call, unit) => {
    const read = argument(call, index, kind);
    return (columns, row) => {
      const value = read(columns, row);
      return value === null ? null : convert(value, call, unit);
    };
  };
}
