/** A read loses no stored field that the input schema converts, and computes no other again. */
import { deepStrictEqual } from "node:assert/strict";
import { type } from "arktype";
import fc from "fast-check";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { codecs, type StandardSchema, subspace } from "../../runtime/client/index.ts";
import { UndecidedFields } from "../../runtime/client/typed/inference/undecided-fields.ts";
import { suite } from "../harness.ts";
import { anyMigration } from "../releases/migrations.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

const test = suite("client: migrations of recorded outputs");

type Schemas = readonly [input: StandardSchema, output: StandardSchema];

const spaceOf = ([schema, output]: Schemas, codec = codecs.json) =>
  subspace("any", { key: ["integer"], value: codec<any>(schema), output });

/**
 * What a read returns after the change, and the number of warnings of a kept field. A backfill must
 * keep that value.
 */
async function migrate(
  before: Schemas,
  input: unknown,
  after: Schemas,
  codec = codecs.json,
): Promise<[unknown, number]> {
  const [client, space] = [clientOf({}), spaceOf(after, codec)];
  await spaceOf(before).putInput(client, [1], input);
  let value: unknown;
  const warnings = await warningsOf(async () => {
    for (let i = 0; i < 2; i++) value = await space.get(client, [1]);
    await space.putOutput(client, [1], value);
    if (codec === codecs.json) deepStrictEqual(await space.get(client, [1]), value);
  });
  assertOneRemedy(warnings);
  return [value, warnings.filter((one) => !one.includes("to infer a conversion")).length];
}

function assertOneRemedy(warnings: readonly string[]): void {
  assert.is(warnings.length, 1);
  assert.match(warnings[0]!, "declare `version` and `migrations`");
}

const text = z.string();
const cents = z.number().transform((euros) => euros * 100);
const [v1, v2] = [z.object({ tag: text }), z.object({ tags: z.array(text) })];
const listed = z.object({ tags: z.array(text).default([]) });
const toList = ({ tag, ...rest }: { tag: string }) => ({ ...rest, tags: [tag] });
const either = z.union([v2, v1.transform(toList)]);
const gold = { tag: "gold" };

test("generated migrations give exact values before and after a backfill, with one warning", async () => {
  const property = fc.asyncProperty(
    anyMigration,
    async ({ before, after, codec, input, expected }) => {
      const [client, space] = [clientOf({}), spaceOf(after, codecs[codec])];
      await spaceOf(before, codecs[codec]).putInput(client, [1], input);
      const warnings = await warningsOf(async () => {
        const read = await space.get(client, [1]);
        deepStrictEqual(read, expected);
        await space.putOutput(client, [1], read);
        deepStrictEqual(await space.get(client, [1]), expected);
      });
      assertOneRemedy(warnings);
      assert.match(warnings[0]!, "to infer a conversion");
    },
  );
  await fc.assert(property, {
    numRuns: Number(process.env["RUNS"] ?? 100),
    includeErrorInReport: true,
  });
});

test("a schema of Valibot converts a field too", async () => {
  const [old, tags] = [v.object({ tag: v.string() }), v.array(v.string())];
  const schema = v.union([v.object({ tags }), v.pipe(old, v.transform(toList))]);
  const output = v.object({ tags: v.optional(tags, []) });
  deepStrictEqual(await migrate([old, old], gold, [schema, output]), [{ tags: ["gold"] }, 0]);
});

test("a conversion replaces a stored default, and leaves the others", async () => {
  const withId = (id: number) => listed.extend({ id: z.int().default(id) });
  const after = [either.pipe(withId(2) as never), withId(2)] as const;
  deepStrictEqual(await migrate([v1, withId(1).extend(v1.shape)], gold, after), [
    { tags: ["gold"], id: 1 },
    0,
  ]);
  const unstored = z.object({ id: z.int().default(2) });
  const before = [v1, v1.extend({ id: z.int().default(1) })] as const;
  deepStrictEqual(await migrate(before, gold, [v1.pipe(unstored as never), unstored]), [
    { id: 1 },
    0,
  ]);
});

