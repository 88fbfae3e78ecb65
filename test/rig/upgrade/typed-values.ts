/**
 * Programs that store each form of a typed value. `make-typed-values.ts` runs them on the releases,
 * and keeps the bytes in `typed-values.json`.
 */
import { fileURLToPath } from "node:url";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import type { StandardSchema, SubspaceOptions } from "../../../client/index.ts";

export const FIXTURE: string = fileURLToPath(
  new URL("../../../../test/fixtures/releases/typed-values.json", import.meta.url),
);

/** The bytes are in Latin-1. */
export interface StoredForm {
  readonly program: string;
  readonly codec: "json" | "msgpack";
  readonly releases: string[];
  readonly bytes: string;
}

export interface Program {
  readonly schema?: StandardSchema;
  /** The other fields of the declaration. */
  readonly fields?: object;
  readonly input: unknown;
  /** What a read must return. */
  readonly expected: unknown;
  /** Set if the schema does not accept its own result. */
  readonly isReadOnly?: boolean;
  /** Set if releases after this one store only the fields of `output`. */
  readonly lastRelease?: string;
  /** The schema at the time of the read, if it has changed. */
  readonly laterSchema?: StandardSchema;
  /** The fields after the upgrade steps. Without them, the old declaration must read it. */
  readonly upgraded?: SubspaceOptions;
}

class Money {
  readonly cents: number;
  constructor(euros: number) {
    this.cents = euros * 100;
  }
}
class StorableMoney extends Money {
  toJSON(): number {
    return this.cents / 100;
  }
}

const at = new Date("2031-02-03T04:05:06.007Z");
const text = z.string();
const cents = (euros: number): number => euros * 100;
const inEuros = z.object({ name: text, price: z.number().transform(cents), at: z.date() });
const inCents = z.object({ name: text, price: z.int(), at: z.date() });
const ring = { input: { name: "ring", price: 3, at }, expected: { name: "ring", price: 300, at } };
const priced = z.object({ price: z.int() });
const price = { input: { price: 3 }, expected: { price: 300 } };
const taxed = (percent: number) =>
  z.object({ net: z.int() }).transform(({ net }) => ({ net, tax: (net * percent) / 100 }));
const invoice = z.object({ net: z.int(), tax: z.number() });
const stamped = (time: number) => z.object({ n: z.int() }).transform(({ n }) => ({ n, time }));
const member = z.object({ name: text, since: z.date().default(at) });
const builtIns = { at, big: 2n ** 70n, bytes: Uint8Array.of(0, 255), all: new Set([at]), no: NaN };
const withBuiltIns = z.object({
  at: z.date(),
  big: z.bigint(),
  bytes: z.instanceof(Uint8Array),
  all: z.set(z.date()),
  no: z.nan(),
});

/** The upgrade steps for a schema whose stored values may be inputs. */
const withInputs = (schema: StandardSchema, output: StandardSchema): SubspaceOptions => ({
  output,
  version: 1,
  migrations: {
    0: (input) => (schema["~standard"].validate(input) as { value: unknown }).value,
  },
});
const transforming = (schema: StandardSchema, output: StandardSchema) => ({
  schema,
  upgraded: withInputs(schema, output),
});
const unchanged = (value: unknown) => ({ input: value, expected: value });
const same = (old: unknown): unknown => old;

