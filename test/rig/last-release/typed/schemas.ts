/** Generates the schemas of rows, and their inputs. */
import * as fc from "fast-check";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { anyValue, ark, LEAVES, nextId, NOW, now, oneOf, type Shape, shape } from "./fields.ts";

/** `wrappers` are in the order of `LIBRARIES`. */
const wrapped = (
  name: string,
  inner: Shape,
  input: Shape["input"],
  ...wrappers: ((schema: any) => any)[]
): Shape =>
  shape(
    `${name}(${inner.name})`,
    input,
    ...wrappers.map((wrap, i) => () => wrap(inner.builders[i]!())),
  );

const mapped = (input: Shape["input"], convert: (value: unknown) => unknown): Shape["input"] =>
  input.map((make) => () => convert(make()));

function withDefault(inner: Shape, make: () => unknown): Shape {
  const input = fc.oneof(oneOf(undefined), inner.input);
  const own = (schema: any): any => schema.default(make);
  return wrapped("default", inner, input, own, own, (one) => v.optional(one, make), own);
}

function countUp(value: any): boolean {
  if (typeof value?.f0 === "number") value.f0 += 1;
  return true;
}

const WRAPPERS: readonly ((inner: Shape) => Shape)[] = [
  (inner) =>
    wrapped(
      "array",
      inner,
      fc.array(inner.input, { maxLength: 3 }).map((all) => () => all.map((make) => make())),
      z.array,
      z3.array,
      v.array,
      (one) => one.array(),
    ),
  (inner) =>
    wrapped(
      "nullable",
      inner,
      fc.oneof(inner.input, oneOf(null)),
      z.nullable,
      z3.nullable,
      v.nullable,
      (one) => one.or("null"),
    ),
  (inner) =>
    wrapped(
      "record",
      inner,
      mapped(inner.input, (one) => ({ " a": one })),
      (one) => z.record(z.string().trim(), one),
      z3.record,
      (one) => v.record(v.string(), one),
      (one) => ark({ "[string]": one }),
    ),
  (inner) =>
    wrapped(
      "tuple",
      inner,
      mapped(inner.input, (one) => [one]),
      (one) => z.tuple([one]),
      (one) => z3.tuple([one]),
      (one) => v.tuple([one]),
      (one) => ark([one]),
    ),
  (inner) =>
    wrapped(
      "changed by a check",
      inner,
      inner.input,
      (one) => one.refine(countUp),
      (one) => one.refine(countUp),
      (one) => v.pipe(one, v.check(countUp)),
      (one) => one.narrow(countUp),
    ),
  (inner) =>
    wrapped(
      "variant",
      inner,
      mapped(inner.input, (a) => ({ is: "a", a, more: 1 })),
      (a) =>
        z.discriminatedUnion("is", [
          z.object({ is: z.literal("a"), a, id: z.string().default(nextId) }),
          z.object({ is: z.literal("b") }),
        ]),
      (a) =>
        z3.discriminatedUnion("is", [
          z3.object({ is: z3.literal("a"), a }),
          z3.object({ is: z3.literal("b") }),
        ]),
      (a) =>
        v.variant("is", [v.object({ is: v.literal("a"), a }), v.object({ is: v.literal("b") })]),
      (a) => ark({ is: "'a'", a }).or({ is: "'b'" }),
    ),
  // The result of the second option passes the first.
  (inner) =>
    wrapped(
      "overlap",
      inner,
      fc.oneof(
        mapped(inner.input, (a) => ({ a, more: 1 })),
        mapped(inner.input, (a) => ({ a, more: undefined })),
      ),
      (a) => z.union([z.strictObject({ a, n: z.int().default(1) }), z.object({ a })]),
      (a) => z3.union([z3.strictObject({ a, n: z3.number().default(1) }), z3.object({ a })]),
      (a) => v.union([v.strictObject({ a, n: v.optional(v.number(), 1) }), v.object({ a })]),
      (a) => ark({ a }).or({ b: "string" }),
    ),
];

function optional(inner: Shape): Shape {
  const input = fc.oneof(oneOf(undefined), inner.input);
  const own = (schema: any): any => schema.optional();
  return wrapped("optional", inner, input, own, own, v.optional, own);
}

const leaf = (name: string): Shape => LEAVES.find((one) => one.name === name)!;
const DEFAULTS: readonly Shape[] = [
  ...["date", "recent date", "future date", "coerced date"].map((one) =>
    withDefault(leaf(one), now),
  ),
  ...["string", "trimmed", "appended"].map((one) => withDefault(leaf(one), nextId)),
  withDefault(leaf("number"), () => NOW),
];

function objectOf(fields: readonly Shape[], strips: boolean): Shape {
  const named = (of: (field: Shape, i: number) => unknown): any =>
    Object.fromEntries(fields.map((field, i) => [`f${i}`, of(field, i)]));
  const objects: ((all: any) => any)[] = strips
    ? [z.object, z3.object, v.object, (all) => ark({ "+": "delete", ...all })]
    : [z.looseObject, (all) => z3.object(all).passthrough(), v.looseObject, ark];
  const input = fc
    .record({
      values: fc.tuple(
        ...fields.map((one) => fc.oneof({ weight: 30, arbitrary: one.input }, anyValue)),
      ),
      more: fc.constantFrom({}, {}, { more: 1 }, { toString: 1 }),
      variant: fc.constantFrom("absent", "absent", "absent", "absent", "undefined"),
    })
    .map(({ values, more, variant }) => () => {
      const all = { ...named((_, i) => values[i]!()), ...more };
      if (variant === "absent")
        for (const name of Object.keys(all)) if (all[name] === undefined) delete all[name];
      return all;
    });
  return shape(
    `${strips ? "" : "loose "}{ ${fields.map(({ name }) => name).join(", ")} }`,
    input,
    ...objects.map((make, i) => () => make(named(({ builders }) => builders[i]!()))),
  );
}

const { row } = fc.letrec<{ value: Shape; row: Shape }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    { weight: 4, arbitrary: fc.constantFrom(...LEAVES.slice(0, 3)) },
    { weight: 3, arbitrary: fc.constantFrom(...LEAVES) },
    {
      weight: 2,
      arbitrary: fc
        .tuple(tie("value"), fc.constantFrom(...WRAPPERS))
        .map(([one, wrap]) => wrap(one)),
    },
    tie("row"),
  ),
  row: fc
    .tuple(
      fc.array(
        fc.oneof(
          tie("value"),
          tie("value"),
          tie("value").map(optional),
          fc.constantFrom(...DEFAULTS),
        ),
        { minLength: 1, maxLength: 3 },
      ),
      fc.boolean(),
    )
    .map(([fields, strips]) => objectOf(fields, strips)),
}));

export const anyRow: fc.Arbitrary<Shape> = fc.oneof(
  { weight: 6, arbitrary: row },
  fc.tuple(row, fc.constantFrom(...WRAPPERS)).map(([one, wrap]) => wrap(one)),
);