test("a removed field is gone also if the input schema forbids it or passes it on", async () => {
  for (const schema of [z.strictObject({}), z.looseObject({})])
    deepStrictEqual(await migrate([v1, v1], gold, [schema, listed]), [{ tags: [] }, 0]);
});

test("if the input schema cannot run, a field that it uses is kept with one warning", async () => {
  const [form, item] = [{ size: z.enum(["low"]).transform(() => 3) }, { size: z.int() }];
  const read = (schema: StandardSchema) =>
    migrate([v1.extend(form), v1.extend(item)], { ...gold, size: "low" }, [
      schema,
      listed.extend(item),
    ]);
  const converting = z.union([v2.extend(form), v1.extend(form).transform(toList)]);
  deepStrictEqual(await read(converting), [{ ...gold, size: 3, tags: [] }, 1]);
  deepStrictEqual(await read(z.object(form)), [{ size: 3, tags: [] }, 0]);
});

test("a transformed field is kept with a warning, unless its conversion keeps its value", async () => {
  const [form, item] = [z.object({ price: cents }), z.object({ price: z.int() })];
  const read = (old: z.ZodType<{ price: number }>) => {
    const schema = z.union([
      z.object({ cost: cents }),
      old.transform(({ price }) => ({ cost: price })),
    ]);
    return migrate([form, item], { price: 3 }, [schema, z.object({ cost: z.int().optional() })]);
  };
  deepStrictEqual(await read(item), [{ cost: 300 }, 0]);
  const [value, warnings] = await read(form);
  assert.equal([(value as { price: number }).price, warnings], [300, 1]);
});

test("a field from which the schema would overwrite a stored one is kept with a warning", async () => {
  const [old, named] = [v1.extend({ name: text }), z.object({ name: text })];
  const schema = z.union([v1.transform(({ tag }) => ({ name: tag })), named]);
  const input = { ...gold, name: "ring" };
  deepStrictEqual(await migrate([old, old], input, [schema, named]), [input, 1]);
});

test("backfills keep an undecided field until the caller leaves it out, and store no other", async () => {
  const old = z.array(v1.extend({ name: text }));
  const restarted = () => {
    const named = z.object({ name: text });
    const schema = z.union([v1.transform(({ tag }) => ({ name: tag })), named]);
    return spaceOf([z.array(schema), z.array(named)]);
  };
  const [client, item] = [clientOf({}), { ...gold, name: "ring" }];
  await spaceOf([old, old]).putInput(client, [1], [item]);
  const warnings = await warningsOf(async () => {
    for (const space of [restarted(), restarted()]) {
      const read = (await space.get(client, [1])).at(-1);
      await space.putOutput(client, [1], [{ name: "new" }, { ...read, password: "secret" }]);
      deepStrictEqual(await space.get(client, [1]), [{ name: "new" }, item]);
    }
    await restarted().putOutput(client, [1], [{ name: "ring" }]);
    deepStrictEqual(await restarted().get(client, [1]), [{ name: "ring" }]);
  });
  assert.is(warnings.length, 2);
});

test("an undecided field does not exempt its name elsewhere from the output schema", async () => {
  const old = v1.extend({ name: text });
  const [owner, label] = [z.object({}), z.object({ tag: z.coerce.number() })];
  const named = z.object({ name: text, owner: owner.optional(), label: label.optional() });
  const space = spaceOf([z.union([v1.transform(({ tag }) => ({ name: tag })), named]), named]);
  const [client, item] = [clientOf({}), { ...gold, name: "ring" }];
  await spaceOf([old, old]).putInput(client, [1], item);
  await warningsOf(async () => deepStrictEqual(await space.get(client, [1]), item));
  await space.putOutput(client, [2], { name: "a", owner: { tag: "secret" }, label: { tag: "1" } });
  deepStrictEqual(await space.get(client, [2]), { name: "a", owner: {}, label: { tag: 1 } });
});

test("at another key, an undecided field is kept if its copy has an undefined member", async () => {
  const [named, tagged] = [z.object({ name: text }), z.object({ tag: z.object({ a: text }) })];
  const old = tagged.extend({ name: text });
  const space = spaceOf([
    z.union([tagged.transform(({ tag }) => ({ name: tag.a })), named]),
    named,
  ]);
  const [client, item] = [clientOf({}), { name: "ring", tag: { a: "gold" } }];
  await spaceOf([old, old]).putInput(client, [1], item);
  await warningsOf(async () => {
    deepStrictEqual(await space.get(client, [1]), item);
    await space.putOutput(client, [2], { ...item, tag: { a: "gold", b: undefined } });
    deepStrictEqual(await space.get(client, [2]), item);
  });
});

