/** Generates the same schemas in Zod, Valibot and ArkType, and inputs for them. */
import { createHash } from "node:crypto";
import { type } from "arktype";
import * as fc from "fast-check";
import * as v from "valibot";
import { z } from "zod";
import type { StandardSchema } from "../../../client/index.ts";

type Base = "string" | "number" | "date";

/** The same constructs in each library. */
interface Library {
  readonly base: (base: Base) => any;
  readonly unknown: () => any;
  readonly instance: (Class: any) => any;
  readonly transform: (schema: any, convert: (input: any) => unknown) => any;
  /** The result can be used only as a field. */
  readonly withDefault: (schema: any, make: () => unknown) => any;
  readonly array: (item: any) => any;
  /** It removes unknown fields. */
  readonly object: (fields: Record<string, any>) => any;
}

export const LIBRARIES: Record<string, Library> = {
  zod: {
    unknown: () => z.unknown(),
    instance: (Class) => z.instanceof(Class),
    base: (base) => ({ string: z.string(), number: z.number(), date: z.date() })[base],
    transform: (schema, convert) => schema.transform(convert),
    withDefault: (schema, make) => schema.default(make),
    array: (item) => z.array(item),
    object: (fields) => z.object(fields),
  },
  valibot: {
    unknown: () => v.unknown(),
    instance: (Class) => v.instance(Class),
    base: (base) => ({ string: v.string(), number: v.number(), date: v.date() })[base],
    transform: (schema, convert) => v.pipe(schema, v.transform(convert)),
    withDefault: (schema, make) => v.optional(schema, make),
    array: (item) => v.array(item),
    object: (fields) => v.object(fields),
  },
  arktype: {
    unknown: () => type.raw("unknown"),
    instance: (Class) => type.instanceOf(Class),
    base: (base) => type.raw(base === "date" ? "Date" : base),
    transform: (schema, convert) => schema.pipe((input: unknown) => convert(input)),
    withDefault: (schema, make) => schema.default(make),
    array: (item) => item.array(),
    object: (fields) => type.raw({ "+": "delete", ...fields }),
  },
};

/** Inputs that the schema removes or replaces contain this. */
export const SECRET = "SECRET";
let counter = 0;

/** Salts and default ids count up from `value`. */
export function setCounter(value: number): void {
  counter = value;
}

interface Shape {
  readonly name: string;
  readonly build: (library: Library) => any;
  readonly input: fc.Arbitrary<unknown>;
}

const word = fc.stringMatching(/^[a-z]{1,5}$/);
const secret = word.map((text) => `${SECRET},${text}`);
const number = fc.integer({ min: -5, max: 500 });
const date = fc.date({ noInvalidDate: true });

const plain = (base: Base, input: Shape["input"]): Shape => ({
  name: base,
  build: (library) => library.base(base),
  input,
});

const made = (name: string, base: Base, input: Shape["input"], by: (x: any) => unknown): Shape => ({
  name,
  build: (library) => library.transform(library.base(base), by),
  input,
});

const drawn = (base: Base, make: () => unknown): Shape => ({
  name: `default ${base}`,
  build: (library) => library.withDefault(library.base(base), make),
  input: fc.constant(undefined),
});

const LEAVES = [
  plain("string", word),
  plain("number", number),
  plain("date", date),
  made("hash", "string", secret, (text) => createHash("md5").update(text).digest("hex")),
  made("split", "string", secret, (text) => text.toLowerCase().split(",")),
  made("lower", "string", secret, (text) => text.toLowerCase()),
  made("length", "string", secret, (text) => text.length),
  made("set", "string", secret, (text) => new Set(text.toLowerCase())),
  made("map", "string", secret, (text) => new Map([[text.length, new Date(1)]])),
  made("bytes", "string", secret, (text) => Uint8Array.of(text.length)),
  made("url", "string", word, (text) => new URL(`https://example.com/${text}`)),
  made(
    "parse",
    "string",
    word.map((a) => JSON.stringify({ a })),
    (text) => JSON.parse(text),
  ),
  made("salted", "string", secret, () => `salt ${++counter}`),
  made("cents", "number", number, (euros) => euros * 100),
  made("bigint", "number", number, (n) => BigInt(n) << 70n),
  made("infinity", "number", number, (n) => n / 0),
  made("to date", "number", number, (ms) => new Date(ms)),
  made("from date", "date", date, (at) => at.getTime()),
  made("now", "number", number, () => Date.now()),
];

