/**
 * The fields that ordinary rows use, in four libraries of schemas, and valid and invalid inputs.
 */
import { type } from "arktype";
import * as fc from "fast-check";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";

export const LIBRARIES = ["zod", "zod3", "valibot", "arktype"] as const;
type Library = (typeof LIBRARIES)[number];

export interface Shape {
  readonly name: string;
  /** In the order of `LIBRARIES`. */
  readonly builders: readonly (() => any)[];
  /** Makes the value, so that each write gets objects of its own. */
  readonly input: fc.Arbitrary<() => unknown>;
}

export const schemaOf = ({ builders }: Shape, library: Library): any =>
  builders[LIBRARIES.indexOf(library)]!();

/** A default that is drawn twice shows in the stored bytes. */
export const ids = { last: 0 };
export const nextId = (): string => `id ${++ids.last}`;

export const NOW: number = Date.UTC(2031, 1, 3);
export const now = (): Date => new Date(NOW);
const [earlier, later] = [new Date(NOW - 1000), new Date(NOW + 1000)];
export const oneOf = (...values: unknown[]): Shape["input"] =>
  fc.constantFrom(...values.map((value) => () => structuredClone(value)));
export const shape = (
  name: string,
  input: Shape["input"],
  ...builders: Shape["builders"]
): Shape => ({
  name,
  input,
  builders,
});

class Point {
  readonly x = 1;
}
class Day extends Date {}
class List extends Array {}

const text = oneOf(
  "a",
  "",
  " B ",
  "é😀\ufeff",
  "\ud800",
  "2031-02-03T00:00:00.000Z",
  "x".repeat(300),
);
const number = oneOf(0, -0, 7, -1.5, 2 ** 53, NOW);
const date = oneOf(new Date(0), new Date(NOW), new Date(-1e14));

export const anyValue: Shape["input"] = fc.oneof(
  text,
  number,
  date,
  oneOf(undefined, null, true, NaN, -Infinity, 5n, 2n ** 70n, new Date(NaN), {}, [], [undefined]),
  oneOf(new Set([1]), new Map([["a", new Date(1)]]), /a/u, Uint8Array.of(1), Float32Array.of(1)),
  oneOf({ a: undefined }, { a: [{ b: new Date(5) }] }, { toJSON: 1 }, { callee: 1 }, Object(1)),
  fc.constantFrom<() => unknown>(
    () => new Point(),
    () => new Day(5),
    () => List.of(1),
    () => Buffer.of(1),
    () => new URL("https://example.com/"),
    () => String,
    () => Symbol("a"),
    () => ({ toJSON: () => new Map() }),
    () => Object.assign(Object.create(null), { a: 1 }),
    () => Object.assign(new Date(5), { toJSON: () => NaN }),
    () => JSON.parse('{"__proto__":{"a":1}}'),
    () => Array.from({ length: 40 }).reduce((inner) => [inner], new Date(5)),
  ),
);

export const ark = (definition: unknown): any => type.raw(definition);
const twice = (value: string): string => `${value}!`;
const isShort = (value: string): boolean => value.length < 100;

export const LEAVES: readonly Shape[] = [
  shape("string", text, z.string, z3.string, v.string, () => ark("string")),
  shape("number", number, z.number, z3.number, v.number, () => ark("number")),
  shape("date", date, z.date, z3.date, v.date, () => ark("Date")),
  shape("bigint", oneOf(1n, -(2n ** 70n)), z.bigint, z3.bigint, v.bigint, () => ark("bigint")),
  shape("unknown", anyValue, z.unknown, z3.unknown, v.unknown, () => ark("unknown")),
  shape(
    "bytes",
    oneOf(Uint8Array.of(0, 255)),
    () => z.instanceof(Uint8Array),
    () => z3.instanceof(Uint8Array),
    () => v.instance(Uint8Array),
    () => type.instanceOf(Uint8Array),
  ),
  shape(
    "set",
    oneOf(new Set([new Date(1)])),
    () => z.set(z.date()),
    () => z3.set(z3.date()),
    () => v.set(v.date()),
    () => ark("Set"),
  ),
  shape(
    "trimmed",
    text,
    () => z.string().trim(),
    () => z3.string().trim(),
    () => v.pipe(v.string(), v.trim()),
    () => ark("string.trim"),
  ),
  shape(
    "url",
    oneOf(" https://example.com/a", "https://example.com"),
    z.url,
    () => z3.string().url(),
    () => v.pipe(v.string(), v.url()),
    () => ark("string.url"),
  ),
  shape(
    "checked",
    text,
    () => z.string().refine(isShort),
    () => z3.string().refine(isShort),
    () => v.pipe(v.string(), v.check(isShort)),
    () => ark("string").narrow(isShort),
  ),
  shape(
    "appended",
    text,
    () => z.string().overwrite(twice),
    () => z3.string().transform(twice),
    () => v.pipe(v.string(), v.transform(twice)),
    () => ark("string").pipe(twice),
  ),
  shape(
    "coerced date",
    fc.oneof(date, text),
    () => z.coerce.date(),
    () => z3.coerce.date(),
    () => v.pipe(v.unknown(), v.toDate()),
    () => ark("Date").or("string.date.parse"),
  ),
  shape(
    "coerced bigint",
    oneOf(1n, "2", -(2n ** 70n)),
    () => z.coerce.bigint(),
    () => z3.coerce.bigint(),
    () => v.pipe(v.unknown(), v.toBigint()),
    () => ark("bigint"),
  ),
  shape(
    "text or date",
    fc.oneof(date, text),
    () => z.string().or(z.date()),
    () => z3.string().or(z3.date()),
    () => v.union([v.string(), v.date()]),
    () => ark("string | Date"),
  ),
  shape(
    "fallback",
    fc.oneof(date, text),
    () => z.date().catch(now),
    () => z3.date().catch(now),
    () => v.fallback(v.date(), now),
    () => ark("unknown").pipe((one: unknown) => (one instanceof Date ? one : now())),
  ),
  shape(
    "recent date",
    oneOf(now()),
    () => z.date().min(earlier),
    () => z3.date().min(earlier),
    () => v.pipe(v.date(), v.minValue(earlier)),
    () => ark("Date").atOrAfter(earlier),
  ),
  shape(
    "future date",
    oneOf(later),
    () => z.date().min(later),
    () => z3.date().min(later),
    () => v.pipe(v.date(), v.minValue(later)),
    () => ark("Date").atOrAfter(later),
  ),
  shape(
    "clock",
    oneOf("a"),
    () => z.string().overwrite(() => now().toISOString()),
    () => z3.string().transform(now),
    () => v.pipe(v.string(), v.transform(now)),
    () => ark("string").pipe(now),
  ),
];
