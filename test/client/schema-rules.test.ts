/**
 * Generated schemas with a rule across two fields: no write stores a value that breaks it. The
 * exception is a plain put, if the rule is inside a transform or a schema of an unknown library.
 */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { mock } from "node:test";
import { type } from "arktype";
import fc from "fast-check";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { ClientError, codecs, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

const test = suite("client: rules of generated schemas");

type Build = (...parts: any[]) => any;
type Library = Record<"any" | "map" | "rule" | "object" | "array" | "record" | "union", Build>;

const zod = (of: any): Library => ({
  any: () => of.any(),
  map: (schema, convert) => schema.transform(convert),
  rule: (schema, holds) => schema.refine(holds),
  object: (fields) => of.object(fields),
  array: (item) => of.array(item),
  record: (item) => of.record(of.string(), item.optional()),
  union: (schema) => of.union([of.string(), of.lazy(() => schema)]),
});

const LIBRARIES: Record<string, Library> = {
  "zod 4": zod(z),
  "zod 3": zod(z3),
  valibot: {
    any: () => v.any(),
    map: (schema, convert) => v.pipe(schema, v.transform(convert)),
    rule: (schema, holds) => v.pipe(schema, v.check(holds)),
    object: (fields) => v.object(fields),
    array: (item) => v.array(item),
    record: (item) => v.record(v.string(), v.optional(item)),
    union: (schema) => v.union([v.string(), v.lazy(() => schema)]),
  },
  arktype: {
    any: () => type.raw("unknown"),
    map: (schema, convert) => schema.pipe((value: unknown) => convert(value)),
    rule: (schema, holds) => schema.narrow((value: unknown) => holds(value)),
    object: (fields) => type.raw(fields),
    array: (item) => item.array(),
    record: (item) => type.raw({ "[string]": item }),
    union: (schema) => schema.or("string"),
  },
};

/** Each takes a number. The schema reproduces only the dates. */
const TRANSFORMS: Record<string, (input: any) => unknown> = {
  date: (ms) => new Date(ms),
  cents: (n) => n * 100,
  square: (n) => n * n + 1,
  text: (n) => `${n}0`,
};

const AROUND = {
  object: {
    schema: (l: Library, inner: unknown) => l.object({ inner }),
    value: (inner: unknown) => ({ inner }),
  },
  array: {
    schema: (l: Library, inner: unknown) => l.array(inner),
    value: (inner: unknown) => [inner],
  },
  record: {
    schema: (l: Library, inner: unknown) => l.record(inner),
    value: (inner: unknown) => ({ inner }),
  },
  union: {
    schema: (l: Library, inner: unknown) => l.union(inner),
    value: (inner: unknown) => inner,
  },
};

const anyCase = fc.record({
  transform: fc.constantFrom(...Object.keys(TRANSFORMS)),
  around: fc.uniqueArray(fc.constantFrom("object", "array", "record", "union"), { maxLength: 2 }),
  limit: fc.integer({ min: 2, max: 50 }),
  excess: fc.integer({ min: -2, max: 2 }),
  isUpperBound: fc.boolean(),
  isHidden: fc.boolean(),
  codec: fc.constantFrom("json", "msgpack"),
  call: fc.constantFrom("put", "put", "putOutput"),
});

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: an update is stored only if it keeps the rule`, async () => {
    const property = fc.asyncProperty(anyCase, async (drawn) => {
      const { around, isUpperBound, isHidden, call } = drawn;
      const convert = TRANSFORMS[drawn.transform]!;
      const isReproduced = drawn.transform === "date";
      const seen = new Set<number>();
      const holds = ({ limit, used }: any): boolean => {
        seen.add(Number(limit));
        return isUpperBound ? used <= Number(limit) : used >= Number(limit);
      };
      const schemaWith = (limit: unknown): any =>
        around.reduce(
          (inner, kind) => AROUND[kind].schema(library, inner),
          library.rule(library.object({ limit, used: library.any() }), holds),
        );
      const nested = (inner: unknown): unknown =>
        around.reduce((value, kind) => AROUND[kind].value(value), inner);
      const schema = schemaWith(library.map(library.any(), convert));
      // As of a library whose structure is not known.
      const validate = (value: unknown): unknown => schema["~standard"].validate(value);
      const space = subspace("rules", {
        key: ["integer"],
        value: codecs[drawn.codec]<unknown>(
          isHidden ? { "~standard": { version: 1, validate } } : schema,
        ),
        output: isReproduced ? undefined : schemaWith(library.any()),
      });
      const client = clientOf({});
      const limit = convert(drawn.limit);
      const before = { limit, used: Number(limit) };
      const after = { limit, used: Number(limit) + drawn.excess };
      let isStored = true;
      const warnings = await warningsOf(async () => {
        await space.put(client, [1], nested({ ...before, limit: drawn.limit }));
        deepStrictEqual(await space.get(client, [1]), nested(before));
        await space[call](client, [1], nested(after)).catch((error: unknown) => {
          assert.ok(error instanceof ClientError && error.reason === "misuse");
          isStored = false;
        });
      });
      deepStrictEqual(await space.get(client, [1]), nested(isStored ? after : before));
      // A plain put needs a placeholder that passes the rule, which is all that a hidden rule sees.
      const isGuessed = call === "put" && !isReproduced;
      if (!holds(after) && !(isGuessed && isHidden)) assert.not(isStored);
      if (holds(after) && (!isGuessed || isUpperBound)) assert.ok(isStored);
      assert.is(warnings.length, isReproduced ? 0 : 1);
      if (isReproduced) assert.equal([...seen], [drawn.limit], "the rule has seen a placeholder");
    });
    await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 100) });
  });
}

const lengthsOf = (text: string): number[] => text.split(",").map((word) => word.length + 10);

/** A new subspace remembers nothing, as in another process. */
const spaceOf = (schema: any) =>
  subspace("rules", { key: ["integer"], value: codecs.json<unknown>(schema) });

/** One process writes `input`. Another reads it, and writes what `change` makes of a copy. */
async function putBack(schema: any, input: unknown, change: (read: any) => unknown): Promise<void> {
  const [space, client] = [spaceOf(schema), clientOf({})];
  await warningsOf(async () => {
    await spaceOf(schema).put(client, [1], input);
    const changed = change(structuredClone(await space.get(client, [1])));
    await space.put(client, [1], changed);
    deepStrictEqual(await space.get(client, [1]), changed);
  });
}

for (const [name, l] of Object.entries(LIBRARIES)) {
  test(`${name}: an object with a transform is updated, and the rules around it are checked`, async () => {
    const inner = l.map(l.object({ words: l.any(), most: l.any() }), ({ words, most }: any) => {
      if (words.split(",").length > most) throw new Error("too many words");
      return { words: lengthsOf(words), most };
    });
    const item = { words: "a,b", most: 2 };
    await putBack(inner, item, (read) => read);
    await putBack(inner, item, (read) => ({ ...read, most: 3 }));
    const outer = l.rule(
      l.object({ items: l.array(inner), n: l.any() }),
      ({ items, n }: any) => n !== items[0].words[0],
    );
    const input = { items: [item], n: 1 };
    await putBack(outer, input, (read) => ({ ...read, n: 2 }));
    await rejects(
      putBack(outer, input, (read) => ({ ...read, n: 11 })),
      { reason: "misuse" },
    );
  });
}

const REFUSAL = { reason: "misuse", message: /putInput.*putOutput/ };

const anyConversion = fc.record({
  transform: fc.constantFrom("cents", "square"),
  check: fc.constantFrom("inside", "before", "after a field"),
  around: fc.constantFrom("object", "array", "record", "union"),
  writer: fc.constantFrom("same process", "other process", "0.5.0"),
  limit: fc.integer({ min: 200, max: 5000 }).map((n) => n / 100),
  excess: fc.integer({ min: -2, max: 2 }),
});

for (const [name, l] of Object.entries(LIBRARIES)) {
  test(`${name}: a check before the transform of an object holds, and one in it allows valid updates`, async () => {
    const property = fc.asyncProperty(anyConversion, async (drawn) => {
      const { transform, check, writer, limit, excess } = drawn;
      fc.pre(check === "before" || excess <= 0);
      const [convert, around] = [TRANSFORMS[transform]!, AROUND[drawn.around]];
      const converted = (one: any): unknown => ({ ...one, limit: convert(one.limit) });
      const holds = (one: any): boolean => one.used <= one.limit;
      const checked = (one: unknown): unknown => {
        if (!holds(one)) throw new Error("over the limit");
        return one;
      };
      const fields = (first: unknown): unknown => l.object({ limit: first, used: l.any() });
      const inner = {
        inside: () => l.map(fields(l.any()), (one: unknown) => checked(converted(one))),
        before: () =>
          l.map(
            l.rule(fields(l.any()), (one: unknown) => holds(converted(one))),
            converted,
          ),
        "after a field": () => l.map(fields(l.map(l.any(), convert)), checked),
      }[check]();
      const schema = around.schema(l, inner);
      const space = spaceOf(schema);
      const most = Number(convert(limit));
      const input = around.value({ limit, used: most });
      const cell = { bytes: codecs.json().encode(input) };
      const client = clientOf(cell);
      const canCheck = transform === "cents" || check !== "before" || writer !== "other process";
      const isStored = excess === 0 || (excess < 0 && canCheck);
      await warningsOf(async () => {
        if (writer !== "0.5.0")
          await (writer === "same process" ? space : spaceOf(schema)).put(client, [1], input);
        const before = await space.get(client, [1]);
        const after = around.value({ limit: most, used: most + excess });
        const put = space.put(client, [1], after);
        await (isStored ? put : rejects(put, REFUSAL));
        deepStrictEqual(await space.get(client, [1]), isStored ? after : before);
      });
    });
    await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 60) });
  });
}

test("a rule before a pipe into a field's transform sees the true input", async () => {
  for (const of of [z, z3] as any[]) {
    const raw = of.object({ l: of.number(), u: of.number() });
    const cents = raw.extend({ l: of.number().transform(TRANSFORMS["cents"]) });
    const rule = raw.refine(({ l, u }: any) => u <= l);
    for (const schema of [of.array(rule.pipe(cents)), of.array(rule).pipe(of.array(cents))]) {
      const update = (u: number): Promise<void> =>
        putBack(schema, [{ l: 5, u: 1 }], ([read]) => [{ ...read, u }]);
      await update(1);
      await update(5);
      await rejects(update(6), REFUSAL);
    }
  }
});

test("a transform that sets a time takes a changed value", () => {
  let now = 1_800_000_000_000;
  const clock = mock.method(Date, "now", () => now);
  try {
    const fields = z.object({ words: z.string().transform(lengthsOf), n: z.number() });
    const schema = fields.transform((one) => ({ ...one, at: new Date(++now) }));
    const codec = codecs.json<any>(schema);
    const read = codec.decode(codecs.json(schema).encode({ words: "a", n: 1 }));
    const { words, n, at } = codec.decode(codec.encode({ ...read, n: 2 }));
    assert.equal([words, n, at > read.at], [[11], 2, true]);
  } finally {
    clock.mock.restore();
  }
});

test("pipes and intersections without a rule take a changed value", async () => {
  const schemas = [z, z3].flatMap((of: any): unknown[] => {
    const [words, n] = [of.string().transform(lengthsOf), of.number()];
    const object = of.object({ words, n });
    return [
      of.unknown().pipe(object),
      object.pipe(of.any()),
      of.object({ words: of.string(), n }).pipe(object),
      of.object({ words }).and(of.object({ n })),
    ];
  });
  const words = v.pipe(v.string(), v.transform(lengthsOf));
  for (const schema of [...schemas, v.pipe(v.unknown(), v.object({ words, n: v.number() }))])
    await putBack(schema, { words: "a,b", n: 1 }, (read) => ({ ...read, n: 2 }));
});

test("a transform takes an input that contains itself", async () => {
  const owner = { id: 7, friends: new Set<unknown>() };
  owner.friends.add(owner);
  const fields = z.object({ owner: z.any().transform(({ id }) => `#${id}`), n: z.number() });
  await putBack(z.union([z.string(), fields]), { owner, n: 1 }, (read) => ({ ...read, n: 2 }));
});

