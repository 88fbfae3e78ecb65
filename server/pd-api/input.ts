/** Checks the parameters and JSON bodies of requests. A failure is a 400 that names the field. */
import { Key } from "../../engine/base/bytes.ts";
import { READERS } from "../config/kinds.ts";
import { HttpError } from "../../runtime/http/server.ts";
import type { HttpRequest } from "../../runtime/http/server.ts";

export type Fields = Readonly<Record<string, unknown>>;

export function badRequest(message: string): never {
  throw new HttpError(400, message);
}

export function notFound(what: string): never {
  throw new HttpError(404, `${what} not found`);
}

export function expected(name: string, kind: string, value: unknown): never {
  if (value === undefined || value === null) badRequest(`${name} is required`);
  let got = Array.isArray(value) ? "an array" : "an object";
  if (typeof value !== "object") got = JSON.stringify(value).slice(0, 80);
  return badRequest(`${name} must be ${kind}, got ${got}`);
}

export function bodyOf({ body }: HttpRequest): unknown {
  try {
    return JSON.parse(body, SURROGATE_ESCAPE.test(body) ? refuseSurrogates : undefined);
  } catch (error) {
    return badRequest(`the request body is not valid JSON: ${(error as Error).message}`);
  }
}

const SURROGATE_ESCAPE = /\\ud[89a-f]/i;

/** JSON can escape half of a surrogate pair, which the catalog's UTF-8 cannot store. */
function refuseSurrogates(key: string, value: unknown): unknown {
  for (const text of [key, value])
    if (typeof text === "string" && !text.isWellFormed())
      expected("a string", "valid Unicode", text);
  return value;
}

export const fieldsOf = (request: HttpRequest): Fields =>
  object(bodyOf(request), "the request body");

export const isObject = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

export const object = (value: unknown, name: string): Fields =>
  isObject(value) ? value : expected(name, "an object", value);

/** An object with no other fields than `known`: a misspelt field must not pass as a default. */
export function record<K extends string>(
  value: unknown,
  name: string,
  known: readonly K[],
): Readonly<Record<K, unknown>> {
  const fields = object(value, name);
  const unknown = Object.keys(fields).find((key) => !known.includes(key as K));
  if (unknown !== undefined)
    badRequest(`${name} has an unknown field ${unknown}; known: ${known.join(", ")}`);
  return fields;
}

export function durationMs(value: unknown, name: string): number {
  const read = READERS.duration(typeof value === "string" && value.length > 64 ? "" : value);
  return read.ok ? read.value : expected(name, read.expected, value);
}

/** Ignoring the parameter would make a temporary change permanent. */
export function refuseTtl(query: URLSearchParams): void {
  if (query.has("ttlSecond")) badRequest("temporary store limits (ttlSecond) are not supported");
}

export const string = (value: unknown, name: string): string =>
  typeof value === "string" ? value : expected(name, "a string", value);

/** Null and undefined are empty: Go encodes an empty slice as null. */
export function list<T>(value: unknown, name: string, item: (v: unknown, name: string) => T): T[] {
  const items = value ?? [];
  if (!Array.isArray(items)) expected(name, "an array", value);
  return items.map((each: unknown, i) => item(each, `${name}[${i}]`));
}

/** PD writes many booleans as strings. */
export function boolean(value: unknown, name: string): boolean {
  if (value === true || value === "true") return true;
  return value === false || value === "false" ? false : expected(name, "true or false", value);
}

/** Also from decimal digits, as in a path or query. */
export function number(value: unknown, name: string): number {
  const parsed = typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value;
  return typeof parsed === "number" && Number.isFinite(parsed)
    ? parsed
    : expected(name, "a number", value);
}

export function integer(value: unknown, name: string): number {
  const parsed = number(value, name);
  return Number.isSafeInteger(parsed) ? parsed : expected(name, "an integer", value);
}

export function unsigned(value: unknown, name: string): number {
  const parsed = integer(value, name);
  return parsed >= 0 ? parsed : expected(name, "0 or more", value);
}

export const oneOf = <T extends string>(value: unknown, name: string, choices: readonly T[]): T =>
  choices.find((choice) => choice === value) ??
  expected(name, `one of ${choices.join(", ")}`, value);

export function hexKey(value: unknown, name: string): Key {
  const digits = string(value, name);
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) expected(name, "in hex", value);
  return Key(Buffer.from(digits, "hex").toString("latin1"));
}

/** Decodes a query-escaped key byte by byte; `URLSearchParams` would read it as UTF-8. */
export const escapedKey = (escaped: string): Key =>
  Key(
    escaped
      .replaceAll("+", " ")
      .replace(/%([0-9a-f]{2})/gi, (_, byte: string) =>
        String.fromCharCode(Number.parseInt(byte, 16)),
      ),
  );

/** A key in the query: raw, or hex with `format=hex`. Empty if it is missing. */
export function queryKey({ target }: HttpRequest, name: string): Key {
  const pairs = target.slice(target.indexOf("?") + 1).split("&");
  const value = pairs.find((pair) => pair.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";
  return pairs.includes("format=hex") ? hexKey(value, name) : escapedKey(value);
}
