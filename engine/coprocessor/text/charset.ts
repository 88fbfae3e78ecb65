/** Conversion between UTF-8, in which TiDB holds all text, and a character set; letter case. */
import type { EvalPorts } from "../expression/ports.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import type { Bytes } from "../types/value.ts";
import {
  TextBuilder,
  characterSize,
  encodeCodePoint,
  isAscii,
  mapCharacters,
  upperHex,
  validPrefix,
} from "./utf8.ts";

export type LetterCase = "upper" | "lower";

/** Throws for a character that `charset` lacks. */
export function encodeText(s: Bytes, charset: string, ports: EvalPorts): Bytes {
  if (isAscii(s)) return s;
  const reject = (character: Bytes): never => {
    throw new SqlError(
      ErrorCode.InvalidCharacterString,
      `Invalid ${charset} character string: '${upperHex(character)}'`,
    );
  };
  if (charset === "gbk" || charset === "gb18030") {
    const { encode } = ports.charset(charset);
    return mapCharacters(s, (point) => encode(point) ?? reject(encodeCodePoint(point)));
  }
  if (decodeText(s, charset, ports) !== undefined) return s;
  const at = charset === "ascii" ? s.search(/[\x80-\xff]/) : validPrefix(s).length;
  return reject(s.slice(at, at + characterSize(s, at)));
}

/** Undefined if `s` is not valid in `charset`. TiDB accepts any bytes as latin1. */
export function decodeText(s: Bytes, charset: string, ports: EvalPorts): Bytes | undefined {
  if (isAscii(s)) return s;
  if (charset === "ascii") return undefined;
  if (charset === "utf8" || charset === "utf8mb4") return validPrefix(s) === s ? s : undefined;
  if (charset !== "gbk" && charset !== "gb18030") return s;
  const { decode } = ports.charset(charset);
  const result = new TextBuilder();
  for (let at = 0; at < s.length;) {
    const size = s.charCodeAt(at) < 0x80 ? 1 : s.charCodeAt(at + 1) < 0x40 ? 4 : 2;
    const point = decode(s.slice(at, at + size));
    if (point === undefined) return undefined;
    result.append(encodeCodePoint(point));
    at += size;
  }
  return result.finish();
}

export function changeCase(s: Bytes, to: LetterCase, charset: string, ports: EvalPorts): Bytes {
  if (isAscii(s)) return to === "upper" ? s.toUpperCase() : s.toLowerCase();
  if (charset === "gb18030") return mapCharacters(s, ports.gb18030Case(to));
  const gbk = charset === "gbk" ? ports.charset(charset) : undefined;
  return mapCharacters(s, (point) => {
    const other = simpleCase(point, to);
    // GBK has pinyin letters and two Roman numerals in one case only. TiDB leaves these alone,
    // except for the three letters from U+01F9 on.
    const kept =
      gbk?.encode(point) !== undefined &&
      gbk.encode(other) === undefined &&
      (point < 0x1f9 || point > 0x2af);
    return encodeCodePoint(kept ? point : other);
  });
}

/** Unicode's one-to-one mapping, derived from the full mapping that JavaScript offers. */
function simpleCase(point: number, to: LetterCase): number {
  const character = String.fromCodePoint(point);
  if (to === "lower") return character.toLowerCase().codePointAt(0)!;
  const upper = character.toUpperCase();
  if (upper.length === character.length) return upper.codePointAt(0)!;
  // Among the letters that expand, only Greek ones with a iota subscript have a single counterpart.
  return (
    [point + 8, point + 9].find(
      (title) => String.fromCodePoint(title).toLowerCase() === character,
    ) ?? point
  );
}
