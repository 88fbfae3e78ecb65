/** TiDB's fifteen collations. Sort keys have the bytes that TiDB writes into indexes. */
import type { ChineseCharset, EvalPorts, WeightTable } from "../expression/ports.ts";
import { invalid } from "../types/errors.ts";
import type { Bytes } from "../types/value.ts";
import {
  characterSize,
  codePointAt,
  isValidUtf8,
  mapCharacters,
  trimTrailingSpaces,
  validPrefix,
} from "./utf8.ts";

export interface Collation {
  readonly compare: (a: Bytes, b: Bytes) => number;
  readonly sortKey: (s: Bytes) => Bytes;
  /** The work of `compare`, and of `sortKey` for each byte. */
  readonly compareWork: (a: Bytes, b: Bytes) => number;
  readonly byteWork: number;
  /** Whether trailing spaces are ignored. */
  readonly padded: boolean;
  /** Whether the sort key is the string itself, apart from padding. */
  readonly binary: boolean;
  readonly caseInsensitive: boolean;
  /** Whether LIKE takes each byte as a character. */
  readonly matchesBytes: boolean;
  /** Equality in LIKE, of two different code points. */
  readonly equivalent: (a: number, b: number) => boolean;
}

const compareKeys = (a: Bytes, b: Bytes): number => (a === b ? 0 : a < b ? -1 : 1);

/** The work of looking up the weights of characters, per byte. */
const WEIGHT_WORK = 24;
const workOfKeys = (a: Bytes, b: Bytes): number => WEIGHT_WORK * (a.length + b.length);
const workOfPrefix = (a: Bytes, b: Bytes): number =>
  a.length + b.length + WEIGHT_WORK * Math.min(a.length, b.length);

const UNPADDED: Collation = {
  compare: compareKeys,
  sortKey: (s) => s,
  compareWork: (a, b) => a.length + b.length,
  byteWork: 1,
  padded: false,
  binary: true,
  caseInsensitive: false,
  matchesBytes: false,
  equivalent: () => false,
};
const BINARY: Collation = { ...UNPADDED, matchesBytes: true };
const PADDED: Collation = {
  ...UNPADDED,
  compare: (a, b) => compareKeys(trimTrailingSpaces(a), trimTrailingSpaces(b)),
  sortKey: trimTrailingSpaces,
  padded: true,
};

const SPACE = 0x20;

/**
 * The order of `bytes[start, end)` and `other` in every `binary` collation, as -1 or 1, if the
 * first byte in which they differ decides it. Otherwise 0: that byte may be padding, or there is
 * none.
 */
export function orderByFirstDifference(
  bytes: Uint8Array,
  start: number,
  end: number,
  other: Bytes,
): number {
  for (let i = 0, most = Math.min(end - start, other.length); i < most; i++) {
    const ours = bytes[start + i]!;
    const theirs = other.charCodeAt(i);
    if (ours !== theirs) return Math.max(ours, theirs) === SPACE ? 0 : ours < theirs ? -1 : 1;
  }
  return 0;
}

/** An id that is not negative means that TiDB's new collations are off: all compare as bytes. */
export function collationOf(wireId: number, ports: EvalPorts): Collation {
  if (wireId >= 0) return UNPADDED;
  switch (-wireId) {
    case 63:
      return BINARY;
    case 309: // utf8mb4_0900_bin
      return UNPADDED;
    case 46: // utf8mb4_bin
    case 47: // latin1_bin
    case 65: // ascii_bin
    case 83: // utf8_bin
      return PADDED;
    case 33:
    case 45:
      return weighted("general_ci", ports);
    case 192:
    case 224:
      return weighted("unicode_ci", ports);
    case 255:
      return weighted("0900_ai_ci", ports);
    case 28:
      return weighted("gbk_chinese_ci", ports);
    case 248:
      return weighted("gb18030_chinese_ci", ports);
    case 87:
      return encoded("gbk", ports);
    case 249:
      return encoded("gb18030", ports);
    default:
      throw invalid(`collation ${-wireId} is not supported`);
  }
}

function encoded(name: ChineseCharset, ports: EvalPorts): Collation {
  const { encode } = ports.charset(name);
  const sortKey = (s: Bytes): Bytes =>
    mapCharacters(trimTrailingSpaces(s), (point) => encode(point) ?? "?");
  return {
    ...PADDED,
    compare: (a, b) => compareKeys(sortKey(a), sortKey(b)),
    sortKey,
    compareWork: workOfKeys,
    byteWork: WEIGHT_WORK,
    binary: false,
    matchesBytes: name === "gb18030",
  };
}

function weighted(table: WeightTable, ports: EvalPorts): Collation {
  const weight = ports.weights(table);
  const padded = table !== "0900_ai_ci";
  const trim = padded ? trimTrailingSpaces : (s: Bytes): Bytes => s;
  const sortKey = (s: Bytes): Bytes => mapCharacters(validPrefix(trim(s)), weight);
  const expands = table === "unicode_ci" || table === "0900_ai_ci";
  // In unicode_ci, LIKE equates no supplementary characters and none of more than four weights.
  const matchable = (point: number): boolean =>
    table !== "unicode_ci" || (point <= 0xffff && weight(point).length <= 8);
  return {
    compare: expands
      ? (a, b) => compareExpanded(a, b, sortKey)
      : (a, b) => compareCharacters(trim(a), trim(b), weight),
    sortKey,
    compareWork: expands ? workOfKeys : workOfPrefix,
    byteWork: WEIGHT_WORK,
    padded,
    binary: false,
    caseInsensitive: true,
    matchesBytes: false,
    equivalent: (a, b) => weight(a) === weight(b) && matchable(a) && matchable(b),
  };
}

/** In TiDB, strings that agree up to an invalid byte are equal. */
function compareExpanded(a: Bytes, b: Bytes, sortKey: (s: Bytes) => Bytes): number {
  const [x, y] = [sortKey(a), sortKey(b)];
  if ((y.startsWith(x) && !isValidUtf8(a)) || (x.startsWith(y) && !isValidUtf8(b))) return 0;
  return compareKeys(x, y);
}

/** Each character has one weight, which compares as a big-endian number. */
function compareCharacters(a: Bytes, b: Bytes, weight: (codePoint: number) => Bytes): number {
  let [i, j] = [0, 0];
  while (i < a.length && j < b.length) {
    const m = characterSize(a, i);
    const n = characterSize(b, j);
    if ((m === 1 && a.charCodeAt(i) >= 0x80) || (n === 1 && b.charCodeAt(j) >= 0x80)) return 0;
    const x = weight(codePointAt(a, i, m));
    const y = weight(codePointAt(b, j, n));
    if (x !== y) return Math.sign(x.length - y.length) || compareKeys(x, y);
    i += m;
    j += n;
  }
  return Math.sign(a.length - i - (b.length - j));
}
