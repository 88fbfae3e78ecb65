/** The settings of one request, its warnings, and the rules that choose warning or error. */
import { UTC } from "./zone.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import { EvalBudget } from "./budget.ts";
import type { EvalPorts } from "../expression/ports.ts";
import type { EvalSettings, Warning } from "../expression/settings.ts";

/** The bits of `DAGRequest.flags`. */
export const EvalFlag = {
  IgnoreTruncate: 0x1,
  TruncateAsWarning: 0x2,
  PadCharToFullLength: 0x4,
  InInsert: 0x8,
  InUpdateOrDelete: 0x10,
  InSelect: 0x20,
  OverflowAsWarning: 0x40,
  IgnoreZeroInDate: 0x80,
  DivisionByZeroAsWarning: 0x100,
  InSetOperation: 0x200,
  InLoadData: 0x400,
} as const;

/** The bits of `DAGRequest.sql_mode` that affect evaluation. */
export const SqlMode = {
  NoUnsignedSubtraction: 0x40,
  StrictTransTables: 0x20_0000,
  StrictAllTables: 0x40_0000,
  NoZeroInDate: 0x80_0000,
  NoZeroDate: 0x100_0000,
  ErrorForDivisionByZero: 0x400_0000,
  AllowInvalidDates: 0x1_0000_0000,
} as const;

/** The longest string that a function returns: TiDB's default `max_allowed_packet`. */
export const MAX_RESULT_BYTES: number = 64 * 1024 * 1024;
const MAX_WARNINGS = 1024;
const MAX_WARNING_LENGTH = 1024;

export interface EvalContext extends EvalSettings {
  readonly ports: EvalPorts;
  readonly budget: EvalBudget;
  /** The first `maxWarnings` of `warningCount`. */
  readonly warnings: Warning[];
  warningCount: number;
}

export function evalContext(
  ports: EvalPorts,
  settings: Partial<EvalSettings> = {},
  budget: EvalBudget = new EvalBudget(),
): EvalContext {
  return {
    flags: settings.flags ?? 0,
    sqlMode: settings.sqlMode ?? 0,
    zone: settings.zone ?? UTC,
    zoneOfRequest: settings.zoneOfRequest ?? ["", 0],
    nowMs: settings.nowMs ?? 0,
    divPrecisionIncrement: Math.min(settings.divPrecisionIncrement ?? 4, 30),
    maxWarnings: Math.min(settings.maxWarnings ?? 64, MAX_WARNINGS),
    ports,
    budget,
    warnings: [],
    warningCount: 0,
  };
}

export const hasEvalFlag = (context: EvalContext, flag: number): boolean =>
  (context.flags & flag) !== 0;

/** `mode` is a single bit, possibly above bit 31. */
export const hasSqlMode = (context: EvalContext, mode: number): boolean =>
  Math.floor(context.sqlMode / mode) % 2 === 1;

export function warn(context: EvalContext, code: number, message: string): void {
  context.warningCount += 1;
  if (context.warnings.length >= context.maxWarnings) return;
  context.warnings.push({ code, message: message.slice(0, MAX_WARNING_LENGTH) });
}

/** Ignores, warns of or throws a truncation, an overflow in a conversion, or an invalid time. */
export function truncated(context: EvalContext, code: number, message: string): void {
  if (hasEvalFlag(context, EvalFlag.IgnoreTruncate)) return;
  if (!hasEvalFlag(context, EvalFlag.TruncateAsWarning)) throw new SqlError(code, message);
  warn(context, code, message);
}

export function dividedByZero(context: EvalContext): null {
  if (!hasEvalFlag(context, EvalFlag.DivisionByZeroAsWarning)) {
    throw new SqlError(ErrorCode.DivisionByZero, "Division by 0");
  }
  warn(context, ErrorCode.DivisionByZero, "Division by 0");
  return null;
}

/** The result of the function `name` where it would exceed `MAX_RESULT_BYTES`. */
export function resultTooLarge(context: EvalContext, name: string): null {
  const message = `Result of ${name}() was larger than max_allowed_packet (${MAX_RESULT_BYTES}) - truncated`;
  if (!hasEvalFlag(context, EvalFlag.IgnoreTruncate | EvalFlag.TruncateAsWarning)) {
    throw new SqlError(ErrorCode.AllowedPacketOverflowed, message);
  }
  warn(context, ErrorCode.AllowedPacketOverflowed, message);
  return null;
}
