/** LIKE and the REGEXP functions. Each call keeps the last pattern that it compiled. */
import type { EvalBudget } from "../evaluation/budget.ts";
import { MAX_RESULT_BYTES, resultTooLarge } from "../evaluation/context.ts";
import type { Call, Evaluator, Signatures } from "../expression/expression.ts";
import type { Regexp, RegexpMatch } from "../expression/ports.ts";
import { argument, prepared, signature, ternary } from "../expression/signature.ts";
import { COPY, TEXT, workOf } from "../evaluation/work.ts";
import { collationOf } from "../text/collation.ts";
import { compileLike } from "../text/like.ts";
import { TextBuilder, bytesOf, characterCount, characterOffset, textOf } from "../text/utf8.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import type { Kind } from "../types/field-type.ts";
import { asSigned } from "../types/integer.ts";
import type { Bytes, Columns, Value } from "../types/value.ts";

/** The arguments of a REGEXP function for one row. */
interface Search {
  readonly subject: Bytes;
  readonly regexp: Regexp;
  /** The integer arguments that were given, starting with position and occurrence. */
  readonly numbers: readonly number[];
}

const MAX_PATTERN_BYTES = 64 * 1024;
/** All regular expressions of a request share this limit. */
const MAX_COMPILED_BYTES = 32 << 20;
const MAX_CACHE_BYTES = 16 << 20;
/** The work of appending one piece of a replacement. */
const PIECE_WORK = 64;

export const PATTERNS: Signatures = {
  LikeSig: prepared("int", ({ type, context }) => {
    const collation = collationOf(type.collate, context.ports);
    const compile = cacheLast((pattern, escape: number) =>
      compileLike(pattern, escape, collation, context.budget),
    );
    return ternary("bytes", "bytes", "int", "int", (s, pattern, escape) =>
      Number(compile(pattern, Number(escape) & 0xff)(s)),
    );
  }),
  RegexpLikeSig: signature("int", (call) =>
    searching<"int">(call, 2, 2, ({ subject, regexp }) => Number(regexp.test(textOf(subject)))),
  ),
  RegexpSubstrSig: signature("bytes", (call) => searching<"bytes">(call, 2, 4, matchedText)),
  RegexpInStrSig: signature("int", (call) => searching<"int">(call, 2, 5, matchedPosition)),
  RegexpReplaceSig: signature("bytes", (call) => {
    const templateAt = argument(call, 2, "bytes");
    // As in TiDB, a constant NULL comes before an error in the pattern.
    if (call.args[2]?.constant === null) return () => null;
    return searching<"bytes">(call, 3, 5, (search, columns, row) => {
      const template = templateAt(columns, row);
      if (template === null) return null;
      return (
        replaceMatches(search, template, call.context.budget) ??
        resultTooLarge(call.context, "regexp_replace")
      );
    });
  }),
};

/** The optional arguments are integers from `firstNumber` on, then the match type. */
function searching<K extends Kind>(
  call: Call,
  firstNumber: number,
  matchTypeIndex: number,
  apply: (search: Search, columns: Columns, row: number) => Value<K>,
): Evaluator<K> {
  const [subjectAt, patternAt] = [argument(call, 0, "bytes"), argument(call, 1, "bytes")];
  const numbersAt = call.args
    .slice(firstNumber, matchTypeIndex)
    .map((_, i) => argument(call, firstNumber + i, "int"));
  const matchTypeAt: Evaluator<"bytes"> =
    call.args.length > matchTypeIndex ? argument(call, matchTypeIndex, "bytes") : () => "";
  const { budget } = call.context;
  let [bytes, cacheBytes] = [0, 0];
  const compile = cacheLast((pattern, matchType: Bytes) => {
    const regexp = compileRegexp(call, pattern, matchType);
    budget.patternBytes += regexp.bytes - bytes;
    ({ bytes } = regexp);
    if (budget.patternBytes > MAX_COMPILED_BYTES)
      throw regexpError(`Patterns need more than ${MAX_COMPILED_BYTES} bytes`);
    return regexp;
  });
  const countCache = (regexp: Regexp): void => {
    budget.patternCacheBytes -= cacheBytes;
    if (budget.patternCacheBytes + regexp.cacheBytes() > MAX_CACHE_BYTES) regexp.clearCache();
    cacheBytes = regexp.cacheBytes();
    budget.patternCacheBytes += cacheBytes;
  };
  return (columns, row) => {
    const subject = subjectAt(columns, row);
    const pattern = patternAt(columns, row);
    const matchType = matchTypeAt(columns, row);
    const given = numbersAt.map((at) => at(columns, row));
    if (subject === null || pattern === null || matchType === null || given.includes(null))
      return null;
    const numbers = given.map((n) => Number(asSigned(n ?? 0)));
    const regexp = compile(pattern, matchType);
    const result = apply({ subject, regexp, numbers }, columns, row);
    countCache(regexp);
    return result;
  };
}

