/**
 * How often a read or write runs its schema. `test/rig/last-release/typed/` compares the results.
 */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { type } from "arktype";
import * as v from "valibot";
import * as assert from "uvu/assert";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { clientOf } from "../../rig/client/schema-support.ts";

const test = suite("client: runs of a schema");

let runs = 0;
const counted = (): boolean => ++runs > 0;
const now = (): Date => new Date();

/** Each run checks `name` once. */
const ROWS: Readonly<Record<string, any>> = {
  zod: z.object({
    name: z.string().refine(counted),
    lines: z.array(z.object({ item: z.string().trim(), count: z.int().default(1) })),
    added: z.date().default(now),
  }),
  zod3: z3.object({
    name: z3.string().refine(counted),
    lines: z3.array(z3.object({ item: z3.string().trim(), count: z3.number().default(1) })),
    added: z3.date().default(now),
  }),
  valibot: v.object({
    name: v.pipe(v.string(), v.check(counted)),
    lines: v.array(
      v.object({ item: v.pipe(v.string(), v.trim()), count: v.optional(v.number(), 1) }),
    ),
    added: v.optional(v.date(), now),
  }),
  arktype: type({
    name: type("string").narrow(counted),
    lines: type({ item: "string", count: "number = 1" }).array(),
    added: ["Date", "=", now],
  }),
};

const spaceOf = (value: any, options: object = {}) =>
  subspace<[], any>("rows", { key: [], value, ...options });

async function runsOf(call: () => Promise<unknown>): Promise<number> {
  runs = 0;
  await call();
  return runs;
}

for (const [name, schema] of Object.entries(ROWS)) {
  test(`${name}: a row with dates and defaults is validated once for a write and once for a read`, async () => {
    const input = { name: "a", lines: [{ item: " b " }], unknown: 1 };
    const once = await runsOf(async () => schema["~standard"].validate(input));
    for (const codec of [codecs.json, codecs.msgpack]) {
      for (const options of [{}, { output: schema, version: 1 }]) {
        const client = clientOf({});
        const space = spaceOf(codec(schema), options);
        assert.is(await runsOf(() => space.put(client, [], input)), once);
        assert.is(await runsOf(() => space.get(client, [])), once);
        assert.instance((await space.get(client, [])).added, Date);
        await spaceOf(codec()).put(client, [], input);
        assert.is(await runsOf(() => space.get(client, [])), once);
      }
    }
  });
}

test("a default that its own schema rejects is never stored unreadable", async () => {
  const schema = z.object({ count: z.int().min(1).default(0), at: z.date().default(now) });
  const client = clientOf({});
  const versioned = spaceOf(schema, { output: schema, version: 1 });
  await rejects(versioned.put(client, [], {}), /a read would fail/);
  await rejects(spaceOf(schema).put(client, [], {}), /a read would fail/);
  // The schema reads such a field, but a comparison of input and output does not list it.
  const hidden = Object.defineProperty({}, "count", { value: undefined });
  await rejects(versioned.put(client, [], hidden), /a read would fail/);
});

test("a field that a schema demands and no format stores is noticed", async () => {
  const schema = type({ "+": "delete", inner: { name: "string" }, at: "Date" });
  const inner = Object.defineProperty({}, "name", { value: "a" });
  const client = clientOf({});
  const versioned = spaceOf(schema, { output: schema, version: 1 });
  await rejects(versioned.put(client, [], { inner, at: now() }), /a read would fail/);
  await rejects(spaceOf(schema).put(client, [], { inner, at: now() }), /a read would fail/);
});

test("a rule across fields is checked with the defaults that it has not seen", async () => {
  const inner = z.object({ low: z.int(), high: z.int().default(0) });
  const schema = z.object({
    range: inner.refine(({ low, high }) => low <= high).default({ low: 1, high: 0 }),
  });
  const space = spaceOf(schema, { output: schema, version: 1 });
  await rejects(space.put(clientOf({}), [], {}), /a read would fail/);
});

const inCents = (result: any) =>
  result.issues?.length > 0 ? result : { ...result, value: { price: result.value.price * 100 } };
const standardOf = ({ "~standard": standard }: any) => ({
  ...standard,
  validate: (value: unknown) => inCents(standard.validate(value)),
});
const derived = (schema: any) =>
  Object.create(schema, { "~standard": { value: standardOf(schema) } });
const withRun = (schema: any) =>
  v.pipe({ ...schema, "~run": (...all: unknown[]) => inCents(schema["~run"](...all)) });

test("the transform of a wrapper is noticed, also that of a default", async () => {
  const valibot = v.object({ price: v.optional(v.number(), 1) });
  const zod = () => z.object({ price: z.number().default(1) });
  const wrappers = [
    { ...valibot, "~standard": standardOf(valibot) },
    withRun(valibot),
    withRun(v.pipe(valibot, v.readonly())),
    derived(zod()),
    Object.assign(zod(), { "~standard": standardOf(zod()) }),
    derived(z3.object({ price: z3.number().default(1) })),
    derived(type({ price: "number = 1" })),
  ];
  for (const schema of wrappers) {
    for (const input of [{ price: 1 }, {}]) {
      const client = clientOf({});
      await rejects(spaceOf(schema).putInput(client, [], input), /a read would change price/);
      const versioned = spaceOf(schema, { output: schema, version: 1 });
      await rejects(versioned.put(client, [], input), /a read would change price/);
    }
  }
});

