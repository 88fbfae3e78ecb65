/** Writes, reads and updates through subspaces with generated schemas. */
import { inspect } from "node:util";
import { type Arbitrary, array, constant, constantFrom, integer, oneof, record } from "fast-check";
import { z } from "zod";
import type { Program } from "./build.ts";
import { failureOf } from "./recording-client.ts";

interface Field {
  readonly name: string;
  readonly schema: z.ZodType;
  readonly input: Arbitrary<unknown>;
}

const CASES = 200;
/** The fields that need a version. */
const TRANSFORMING = /parsed date|stringbool|scaled|split/;

const field = (name: string, schema: z.ZodType, input: Arbitrary<unknown>): Field => ({
  name,
  schema,
  input,
});
const anyNumber = integer({ min: 1, max: 28 });
const anyText = constantFrom("", "a", " B ", "x=1,y");
const anyDate = anyNumber.map((day) => new Date(Date.UTC(2031, 1, day)));
const anyDateText = anyDate.map((date) => date.toISOString());

/** Their outputs can be compared with `<=`. */
const ORDERED: readonly Field[] = [
  field("number", z.number(), anyNumber),
  field("coerced number", z.coerce.number(), anyNumber.map(String)),
  field("date", z.date(), anyDate),
  field("coerced date", z.coerce.date(), oneof(anyDate, anyDateText)),
  field(
    "parsed date",
    z.string().transform((text) => new Date(text)),
    anyDateText,
  ),
];

const LEAVES: readonly Field[] = [
  ...ORDERED,
  field("text", z.string().min(1), anyText),
  field("trimmed", z.string().trim().toLowerCase(), anyText),
  field("enum", z.enum(["a", ""]), anyText),
  field("default", z.number().default(7), oneof(anyNumber, constant(undefined))),
  field("catch", z.number().catch(0), oneof(anyNumber, anyText)),
  field("coerced bigint", z.coerce.bigint(), anyNumber.map(String)),
  field("stringbool", z.stringbool(), constantFrom("yes", "false")),
  field(
    "scaled",
    z.number().transform((n) => n * 1000),
    anyNumber,
  ),
  field(
    "split",
    z.string().transform((text) => text.split(",")),
    anyText,
  ),
];

const WRAPPERS: readonly ((inner: Field) => Field)[] = [
  ({ name, schema, input }) => field(`[${name}]`, z.array(schema), array(input, { maxLength: 2 })),
  ({ name, schema, input }) =>
    field(`${name} or null`, schema.nullable(), oneof(input, constant(null))),
  ({ name, schema, input }) =>
    field(
      `{ a: ${name} }`,
      z.object({ a: schema }),
      input.map((a) => ({ a, stripped: 1 })),
    ),
];

const anyField: Arbitrary<Field> = record({
  leaf: constantFrom(...LEAVES),
  wrappers: array(constantFrom(...WRAPPERS), { maxLength: 2 }),
}).map(({ leaf, wrappers }) => wrappers.reduce((inner, wrap) => wrap(inner), leaf));

/** Names the classes too. */
const shown = (value: unknown): string =>
  inspect(value, { depth: null, sorted: true, breakLength: Infinity, compact: true });

export const schemas: Program = async (build, begin, size) => {
  const { codecs, subspace } = await build.client();
  const database = await (await build.embedded()).open(":memory:");
  const { client } = database;
  try {
    for (let i = 0; i < CASES * size; i++) {
      const { draw, observed } = begin(String(i));
      const [item, bound] = [draw(anyField), draw(constantFrom(...ORDERED))];
      const [codec, hasRule] = [
        draw(constantFrom("json", "msgpack")),
        draw(constantFrom(true, false)),
      ];
      const fields = z.object({ item: item.schema, low: bound.schema, high: bound.schema });
      const schema = hasRule
        ? fields.refine(({ low, high }) => Number(low) <= Number(high))
        : fields;
      const name = `${codec} { item: ${item.name}; low ${hasRule ? "<=" : "and"} high: ${bound.name} }`;
      const transforms = TRANSFORMING.test(name);
      const space = subspace(`schema ${i}`, {
        key: ["integer"],
        value: codecs[codec](schema),
        ...(transforms && { output: z.unknown(), version: 1 }),
      });

      /** Returns whether it has succeeded. */
      const attempt = async (call: string, write: () => Promise<unknown>): Promise<boolean> => {
        const failure = await write().then(() => undefined, failureOf);
        const unreadable = (error: unknown): string => `the read ${failureOf(error)}`;
        const result = failure ?? (await space.get(client, [0]).then(shown, unreadable));
        observed.push({ call: `${call} in ${name}`, result });
        return failure === undefined;
      };

      const row = { item: draw(item.input), low: draw(bound.input), high: draw(bound.input) };
      if (
        !(await attempt(`put ${shown(row)}`, () =>
          space[transforms ? "putInput" : "put"](client, [0], row),
        ))
      )
        continue;
      const changes = [{}, { high: draw(bound.input) }, { item: draw(item.input) }];
      const change = changes[draw(constantFrom(0, 1, 1, 1, 2))];
      await attempt(`update ${shown(change)}`, () =>
        client.transaction(async (t) => {
          const read = (await space.get(t, [0]))!;
          if (transforms) await space.putInput(t, [0], { ...row, ...change });
          else await space.put(t, [0], { ...read, ...change });
        }),
      );
    }
  } finally {
    await database.close();
  }
};