test("at another key, an undecided field is kept only with the content that was read", async () => {
  const [old, named] = [v1.extend({ name: text }), z.object({ name: text })];
  const space = spaceOf([z.union([v1.transform(({ tag }) => ({ name: tag })), named]), named]);
  const client = clientOf({});
  const storedTag = async (key: number, tag: string): Promise<unknown> => {
    await space.putOutput(client, [key], { name: "ring", tag });
    return (await space.get(client, [key])).tag;
  };
  await spaceOf([old, old]).putInput(client, [1], { ...gold, name: "ring" });
  await warningsOf(() => space.get(client, [1]));
  assert.is(await storedTag(2, "secret"), undefined);
  assert.is(await storedTag(3, "gold"), "gold");
  assert.is(await storedTag(1, "silver"), "silver");
});

test("an application's codec gets the field that it converts", async () => {
  const wrap = (schema: StandardSchema) => {
    const { encode, decode } = codecs.json<any>(schema);
    return { encode, decode: (bytes: Uint8Array) => toList(decode(bytes)) };
  };
  const [value] = await migrate([v1, v1], gold, [z.union([v2, v1]), listed], wrap as never);
  deepStrictEqual(value, { tags: ["gold"] });
});

test("a default of the input schema does not replace that of the output schema", async () => {
  const schema = v1.partial().transform(() => ({ plan: "trial", id: Math.random() }));
  const read = (plan: string) =>
    migrate([v1, v1], gold, [
      schema,
      z.object({ plan: text.default(plan), id: z.number().optional() }),
    ]);
  deepStrictEqual(await read("trial"), [{ plan: "trial" }, 0]);
  deepStrictEqual(await read("legacy"), [{ ...gold, plan: "legacy" }, 1]);
});

const legacy = { plan: text.default("legacy"), id: z.number().optional() };
const forNewUsers = (one: object) => ({ ...one, plan: "trial", id: Math.random() });

test("a field for new inputs is not given to a value that loses a demanded field", async () => {
  const read = (field: z.ZodType, terms: unknown) => {
    const form = z.object({ terms: field });
    return migrate([form, form], { terms }, [
      form.transform(() => forNewUsers({})),
      z.object(legacy),
    ]);
  };
  deepStrictEqual(await read(z.literal(true), true), [{ plan: "legacy" }, 0]);
  deepStrictEqual(await read(z.boolean(), false), [{ plan: "legacy" }, 0]);
  // Another text might give another plan.
  deepStrictEqual(await read(text, "yes"), [{ plan: "legacy", terms: "yes" }, 1]);
});

test("a renaming gives a value no field for new inputs, but those that follow from it", async () => {
  const output = listed.extend({ ...legacy, size: z.int().default(0) });
  for (const renaming of [either, v1.transform(toList)]) {
    const schema = renaming.transform(({ tags }) => forNewUsers({ tags, size: tags[0]!.length }));
    deepStrictEqual(await migrate([v1, v1], gold, [schema, output]), [
      { tags: ["gold"], size: 4, plan: "legacy" },
      0,
    ]);
  }
});

test("a conversion keeps its constants, and the content of an enumeration", async () => {
  const stated = v1.transform((old) => ({ ...toList(old), plan: "old" }));
  const schema = z.union([v2.extend({ plan: text.default("trial") }), stated]);
  deepStrictEqual(await migrate([v1, v1], gold, [schema, listed.extend(legacy)]), [
    { tags: ["gold"], plan: "old" },
    0,
  ]);
  const metal = z.object({ tag: z.enum(["gold", "tin"]) }).transform(toList);
  deepStrictEqual(await migrate([v1, v1], gold, [metal, listed]), [{ tags: ["gold"] }, 0]);
});

