/**
 * Splits a date literal into digit groups, a fraction and a zone offset. MySQL allows any
 * punctuation between groups, so `.5` and `-05` are a fraction and an offset only after seconds.
 */
import { trimWhiteSpace } from "../text/utf8.ts";
import type { Bytes } from "../types/value.ts";

export interface Literal {
  /** Empty if the text is no date. The last group may end with one other character. */
  readonly groups: readonly string[];
  readonly fraction: string;
  /** Seconds east of UTC; NaN if out of range. */
  readonly offset: number | undefined;
  /** Whether other text followed the fraction. */
  readonly hasExcess: boolean;
}

const PUNCTUATION = /[!-/:-@[-`{-~]/;
const OFFSET = /(?:Z|([+-])(\d\d)(?:(:?)(\d\d))?)$/;
const MAX_OFFSET_SECONDS = 14 * 3600;
const GROUP_BEFORE_HOUR = /(\d+)[!-/:-@[-`{-~T\t-\r ]+/y;
const GROUP_AFTER_MINUTE = /(\d+)\D+/y;
const GROUP = /(\d+)[!-/:-@[-`{-~]+/y;
const LAST_GROUP = /\d*.?$/sy;

export function splitLiteral(text: Bytes): Literal {
  const match = OFFSET.exec(text);
  const zone = match !== null && match.index > 0 ? match : undefined;
  const local = zone === undefined ? text : trimPunctuation(text.slice(0, zone.index));
  const point = decimalPoint(local);
  const tail = point > 0 ? local.slice(point + 1) : "";
  const groups = digitGroups(point > 0 ? trimPunctuation(local.slice(0, point)) : local);
  const complete = (): boolean =>
    groups.length > 5 || (groups.length === 1 && groups[0]!.length > 4);

  let fraction = /^\d*/.exec(tail)![0];
  const hasExcess = fraction !== tail;
  if (fraction !== "" && !complete()) {
    groups.push(fraction);
    fraction = "";
  }
  const [, sign, hours, colon, minutes] = zone ?? [];
  let offset = zone === undefined ? undefined : offsetOf(sign, hours, minutes);
  if (hours !== undefined && colon !== "" && !complete()) {
    groups.push(...(minutes === undefined ? [hours] : [hours, minutes]));
    offset = undefined;
  }
  return { groups, fraction, offset, hasExcess };
}

/** Whether the literal has no time of day. */
export function isDateLiteral(text: Bytes): boolean {
  const groups = digitGroups(text);
  return groups.length === 3 || (groups.length === 1 && [5, 6, 8].includes(groups[0]!.length));
}

function digitGroups(untrimmed: Bytes): string[] {
  const text = trimWhiteSpace(untrimmed);
  if (!/^\d/.test(text)) return [];
  const groups: string[] = [];
  let at = 0;
  while (matchAt(LAST_GROUP, text, at) === null) {
    const late = groups.length > 4 ? GROUP_AFTER_MINUTE : GROUP;
    const match = matchAt(groups.length === 2 ? GROUP_BEFORE_HOUR : late, text, at);
    if (match === null) return [];
    groups.push(match[1]!);
    at += match[0].length;
  }
  groups.push(text.slice(at));
  return groups;
}

function matchAt(sticky: RegExp, text: string, at: number): RegExpExecArray | null {
  sticky.lastIndex = at;
  return sticky.exec(text);
}

/** The last full stop, if no punctuation but signs follows it. */
function decimalPoint(text: Bytes): number {
  const point = text.lastIndexOf(".");
  if (point < 0) return point;
  const tail = text
    .slice(point + 1)
    .replace(OFFSET, "")
    .replace(/[+-]/g, "");
  return PUNCTUATION.test(tail) ? -1 : point;
}

function offsetOf(sign = "+", hours = "0", minutes = "0"): number {
  const seconds = Number(hours) * 3600 + Number(minutes) * 60;
  if (seconds > MAX_OFFSET_SECONDS || Number(minutes) > 59) return NaN;
  if (sign === "+") return seconds;
  return seconds === 0 ? NaN : -seconds;
}

function trimPunctuation(text: Bytes): Bytes {
  let end = text.length;
  while (end > 0 && PUNCTUATION.test(text.charAt(end - 1))) end -= 1;
  return text.slice(0, end);
}