/** Keeps the objects that the read has returned, by which their parts are recognized anywhere. */
function putMoved(schema: any, input: unknown, move: (read: any) => unknown): void {
  const codec = codecs.json<any>(schema);
  const moved = move(codec.decode(codecs.json<any>(schema).encode(input)));
  deepStrictEqual(codec.decode(codec.encode(moved)), moved);
}

/** A schema with two fields for a part, an input with it in the first, and the move. */
const MOVES: readonly ((of: any, from: any, to: any, x: unknown) => Parameters<typeof putMoved>)[] =
  [
    (of, from, to, x) => [
      of.union([
        of.object({ tag: of.literal("a"), x: from }),
        of.object({ tag: of.literal("b"), x: to }),
      ]),
      { tag: "a", x },
      (read) => ({ ...read, tag: "b" }),
    ],
    (of, from, to, x) => [
      of.object({ a: of.array(of.object({ x: from })), b: of.array(of.object({ x: to })) }),
      { a: [{ x }], b: [] },
      ({ a }) => ({ a: [], b: a }),
    ],
  ];

test("a part that moves to another field or option must pass the rules there", () => {
  const property = fc.property(
    fc.constantFrom<any>(z, z3, v),
    fc.constantFrom(...MOVES),
    fc.constantFrom(100, 1 / 4),
    fc.integer({ min: 1, max: 200 }),
    fc.boolean(),
    (of, move, factor, x, isNullable) => {
      const scale = (n: number): number => n * factor;
      const upTo = (max: number): unknown =>
        of === v
          ? v.pipe(v.number(), v.maxValue(max), v.transform(scale))
          : of.number().max(max).transform(scale);
      const to = isNullable ? of.union([of.null(), upTo(100)]) : upTo(100);
      const put = (): void => putMoved(...move(of, upTo(200), to, x));
      if (x <= 100) put();
      else assert.throws(put, /a rule of the schema fails/);
    },
  );
  fc.assert(property, { numRuns: 60 });
});

