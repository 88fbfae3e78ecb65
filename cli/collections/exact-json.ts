/**
 * Reads JSON that programs in other languages write: numbers that `JSON.parse` would round, times
 * in any form of ISO 8601, and the wrappers of MongoDB's Extended JSON. The schema decides what
 * each becomes.
 */
import { define, isPlain, type Path, pathText } from "../../client/typed/fields.ts";
import { gives, isSchema, type StandardSchema } from "../../client/typed/schema.ts";
import { childrenOf, optionsOf } from "../../client/typed/schema-structure.ts";
import {
  BadValue,
  exactInteger,
  exactNumber,
  exactTime,
  INTEGER,
  keepsDigits,
  type Reading,
  TIME,
} from "./exact-values.ts";

export interface JsonReading extends Reading {
  /** JavaScript prints a large number as an integer, but never a bigint. */
  readonly isFromJavaScript?: boolean;
}

/** A number of JSON that is beyond the safe integers, or has more digits than a double. */
export class LongNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A value within JSON that cannot be read. */
export class BadField extends Error {
  readonly path: Path;
  readonly text: string;
  override readonly cause: BadValue;

  constructor(path: Path, text: string, cause: BadValue) {
    super(`${pathText(path)}: ${JSON.stringify(text.slice(0, 60))} ${cause.message}`);
    [this.path, this.text, this.cause] = [path, text, cause];
  }
}

/** Finds each number that may be long, and some texts that look like one. */
const CANDIDATE = /(?:^|[:,[])\s*(-?(?=[\d.]{16}|[\d.]+[eE])\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)/g;
const MONGO_NUMBERS = ["$numberInt", "$numberLong", "$numberDouble", "$numberDecimal"];
const NOT_FINITE = /^(NaN|-?Infinity)$/;

/** `replace` gives what stands for each `LongNumber`. */
export function parseLongNumbers(text: string, replace: (source: string) => unknown): unknown {
  // A reviver makes `JSON.parse` several times slower.
  if (!text.matchAll(CANDIDATE).some(([, number]) => isLong(number!))) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) =>
    typeof value === "number" && isLong(context!.source!) ? replace(context!.source!) : value,
  );
}

/** For `valueFromJson`. */
export const parseRecordJson = (text: string): unknown =>
  parseLongNumbers(text, (source) => new LongNumber(source));

/** The text of a number, or of one of MongoDB's wrappers. Undefined for anything else. */
export function scalarText(json: unknown): string | undefined {
  if (json instanceof LongNumber) return json.text;
  const name = onlyName(json);
  if (name === undefined) return undefined;
  const content = (json as Record<string, unknown>)[name];
  const text = name === "$binary" && isPlain(content) ? content["base64"] : content;
  const isWrapper = name === "$oid" || name === "$binary" || MONGO_NUMBERS.includes(name);
  return isWrapper && typeof text === "string" ? text : undefined;
}

/** Replaces the foreign parts of `whole` in place, and leaves its tags. Throws a `BadField`. */
export function settled(
  schema: StandardSchema | undefined,
  whole: unknown,
  reading: JsonReading,
): unknown {
  const path: (string | number)[] = [];
  function visit(json: unknown, isLiteral: boolean = false): unknown {
    if (typeof json === "string" ? !TIME.test(json) : typeof json !== "object" || json === null)
      return json;
    const name = isLiteral ? undefined : onlyName(json);
    const content = name === undefined ? undefined : (json as Record<string, unknown>)[name];
    if (name === "$object") return { $object: visit(content, true) };
    const leaf = name === "$date" ? content : json;
    const text = typeof leaf === "string" ? leaf : isLiteral ? undefined : scalarText(leaf);
    if (text !== undefined) {
      try {
        if (name !== "$date") return leafOf(json, text, schemasAt(schema, path), reading);
        return typeof leaf === "string" ? exactTime(text, reading) : dateOfMs(text);
      } catch (error) {
        throw error instanceof BadValue ? new BadField(path, text, error) : error;
      }
    }
    if (!Array.isArray(json) && !isPlain(json)) return json;
    for (const step of Array.isArray(json) ? json.keys() : Object.keys(json)) {
      const field = (json as Record<string, unknown>)[step];
      path.push(step);
      const result = visit(field);
      if (result !== field) define(json as {}, step, result);
      path.pop();
    }
    return json;
  }
  return visit(whole);
}

const isLong = (text: string): boolean =>
  Math.abs(Number(text)) > Number.MAX_SAFE_INTEGER || !keepsDigits(text);

/** The name of an object's only field, if it begins with `$`. */
function onlyName(json: unknown): string | undefined {
  const names = isPlain(json) ? Object.keys(json) : [];
  return names.length === 1 && names[0]![0] === "$" ? names[0] : undefined;
}

/** The alternatives for the value at `path`. None if the schema does not describe it. */
function schemasAt(schema: StandardSchema | undefined, path: Path): StandardSchema[] {
  const children = (one: StandardSchema, name: string | number): unknown[] =>
    optionsOf(one)
      ?.filter(isSchema)
      .flatMap((option) => children(option, name)) ?? [childrenOf(one)?.(name)];
  return path.reduce<StandardSchema[]>(
    (all, name) => all.flatMap((one) => children(one, name)).filter(isSchema),
    schema === undefined ? [] : [schema],
  );
}

/** `json` is a time's text, a `LongNumber` or a wrapper, and `text` is its content. */
function leafOf(
  json: unknown,
  text: string,
  schemas: readonly StandardSchema[],
  reading: JsonReading,
): unknown {
  const keeps = (value: unknown): boolean => schemas.some((one) => gives(one, value, value));
  if (json instanceof LongNumber) return numberOf(text, keeps, reading);
  if (schemas.length === 0 || keeps(json)) return json;
  if (typeof json === "string") {
    // The day is near enough to the time to pass the bounds that the schema may have.
    const isWanted = [new Date(TIME.exec(text)![1]!), new Date(1e12)].some(keeps);
    return isWanted ? exactTime(text, reading) : json;
  }
  if (!MONGO_NUMBERS.includes(onlyName(json)!) || keeps(text)) return text;
  return NOT_FINITE.test(text) ? Number(text) : numberOf(text, keeps, reading);
}

function numberOf(text: string, keeps: (value: unknown) => boolean, reading: JsonReading): unknown {
  const number = Number(text);
  const takesNumber = keeps(number);
  if (INTEGER.exec(text)?.[1] !== text) {
    const wantsDigits =
      !takesNumber && Number.isInteger(number) && [BigInt(number), text].some(keeps);
    return wantsDigits ? exactInteger(text) : exactNumber(text, reading);
  }
  const big = BigInt(text);
  if (takesNumber !== keeps(big)) return takesNumber ? exactNumber(text, reading) : big;
  const isNumber =
    String(number) === text && (reading.isFromJavaScript === true || BigInt(number) === big);
  return isNumber ? number : big;
}

/** MongoDB writes a time outside the years 1970 to 9999 as Unix milliseconds. */
function dateOfMs(text: string): Date {
  const date = new Date(INTEGER.test(text) ? Number(text) : NaN);
  if (Number.isNaN(date.getTime())) throw new BadValue("is no time that a Date holds");
  return date;
}
