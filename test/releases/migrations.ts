/** Generated changes of a subspace with `output`: fields are renamed, merged, added or removed. */
import fc from "fast-check";
import { z } from "zod";

type Fields = Readonly<Record<string, any>>;

interface Change {
  /** What takes the place of the field `tag`, in the input schema and in `output`. */
  readonly form: z.ZodRawShape;
  readonly item: z.ZodRawShape;
  /** Absent if the field is removed on purpose. */
  readonly convert?: (old: Fields) => Fields;
  readonly defaults?: Fields;
}

const [text, texts] = [z.string(), z.array(z.string())];
const meta = z.object({ tag: text });
const toList = ({ tag }: Fields): Fields => ({ tags: [tag] });

const CHANGES: Readonly<Record<string, Change>> = {
  "rename to a default": {
    form: { tags: texts },
    item: { tags: texts.default([]) },
    convert: toList,
  },
  "rename to an optional field": {
    form: { tags: texts },
    item: { tags: texts.optional() },
    convert: toList,
  },
  "move into an object": {
    form: { meta },
    item: { meta: meta.optional() },
    convert: ({ tag }) => ({ meta: { tag } }),
  },
  split: {
    form: { head: text, tail: text },
    item: { head: text.default(""), tail: text.optional() },
    convert: ({ tag }) => ({ head: tag[0], tail: tag.slice(1) }),
  },
  "merge into a stored field": {
    form: { tag: z.never().optional() },
    item: {},
    convert: ({ tag, notes }) => ({ notes: [...notes, tag] }),
  },
  remove: { form: {}, item: {} },
  "remove from the output only": { form: { tag: text }, item: {} },
  "remove, and add a default": {
    form: { rank: z.int().default(1) },
    item: { rank: z.int().default(2) },
    defaults: { rank: 2 },
  },
};

const PLACES: Readonly<
  Record<string, readonly [(schema: z.ZodType) => z.ZodType, (value: unknown) => unknown]>
> = {
  root: [(one) => one, (one) => one],
  field: [(one) => z.object({ one }), (one) => ({ one })],
  list: [(one) => z.array(one), (one) => [one, one]],
};

export interface Migration {
  readonly title: string;
  readonly codec: "json" | "msgpack";
  /** The input schema and `output`. */
  readonly before: readonly [z.ZodType, z.ZodType];
  readonly after: readonly [z.ZodType, z.ZodType];
  readonly input: unknown;
  /** What a read returns after the change. */
  readonly expected: unknown;
}

export const anyMigration: fc.Arbitrary<Migration> = fc
  .record({
    change: fc.constantFrom(...Object.keys(CHANGES)),
    place: fc.constantFrom(...Object.keys(PLACES)),
    codec: fc.constantFrom("json", "msgpack"),
    tag: fc.string({ minLength: 1 }),
    /** The factor of a transformed field, and the new rate of a computed one. */
    scale: fc.constantFrom(1, 100),
    rate: fc.constantFrom(19, 21),
    isPiped: fc.boolean(),
  })
  .map((drawn) => {
    const { codec, tag, scale, rate, isPiped } = drawn;
    const { form, item, convert, defaults } = CHANGES[drawn.change]!;
    const [placeSchema, placeValue] = PLACES[drawn.place]!;
    const common = z.object({ net: z.int(), notes: texts, price: z.int() });
    const base = common.extend({ price: z.int().transform((euros) => euros * scale) });
    const schemasOf = (input: z.ZodType<Fields>, more: z.ZodRawShape, percent: number) => {
      const output = common.extend({ tax: z.int(), ...more });
      const taxed = input.transform((one): any => ({ ...one, tax: one["net"] * percent }));
      return [placeSchema(isPiped ? taxed.pipe(output) : taxed), placeSchema(output)] as const;
    };
    const upgrade = ({ tag: old, ...rest }: Fields): Fields => ({
      ...rest,
      ...convert?.({ ...rest, tag: old }),
    });
    const [oldForm, newForm] = [base.extend({ tag: text }), base.extend(form)];
    const either = convert ? z.union([newForm, oldForm.transform(upgrade)]) : newForm;
    const input = { net: 10, notes: ["a"], price: 3, tag };
    return {
      title: `migrate by ${convert ? "conversion" : "removal"} ${JSON.stringify(drawn)}`,
      codec,
      before: schemasOf(oldForm, { tag: text }, 19),
      after: schemasOf(either, item, rate),
      input: placeValue(input),
      expected: placeValue({ ...upgrade({ ...input, price: 3 * scale, tax: 190 }), ...defaults }),
    };
  });