test("a part needs no input to move to a field with the same schema, or without rules", () => {
  for (const of of [z, z3] as any[]) {
    const shared = of.string().min(1).transform(lengthsOf);
    for (const to of [shared, shared.optional(), of.string().transform(lengthsOf)])
      for (const move of MOVES) putMoved(...move(of, shared, to, "a,b"));
  }
});

test("a moved value needs no input for the rules that it has passed", () => {
  for (const of of [z, z3] as any[]) {
    const shared = of
      .string()
      .min(1)
      .transform((text: string) => `#${text.length}`);
    const only = (wanted: string): unknown => shared.refine((text: string) => text === wanted);
    for (const move of MOVES) {
      putMoved(...move(of, of.union([of.null(), shared]), shared, "abc"));
      putMoved(...move(of, shared, shared.refine(Boolean), "abc"));
      assert.throws(() => putMoved(...move(of, shared, only("#2"), "abc")), /putOutput/);
    }
  }
});

test("the checks of a union's option do not grow with its transformed fields", () => {
  function checksFor(length: number): number {
    let checks = 0;
    const tag = v.custom(() => ++checks > 0);
    const cents = v.pipe(
      v.number(),
      v.transform((euros) => euros * 100),
    );
    const schema = v.union([v.string(), v.object({ tag, prices: v.array(cents) })]);
    const prices = Array.from({ length }, (_, i) => i + 1);
    putMoved(schema, { tag: "a", prices }, (read) => ({ ...read, tag: "b" }));
    return checks;
  }
  assert.is(checksFor(200), checksFor(100));
});

test("a read runs a transform once", () => {
  let runs = 0;
  const cents = z.number().transform((euros) => {
    runs += 1;
    return euros * 100;
  });
  const codec = codecs.json(z.object({ price: cents }));
  const bytes = codec.encode({ price: 3 });
  runs = 0;
  assert.equal([codec.decode(bytes), runs], [{ price: 300 }, 1]);
});

test.run();