export const PROGRAMS: Readonly<Record<string, Program>> = {
  "no schema": unchanged({ name: "é😀", list: [1.5, null, 2 ** 40] }),
  "defaults and trim": {
    schema: z.object({ name: text.trim(), count: z.int().default(1) }),
    input: { name: " a " },
    expected: { name: "a", count: 1 },
  },
  "trim of ArkType": {
    schema: type({ name: "string.trim", count: "number = 1" }),
    input: { name: " a " },
    expected: { name: "a", count: 1 },
  },
  coercions: {
    schema: z.object({ at: z.coerce.date(), big: z.coerce.bigint(), n: z.coerce.number() }),
    input: { at: at.toJSON(), big: "5", n: "6" },
    expected: { at, big: 5n, n: 6 },
  },
  "built-in types": { schema: withBuiltIns, ...unchanged(builtIns) },
  "a required undefined field": {
    schema: v.object({ tries: v.number(), payload: v.undefinedable(v.number()) }),
    ...unchanged({ tries: 0, payload: undefined }),
  },
  "a transform": { ...transforming(inEuros, inCents), ...ring },
  "a transform of Zod": {
    ...transforming(z.object({ price: z.number().transform(cents) }), priced),
    ...price,
  },
  "a transform of Valibot": {
    ...transforming(v.object({ price: v.pipe(v.number(), v.transform(cents)) }), priced),
    ...price,
  },
  "a transform of ArkType": {
    ...transforming(type({ price: type("number").pipe(cents) }), priced),
    ...price,
  },
  "a transform to another type": {
    ...transforming(z.object({ on: z.stringbool() }), z.object({ on: z.boolean() })),
    input: { on: "yes" },
    expected: { on: true },
  },
  "a renamed field": {
    ...transforming(
      z.object({ name: text }).transform(({ name }) => ({ names: name.split(" ") })),
      z.object({ names: z.array(text) }),
    ),
    input: { name: "Ada King" },
    expected: { names: ["Ada", "King"] },
  },
  "a computed field": {
    schema: taxed(20),
    laterSchema: taxed(25),
    upgraded: { output: invoice, version: 1 },
    input: { net: 100 },
    expected: { net: 100, tax: 20 },
  },
  "a time from the clock": {
    schema: stamped(at.getTime()),
    laterSchema: stamped(at.getTime() + 1),
    upgraded: { output: z.object({ n: z.int(), time: z.int() }), version: 1 },
    input: { n: 1 },
    expected: { n: 1, time: at.getTime() },
  },
  "the input of an instance": {
    schema: z.object({ sum: z.number().transform((euros) => new Money(euros)) }),
    upgraded: {
      output: z.object({ sum: priced.shape.price }),
      version: 1,
      migrations: { 1: (old) => ({ sum: cents(old.sum) }) },
    },
    input: { sum: 3 },
    expected: { sum: 300 },
  },
  "an instance with toJSON": {
    schema: z.object({ sum: z.number().transform((euros) => new StorableMoney(euros)) }),
    input: { sum: 3 },
    expected: { sum: new StorableMoney(3) },
    isReadOnly: true,
  },
  "a record of `output`": {
    ...transforming(inEuros, inCents),
    fields: { output: inCents },
    ...ring,
  },
  "a record with a default": {
    schema: z.object({ name: text }),
    fields: { output: member },
    laterSchema: member,
    input: { name: "Ada" },
    expected: { name: "Ada", since: at },
  },
  "a record with a kept field": {
    schema: z.object({ name: text, nick: text }),
    fields: { output: z.object({ name: text }) },
    upgraded: { output: z.object({ name: text, nick: text }), version: 1 },
    lastRelease: "0.13.0",
    ...unchanged({ name: "Ada", nick: "A" }),
  },
  "version 1": {
    schema: withBuiltIns,
    fields: { output: withBuiltIns, version: 1 },
    ...unchanged(builtIns),
  },
  "version 2 with a transform": {
    schema: inEuros,
    fields: { output: inCents, version: 2, migrations: { 2: same } },
    upgraded: {
      output: inCents,
      version: 2,
      migrations: { ...withInputs(inEuros, inCents).migrations, 2: same },
    },
    ...ring,
  },
  "an own `version` that is text": {
    fields: { version: "1.2.0" },
    upgraded: {},
    ...unchanged([1]),
  },
  "an own `version` beside a schema": {
    schema: priced,
    fields: { version: 3 },
    upgraded: {},
    ...unchanged({ price: 3 }),
  },
  "an own `version` that is valid": {
    fields: { version: 3 },
    upgraded: { version: 3, migrations: { 2: same, 3: same } },
    ...unchanged({ price: 3 }),
  },
};