test("a field with few valid contents is converted, and gives no field for new inputs", async () => {
  const before = z.object({ old: z.unknown() });
  const output = z.object({ n: z.number().default(-1) });
  const rank = (old: string): number => (old === "gold" ? 2 : 1);
  const metals = ["tin", "lead", "gold"] as const;
  type Convert = (value: { old: any }) => object;
  const zod = (old: z.ZodType) => (convert: Convert) => z.object({ old }).transform(convert);
  const cases: [(convert: Convert) => StandardSchema, unknown, (old: any) => number][] = [
    [zod(z.enum(metals, "no metal")), "tin", rank],
    [zod(z.union([z.literal("tin"), z.literal("gold")])), "tin", rank],
    [(convert) => v.pipe(v.object({ old: v.picklist(metals) }), v.transform(convert)), "tin", rank],
    [(convert) => type({ old: "'tin' | 'gold'" }).pipe(convert), "tin", rank],
    [zod(z.literal([10, 20])), 10, (old) => old / 10],
    [zod(z.int().min(1).max(5)), 5, (old) => old * 20],
    [zod(z.int()), 0, (old) => Math.floor(old / 60)],
    [zod(z.iso.date()), "2020-05-17", (old) => Number(old.slice(5, 7))],
    [zod(text.regex(/^[A-F]$/)), "C", (old) => Number.parseInt(old, 16)],
  ];
  for (const [schemaOf, old, toNumber] of cases) {
    const read = (convert: Convert) =>
      migrate([before, before], { old }, [schemaOf(convert), output]);
    deepStrictEqual(await read((one) => ({ n: toNumber(one.old) })), [{ n: toNumber(old) }, 0]);
    deepStrictEqual(await read(() => ({ n: 7 })), [{ n: -1, old }, 1]);
  }
});

test("a date that is stored as its input is renamed", async () => {
  const date = text.transform((one) => new Date(one));
  const old = z.object({ at: date });
  const schema = z.union([
    z.object({ created: date }),
    old.transform(({ at }) => ({ created: at })),
  ]);
  const after = [schema, z.object({ created: z.date().optional() })] as const;
  deepStrictEqual(await migrate([old, z.object({ at: z.date() })], { at: "1970-01-01" }, after), [
    { created: new Date(0) },
    0,
  ]);
});

test("a conversion raises the version that the new shape demands", async () => {
  const old = v1.extend({ version: z.literal(1) });
  const schema = z.union([
    v2.extend({ version: z.literal(2) }),
    old.transform((one) => ({ ...toList(one), version: 2 })),
  ]);
  const after = [schema, listed.extend({ version: z.int() })] as const;
  deepStrictEqual(await migrate([old, old], { ...gold, version: 1 }, after), [
    { tags: ["gold"], version: 2 },
    0,
  ]);
});

test("a field is converted within a map, and in place of a fallback value", async () => {
  const old = z.map(text, v1);
  const read = (item: z.ZodType) =>
    migrate([old, old], new Map([["a", gold]]), [z.map(text, item), z.map(text, listed)]);
  deepStrictEqual(await read(either), [new Map([["a", { tags: ["gold"] }]]), 0]);
  deepStrictEqual(await read(z.object({})), [new Map([["a", { tags: [] }]]), 0]);
  const after = [
    v1.transform(({ tag }) => ({ tag: [tag] })),
    z.object({ tag: z.array(text).catch([]) }),
  ] as const;
  deepStrictEqual(await migrate([v1, v1], gold, after), [{ tag: ["gold"] }, 0]);
});

test("beyond 100,000 undecided fields none is lost, and other paths are still removed", () => {
  const fields = new UndecidedFields();
  const read = (i: number): void => fields.add(Buffer.from(`${i}`), { tag: i }, ["tag"]);
  const kept = (i: number): unknown =>
    fields.restore(Buffer.from(`${i}`), { tag: "changed", password: "x" }, {});
  for (let i = 0; i < 100_000; i++) read(i);
  assert.equal([0, 99_999, 100_000].map(kept), [{ tag: "changed" }, { tag: "changed" }, {}]);
  read(100_000);
  read(0);
  assert.equal([0, 100_000].map(kept), [{ tag: "changed" }, { tag: "changed" }]);
});

test.run();