function compileRegexp({ type, context }: Call, pattern: Bytes, matchType: Bytes): Regexp {
  if (pattern === "") throw regexpError("Empty pattern is invalid");
  if (pattern.length > MAX_PATTERN_BYTES)
    throw regexpError(`Pattern exceeds ${MAX_PATTERN_BYTES} bytes`);
  if (/[^icms]/.test(matchType)) throw regexpError("Invalid match type");
  // The last of "i" and "c" counts.
  const options =
    (collationOf(type.collate, context.ports).caseInsensitive ? "i" : "c") + matchType;
  const ignoresCase = options.lastIndexOf("i") > options.lastIndexOf("c");
  const flags =
    (ignoresCase ? "i" : "") + ["m", "s"].filter((flag) => options.includes(flag)).join("");
  const regexp = context.ports.regexp(
    (flags === "" ? "" : `(?${flags})`) + textOf(pattern),
    context.budget,
  );
  if ("error" in regexp) throw regexpError(regexp.error);
  return regexp;
}

function matchedText({
  subject,
  regexp,
  numbers: [position = 1, occurrence = 1],
}: Search): Bytes | null {
  const text = textOf(subject.slice(offsetOf(subject, position)));
  const [match] = nthMatch(regexp, text, occurrence);
  return match === undefined ? null : bytesOf(text.slice(match.start, match.end));
}

function matchedPosition({
  subject,
  regexp,
  numbers: [position = 1, occurrence = 1, side = 0],
}: Search): number {
  const text =
    subject === "" && position > 0 ? "" : textOf(subject.slice(offsetOf(subject, position)));
  if (side !== 0 && side !== 1)
    throw regexpError("Incorrect arguments to regexp_instr: return_option must be 1 or 0");
  const [match] = nthMatch(regexp, text, occurrence);
  if (match === undefined) return 0;
  return position + characterCount(bytesOf(text.slice(0, side === 0 ? match.start : match.end)));
}

/** Occurrence 0 replaces all matches. Undefined if the result is too large. */
function replaceMatches(
  { subject, regexp, numbers: [position = 1, occurrence = 0] }: Search,
  template: Bytes,
  budget: EvalBudget,
): Bytes | undefined {
  const offset = offsetOf(subject, position);
  const text = textOf(subject.slice(offset));
  // Pieces at odd indexes followed a backslash.
  const pieces = template.split(/\\(.?)/s);
  const result = new TextBuilder();
  result.append(subject.slice(0, offset));
  let copied = 0;
  for (const { start, end, group } of occurrence === 0
    ? regexp.matches(text)
    : nthMatch(regexp, text, occurrence)) {
    result.append(bytesOf(text.slice(copied, start)));
    copied = end;
    for (const [i, piece] of pieces.entries()) {
      const isGroup = i % 2 === 1 && /\d/.test(piece);
      const fragment = isGroup ? group(Number(piece)) : piece;
      if (fragment === undefined) throw regexpError("Substitution number is out of range");
      budget.charge(PIECE_WORK + workOf(fragment, isGroup ? TEXT : COPY));
      result.append(isGroup ? bytesOf(fragment) : fragment);
      if (result.length > MAX_RESULT_BYTES) return undefined;
    }
  }
  result.append(bytesOf(text.slice(copied)));
  return result.length > MAX_RESULT_BYTES ? undefined : result.finish();
}

function offsetOf(subject: Bytes, position: number): number {
  const offset = characterOffset(subject, position - 1);
  if (position === 1 || (position > 1 && offset < subject.length)) return offset;
  throw regexpError("Index out of bounds in regular expression search");
}

function nthMatch(regexp: Regexp, text: string, occurrence: number): [RegexpMatch] | [] {
  let count = 0;
  for (const match of regexp.matches(text)) if (++count >= occurrence) return [match];
  return [];
}

function cacheLast<Option, Result>(
  compile: (pattern: Bytes, option: Option) => Result,
): (pattern: Bytes, option: Option) => Result {
  let last: { pattern: Bytes; option: Option; result: Result } | undefined;
  return (pattern, option) => {
    if (last?.pattern !== pattern || last.option !== option)
      last = { pattern, option, result: compile(pattern, option) };
    return last.result;
  };
}

const regexpError = (reason: string): SqlError =>
  new SqlError(ErrorCode.Regexp, `Got error '${reason.slice(0, 64)}' from regexp`);
