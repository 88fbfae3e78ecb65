/** String functions. Signatures that end in UTF8 count characters, the others bytes. */
import { keyFromBytes, keyToBytes } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { MAX_RESULT_BYTES, resultTooLarge } from "../evaluation/context.ts";
import type { Call, Evaluator, Signature, Signatures } from "../expression/expression.ts";
import {
  argument,
  argumentType,
  argumentsFrom,
  binary,
  signature,
  ternary,
  unary,
} from "../expression/signature.ts";
import { changeCase, decodeText, encodeText } from "../text/charset.ts";
import type { LetterCase } from "../text/charset.ts";
import { indexOf } from "../text/search.ts";
import {
  TextBuilder,
  characterCount,
  characterOffset,
  characterSize,
  trimTrailingSpaces,
  upperHex,
  wellFormed,
} from "../text/utf8.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import { addInts, asSigned, asUnsigned } from "../types/integer.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";

/** What a position in a string counts. */
interface Unit {
  readonly count: (s: Bytes) => number;
  readonly slice: (s: Bytes, start: number, end: number) => Bytes;
}

const BYTE: Unit = { count: (s) => s.length, slice: (s, start, end) => s.slice(start, end) };
const CHARACTER: Unit = {
  count: characterCount,
  slice: (s, start, end) => wellFormed(s.slice(characterOffset(s, start), characterOffset(s, end))),
};
const MAX_SPACES = 16 * 1024 * 1024;
const REPLACEMENT_WORK = 32;

export const STRINGS: Signatures = {
  ...positional("", BYTE),
  ...positional("UTF8", CHARACTER),
  Length: unary("bytes", "int", (s) => s.length),
  BitLength: unary("bytes", "int", (s) => 8 * s.length),
  ASCII: unary("bytes", "int", (s) => (s === "" ? 0 : s.charCodeAt(0))),
  Upper: unary("bytes", "bytes", (s) => s),
  Lower: unary("bytes", "bytes", (s) => s),
  UpperUTF8: letterCase("upper"),
  LowerUTF8: letterCase("lower"),
  LTrim: unary("bytes", "bytes", (s) => s.replace(/^ +/, "")),
  RTrim: unary("bytes", "bytes", trimTrailingSpaces),
  Reverse: unary("bytes", "bytes", (s) => keyFromBytes(keyToBytes(s as Key).reverse())),
  ReverseUTF8: unary("bytes", "bytes", (s) => reverseCharacters(wellFormed(s))),
  Concat: signature("bytes", concat),
  ConcatWS: signature("bytes", concatWithSeparator),
  Replace: ternary("bytes", "bytes", "bytes", "bytes", replace),
  Space: unary("int", "bytes", (n, { context }) => {
    const count = Math.max(0, Number(asSigned(n)));
    if (count > MAX_RESULT_BYTES) return resultTooLarge(context, "space");
    if (count > MAX_SPACES) return null;
    context.budget.charge(count);
    return " ".repeat(count);
  }),
  HexIntArg: unary("int", "bytes", (n) => asUnsigned(n).toString(16).toUpperCase()),
  HexStrArg: unary("bytes", "bytes", (s, { context }) =>
    2 * s.length > MAX_RESULT_BYTES ? resultTooLarge(context, "hex") : upperHex(s),
  ),
  ToBinary: unary("bytes", "bytes", (s, call) =>
    encodeText(s, argumentType(call, 0).charset, call.context.ports),
  ),
  FromBinary: unary("bytes", "bytes", fromBinary),
};

function positional(suffix: string, unit: Unit): Signatures {
  const substring = (s: Bytes, position: Int, length: Int): Bytes => {
    const signed = Number(asSigned(position));
    const start = signed < 0 ? signed + unit.count(s) : signed - 1;
    if (start < 0 || start >= s.length) return "";
    // In TiDB the end wraps around at 64 bits, which leaves nothing.
    const end = Number(asSigned(addInts(start, length)));
    return end <= start ? "" : unit.slice(s, start, end);
  };
  return {
    [`CharLength${suffix}`]: unary("bytes", "int", unit.count),
    [`Substring2Args${suffix}`]: binary("bytes", "int", "bytes", (s, position) =>
      substring(s, position, s.length),
    ),
    [`Substring3Args${suffix}`]: ternary("bytes", "int", "int", "bytes", substring),
    [`Right${suffix}`]: binary("bytes", "int", "bytes", (s, n) =>
      unit.slice(s, Math.max(0, unit.count(s) - Number(asSigned(n))), s.length),
    ),
  };
}

function letterCase(to: LetterCase): Signature {
  return unary("bytes", "bytes", (s, call) =>
    changeCase(s, to, argumentType(call, 0).charset, call.context.ports),
  );
}

function reverseCharacters(s: Bytes): Bytes {
  const result = new Uint8Array(s.length);
  for (let at = 0; at < s.length;) {
    const size = characterSize(s, at);
    for (let i = 0; i < size; i++) result[s.length - at - size + i] = s.charCodeAt(at + i);
    at += size;
  }
  return keyFromBytes(result);
}

function concat(call: Call): Evaluator<"bytes"> {
  const pieces = argumentsFrom(call, 0, "bytes");
  return (columns, row) => {
    let result = "";
    for (const at of pieces) {
      const piece = at(columns, row);
      if (piece === null) return null;
      result += piece;
      if (result.length > MAX_RESULT_BYTES) return resultTooLarge(call.context, "concat");
    }
    return result;
  };
}

function concatWithSeparator(call: Call): Evaluator<"bytes"> {
  const separatorAt = argument(call, 0, "bytes");
  const pieces = argumentsFrom(call, 1, "bytes");
  return (columns, row) => {
    const separator = separatorAt(columns, row);
    if (separator === null) return null;
    let result: Bytes | undefined;
    for (const at of pieces) {
      const piece = at(columns, row);
      if (piece === null) continue;
      call.context.budget.charge(separator.length);
      result = result === undefined ? piece : result + separator + piece;
      if (result.length > MAX_RESULT_BYTES) return resultTooLarge(call.context, "concat_ws");
    }
    return result ?? "";
  };
}

function replace(s: Bytes, from: Bytes, to: Bytes, { context }: Call): Bytes | null {
  if (from === "") return s;
  const result = new TextBuilder();
  let start = 0;
  const { budget } = context;
  for (let at = indexOf(s, from, 0, budget); at >= 0; at = indexOf(s, from, start, budget)) {
    budget.charge(REPLACEMENT_WORK + to.length);
    const piece = s.slice(start, at) + to;
    start = at + from.length;
    if (result.length + piece.length + s.length - start > MAX_RESULT_BYTES)
      return resultTooLarge(context, "replace");
    result.append(piece);
  }
  return result.finish() + s.slice(start);
}

function fromBinary(s: Bytes, { type, context }: Call): Bytes {
  const text = decodeText(s, type.charset, context.ports);
  if (text !== undefined) return text;
  const shown = s.slice(0, 6).replace(/[^ -~]/g, (byte) => `\\x${upperHex(byte)}`);
  throw new SqlError(
    ErrorCode.CannotConvertString,
    `Cannot convert string '${shown}${s.length > 6 ? "..." : ""}' from binary to ${type.charset}`,
  );
}