const DEFAULTS = [
  drawn("string", () => `id ${++counter}`),
  drawn("date", () => new Date()),
  drawn("number", () => Date.now()),
];

export function objectOf(fields: readonly Shape[], more?: (library: Library) => object): Shape {
  const named = <T>(of: (field: Shape) => T): Record<string, T> =>
    Object.fromEntries(fields.map((field, i) => [`f${i}`, of(field)]));
  return {
    name: `{${fields.map(({ name }) => name).join(", ")}}`,
    build: (library) =>
      library.object({ ...named((field) => field.build(library)), ...more?.(library) }),
    input: fc
      .record({ ...named((field) => field.input), unknown: secret })
      .map((all) => Object.fromEntries(Object.entries(all).filter(([, x]) => x !== undefined))),
  };
}

const arrayOf = (item: Shape): Shape => ({
  name: `[${item.name}]`,
  build: (library) => library.array(item.build(library)),
  input: fc.array(item.input, { maxLength: 3 }),
});

const renamed = (inner: Shape): Shape => ({
  name: `renamed ${inner.name}`,
  build: (library) => library.transform(inner.build(library), ({ f0 }) => ({ first: f0 })),
  input: inner.input,
});

const { fields: anyFields } = fc.letrec<{ shape: Shape; fields: Shape[] }>((tie) => ({
  shape: fc.oneof(
    { maxDepth: 2 },
    { weight: 8, arbitrary: fc.constantFrom(...LEAVES) },
    tie("shape").map(arrayOf),
    tie("fields").map((fields) => objectOf(fields)),
    tie("fields").map((fields) => renamed(objectOf(fields))),
  ),
  fields: fc.array(fc.oneof(tie("shape"), tie("shape"), fc.constantFrom(...DEFAULTS)), {
    minLength: 1,
    maxLength: 4,
  }),
}));

export const anyCase: fc.Arbitrary<{ fields: Shape[]; input: unknown }> = anyFields.chain(
  (fields) =>
    objectOf(fields).input.map((input) => ({
      fields,
      input,
      [fc.toStringMethod]: () => `${objectOf(fields).name} of ${fc.stringify(input)}`,
    })),
);

/** Records the schema's outputs. */
export function observed(schema: StandardSchema, outputs: unknown[]): StandardSchema {
  const validate = (value: unknown): unknown => {
    const result = schema["~standard"].validate(value) as { value?: unknown };
    outputs.push(result.value);
    return result;
  };
  return { "~standard": { version: 1, validate } };
}

interface InPlace {
  readonly input: (n: number) => unknown;
  readonly convert: (value: any) => unknown;
}

const inPlace = <Value>(
  input: (n: number) => Value,
  change: (value: Value) => unknown,
): InPlace => ({
  input,
  convert(value) {
    change(value);
    return value;
  },
});

/** Transforms that change their argument and return it. */
export const IN_PLACE: readonly InPlace[] = [
  inPlace(
    (price) => ({ price }),
    (item) => (item.price *= 100),
  ),
  inPlace(
    (n) => ({ n, secret: SECRET }),
    (item) => Reflect.deleteProperty(item, "secret"),
  ),
  inPlace(
    (n) => ({ items: [{ n }] }),
    ({ items }) => items.push({ n: 1 }),
  ),
  inPlace(
    (n) => [n, -1],
    (list) => list.reverse(),
  ),
  inPlace(
    (n) => new Date(n * 1e11),
    (day) => day.setUTCDate(day.getUTCDate() + 30),
  ),
  inPlace(
    (n) => new Set([-n]),
    (set) => set.add(set.size),
  ),
  inPlace(
    (n) => new Map([["n", n]]),
    (map) => map.set("n", map.get("n")! + 1),
  ),
  inPlace(
    (n) => Uint8Array.of(n),
    (bytes) => (bytes[0]! += 1),
  ),
  inPlace(
    (n) => new URL(`https://example.com/${n}`),
    (url) => url.searchParams.append("a", "b"),
  ),
];
