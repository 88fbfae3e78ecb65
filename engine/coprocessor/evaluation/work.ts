/**
 * What a function costs for each byte of its string, JSON and vector arguments. Functions that can
 * take more than linear time charge the rest themselves.
 */
import { isAscii } from "../text/utf8.ts";
import type { Kind } from "../types/field-type.ts";
import type { EvalBudget } from "./budget.ts";
import type { Expression } from "../expression/expression.ts";

/** Work per byte. JSON and vectors have the rate of ASCII. */
export interface Rate {
  readonly ascii: number;
  readonly other: number;
}

const flat = (work: number): Rate => ({ ascii: work, other: work });

/** Native code passes over the bytes. */
export const COPY: Rate = flat(1);
/** A loop passes over the bytes. */
const SCAN = flat(4);
/** Each character is decoded and looked up, unless all are ASCII. */
export const TEXT: Rate = { ascii: 4, other: 40 };
/** An object or a string is made for every few bytes. */
export const PARSE: Rate = flat(40);
/** The work per byte of visiting every value of a JSON document. */
export const JSON_BYTE_WORK = 16;

/** By the names of signatures. The first match counts, and all others have `TEXT`. */
const RATES: readonly (readonly [RegExp, Rate | undefined])[] = [
  // Comparisons have no rate, because their comparators charge the work.
  [/^(?:(?:LT|LE|EQ|NE|GE|GT|NullEQ|In|Field)(?:String|Json|VectorFloat32)|Strcmp)$/, undefined],
  [/^(?:If|CaseWhen|Coalesce|Elt$|Concat|Like|Replace$|Substring\dArgs$)|IsNull$/, COPY],
  [/^(?:Length|BitLength|ASCII|CharLength|Right|Upper|Lower|CastJsonAsJson)$/, COPY],
  [/^Json(?:Type|ValidJson|Length|Extract|Contains|MemberOf)Sig$/, COPY],
  [/^(?:MD5|SHA\d|CRC32|Reverse|[LR]Trim|CharLengthUTF8|CastStringAsString)$/, SCAN],
  [/^VecAsText|^CastVectorFloat32AsString/, flat(256)],
  [/^Vec/, flat(16)],
  [/^Json(?:Unquote|ValidString)Sig$|Json$|^CastJson|^Hex|^Conv$|Time|Date|Duration/, PARSE],
  [/^Json/, flat(JSON_BYTE_WORK)],
];

/** Undefined if the function charges for its arguments itself. */
export function rateOf(name: string): Rate | undefined {
  const found = RATES.find(([names]) => names.test(name));
  return found === undefined ? TEXT : found[1];
}

export const hasLength = (kind: Kind): boolean =>
  kind === "bytes" || kind === "json" || kind === "vector";

export function workOf(value: string | Uint8Array, { ascii, other }: Rate): number {
  const isPlain = ascii === other || typeof value !== "string" || isAscii(value);
  return value.length * (isPlain ? ascii : other);
}

/** Charges for each value of `expression` before its reader gets it. */
export function metered(expression: Expression, rate: Rate, budget: EvalBudget): Expression {
  if (!hasLength(expression.kind)) return expression;
  const { at } = expression;
  return {
    ...expression,
    at(columns, row) {
      const value = at(columns, row) as string | Uint8Array | null;
      if (value !== null) budget.charge(workOf(value, rate));
      return value;
    },
  };
}