test("the transform of a schema with the `validate` of another one is noticed", async () => {
  const base = v.object({ price: v.number() });
  const cents = v.pipe(
    base,
    v.transform(({ price }) => ({ price: price * 100 })),
  );
  const [client, space] = [clientOf({}), spaceOf({ ...base, "~standard": cents["~standard"] })];
  await rejects(space.putInput(client, [], { price: 1 }), /a read would change price/);
});

test("a row is refused or stays readable if its schema depends on something that is not stored", async () => {
  const [plan, symbol] = [{ seats: 9 }, Symbol("symbol")];
  const Plan: any = Object.defineProperty(() => {}, Symbol.hasInstance, {
    value: (value: unknown) => value === plan,
  });
  const list = Object.assign([1], { total: 1 });
  const cases: [any, unknown][] = [
    [type({ a: type.enumerated(plan, { seats: 1 }) }), { a: plan }],
    [z.object({ a: z.literal(plan as any) }), { a: plan }],
    [z3.object({ a: z3.literal(plan as any) }), { a: plan }],
    [v.object({ a: v.picklist([plan as any]) }), { a: plan }],
    [z.object({ a: z.instanceof(Plan) }), { a: plan }],
    [v.object({ a: v.instance(Plan) }), { a: plan }],
    [z.object({ constructor: z.string().optional() }), Object.create(null)],
    [z.object({ valueOf: z.int().optional(), a: z.int().default(1) }), Object.create(null)],
    [type({ [symbol]: "number" }), { [symbol]: 1 }],
    [type({ [symbol]: "number", a: "number = 1" }), { [symbol]: 1 }],
    [type("number[]").and({ total: "number" }), list],
    [type({ a: { total: "number" } }), { a: list }],
    [type({ a: { total: "number" } }), { a: Object.assign(new Date(0), { total: 1 }) }],
  ];
  for (const [schema, input] of cases) {
    for (const codec of [codecs.json, codecs.msgpack]) {
      const [client, space] = [clientOf({}), spaceOf(codec(schema))];
      const expected = JSON.stringify(schema["~standard"].validate(input).value);
      await space.putInput(client, [], input).then(
        async () => assert.is(JSON.stringify(await space.get(client, [])), expected),
        (error: Error) => assert.match(error.message, "a read would fail"),
      );
    }
  }
  const dated = type({ a: type.enumerated(plan, { seats: 1 }), at: "Date" });
  const versioned = spaceOf(dated, { output: dated, version: 1 });
  await rejects(versioned.put(clientOf({}), [], { a: plan, at: now() }), /a read would fail/);
});

test("MessagePack refuses a Map in a property of an array", async () => {
  const list = Object.assign([1], { map: new Map() });
  await rejects(spaceOf(codecs.msgpack()).put(clientOf({}), [], list), /arrays and plain objects/);
});

test("a put does not call a lazy schema that its value does not reach", async () => {
  let child: z.ZodType = z.never();
  const space = spaceOf(z.object({ children: z.array(z.lazy(() => child)) }));
  const client = clientOf({});
  await space.put(client, [], { children: [] });
  child = z.string();
  await space.put(client, [], { children: ["a"] });
  deepStrictEqual(await space.get(client, []), { children: ["a"] });
});

test("a put does not call a getter that its value does not reach", async () => {
  for (const library of [z, z3, v] as any[]) {
    let [calls, child] = [0, library.never()];
    const block = library.object({
      get data() {
        calls += 1;
        return child;
      },
    });
    const space = spaceOf(library.object({ blocks: library.array(block) }));
    const client = clientOf({});
    calls = 0;
    await space.put(client, [], { blocks: [] });
    assert.is(calls, 0);
    child = library.string();
    await space.put(client, [], { blocks: [{ data: "a" }] });
    deepStrictEqual(await space.get(client, []), { blocks: [{ data: "a" }] });
  }
});

test("a schema that makes its own parts is built only as deep as its values", async () => {
  let levels = 0;
  const tree = (): z.ZodType => {
    levels += 1;
    return z.object({
      get children() {
        return z.array(tree());
      },
    });
  };
  const [space, client] = [spaceOf(tree()), clientOf({})];
  const value = { children: [{ children: [] }] };
  await space.put(client, [], value);
  deepStrictEqual(await space.get(client, []), value);
  assert.ok(levels < 10, `${levels} levels`);
});

test("a put leaves Zod's registry as it is", async () => {
  const name = z.string().check(z.meta({ id: "Name" }));
  const user = z.object({ name }).meta({ id: "User" });
  const before = z.toJSONSchema(z.globalRegistry);
  await spaceOf(user).put(clientOf({}), [], { name: "a" });
  deepStrictEqual(z.toJSONSchema(z.globalRegistry), before);
  z.globalRegistry.remove(name).remove(user);
});

test.run();
