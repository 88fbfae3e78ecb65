/** Converts the text of a CSV cell to a type. It refuses a text that could have two meanings. */
import { parseRecordJson } from "../../../collections/exact-json.ts";
import {
  BadValue,
  exactInteger,
  exactNumber,
  exactTime,
  type Reading,
  TOO_LONG,
} from "../../../collections/exact-values.ts";
import { isBase64 } from "../../../collections/tagged-json.ts";
import { checkSize, MAX_JSON_VALUES } from "../reader.ts";
import { optionText } from "./bad-lines.ts";

export type CellType =
  | "string"
  | "number"
  | "decimal-comma"
  | "integer"
  | "bigint"
  | "boolean"
  | "date"
  | "bytes"
  | "json";

/** Throws a `BadValue`. `name` is that of the column. */
export type Convert = (text: string, reading: Reading, name: string) => unknown;

const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/;
const INFINITY = /^[+-]?inf(inity)?$/i;
/** PostgreSQL's `bytea`. */
const HEX_BYTES = /^\\x[\da-f]*$/;
/** Where cells are separated by semicolons, such a point may well group thousands. */
const MAY_GROUP = /^[+-]?[1-9]\d{0,2}\.\d{3}$/;
const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...["true", "t", "yes", "1"].map((text) => [text, true] as const),
  ...["false", "f", "no", "0"].map((text) => [text, false] as const),
]);

export const CELL_TYPES: Readonly<Record<CellType, Convert>> = {
  string: (text) => text,
  number: (text, reading, name) => numberOf(text.trim(), reading, name),
  /** As `3,5`. */
  "decimal-comma": (text, reading, name) =>
    text.includes(".")
      ? wrong("is no number with a decimal comma: save it without separators of thousands")
      : numberOf(text.trim().replace(",", "."), reading, name),
  integer: (text) => safe(Number(exactInteger(text.trim()))),
  bigint: (text) => exactInteger(text.trim()),
  boolean: (text) => BOOLEANS.get(text.trim().toLowerCase()) ?? wrong("is neither true nor false"),
  date: (text, reading) => exactTime(text.trim(), reading),
  bytes(text) {
    if (isBase64(text)) return new Uint8Array(Buffer.from(text, "base64"));
    return HEX_BYTES.test(text) && text.length % 2 === 0
      ? new Uint8Array(Buffer.from(text.slice(2), "hex"))
      : wrong("is neither base64 nor hexadecimal as in \\x00ff");
  },
  json(text) {
    try {
      if (text.length > MAX_JSON_VALUES) checkSize(Buffer.from(text));
      return parseRecordJson(text);
    } catch (error) {
      return error instanceof SyntaxError
        ? wrong("is not JSON: export an array with to_json")
        : wrong(`is too large: a cell may have ${MAX_JSON_VALUES} JSON values`);
    }
  },
};

/** For bytes, unless the user has named their type. SQLite and DuckDB write a blob as its text. */
export const withoutBase64: Convert = (text, reading, name) =>
  text !== "" && isBase64(text)
    ? wrong(
        `may be base64 or the bytes themselves: if it is base64, add ${optionText("--types", `${name}=bytes`)}, and otherwise export it as base64 or as in \\x00ff`,
      )
    : CELL_TYPES.bytes(text, reading, name);

/** For numbers in a file with semicolons, unless the user has named their type. */
export const withoutGroups =
  (convert: Convert): Convert =>
  (text, reading, name) =>
    MAY_GROUP.test(text.trim())
      ? wrong(
          `may have a decimal point or a separator of thousands: if it is a point, add ${optionText("--types", `${name}=number`)}, and otherwise save it without separators`,
        )
      : convert(text, reading, name);

function numberOf(text: string, reading: Reading, name: string): number {
  if (NUMBER.test(text)) return exactNumber(text, reading);
  if (INFINITY.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const option = optionText("--types", `${name}=decimal-comma`);
  const advice = /^[+-]?\d+,\d+$/.test(text)
    ? `: for a decimal comma, add ${option}, and otherwise save it without separators of thousands`
    : /\d/.test(text)
      ? " such as -1234.5: save it without units and separators of thousands"
      : "";
  return wrong(`is not a number${advice}`);
}

const safe = (number: number): number =>
  Number.isSafeInteger(number) ? number : wrong(`${TOO_LONG}: use a bigint or a string`);

function wrong(problem: string): never {
  throw new BadValue(problem);
}
