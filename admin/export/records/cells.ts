/** Converts the text of a CSV cell to a type. It refuses a text that could have two meanings. */
import { parseRecordJson } from "../../collections/exact-json.ts";
import { isBase64, isDate } from "../../collections/tagged-json.ts";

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

/** Throws an `Error` that says what the text should be. */
export type Convert = (text: string) => unknown;

const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/;
/** No exponent: a spreadsheet saves a long integer with one, and without its last digits. */
const INTEGER = /^([+-]?\d+)(?:\.0*)?$/;
/** Where cells are separated by semicolons, such a point may well group thousands. */
const MAY_GROUP = /^[+-]?[1-9]\d{0,2}\.\d{3}$/;
const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...["true", "t", "yes", "1"].map((text) => [text, true] as const),
  ...["false", "f", "no", "0"].map((text) => [text, false] as const),
]);

export const CELL_TYPES: Readonly<Record<CellType, Convert>> = {
  string: (text) => text,
  number: (text) => numberOf(text.trim()),
  /** As `3,5`. */
  "decimal-comma": (text) =>
    text.includes(".")
      ? wrong("is no number with a decimal comma: save it without separators of thousands")
      : numberOf(text.trim().replace(",", ".")),
  integer: (text) => safe(Number(digitsOf(text))),
  bigint: (text) => BigInt(digitsOf(text)),
  boolean: (text) => BOOLEANS.get(text.trim().toLowerCase()) ?? wrong("is neither true nor false"),
  date: (text) => dateOf(text.trim()),
  bytes: (text) =>
    isBase64(text) ? new Uint8Array(Buffer.from(text, "base64")) : wrong("is not base64"),
  json: (text) => {
    try {
      return parseRecordJson(text);
    } catch {
      return wrong("is not JSON");
    }
  },
};

/** For numbers in a file with semicolons, unless the user has named their type. */
export const withoutGroups =
  (convert: Convert): Convert =>
  (text) =>
    MAY_GROUP.test(text.trim())
      ? wrong(
          "may have a decimal point or a separator of thousands: if it is a point, add --types COLUMN=number, and otherwise save it without separators",
        )
      : convert(text);

function numberOf(text: string): number {
  const number = Number(text);
  if (NUMBER.test(text) && Number.isFinite(number))
    return Number.isSafeInteger(number) || !INTEGER.test(text) || isExact(number, text)
      ? number
      : safe(number);
  const advice = /^[+-]?\d+,\d+$/.test(text)
    ? ": for a decimal comma, add --types COLUMN=decimal-comma, and otherwise save it without separators of thousands"
    : /\d/.test(text)
      ? " such as -1234.5: save it without units and separators of thousands"
      : "";
  return wrong(`is not a number${advice}`);
}

const isExact = (number: number, text: string): boolean => String(number) === text;

const safe = (number: number): number =>
  Number.isSafeInteger(number)
    ? number + 0
    : wrong("has more digits than a number holds: use a bigint or a string");

const digitsOf = (text: string): string =>
  INTEGER.exec(text.trim())?.[1] ??
  wrong(
    `is not an integer${/\d/.test(text) ? ": save all its digits, without units and separators" : ""}`,
  );

/** PostgreSQL writes a zone of whole hours as `+02`. */
function dateOf(text: string): Date {
  const whole = /:\d\d(\.\d+)?[+-]\d\d$/.test(text) ? `${text}:00` : text;
  if (isDate(whole)) return new Date(whole);
  if (isDate(`${text}Z`))
    return wrong("has no time zone: add Z for UTC, or an offset such as +02:00");
  return wrong("is not a date such as 2027-01-31 or 2027-01-31T14:30:00.000Z");
}

function wrong(problem: string): never {
  throw new Error(problem);
}
