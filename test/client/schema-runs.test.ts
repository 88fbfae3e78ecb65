/** How often a read or write runs its schema. `test/releases/typed/` compares the results. */
import { rejects } from "node:assert/strict";
import { type } from "arktype";
import * as v from "valibot";
import * as assert from "uvu/assert";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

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
  await warningsOf(() => spaceOf(schema).put(client, [], {}));
  assert.is((await spaceOf(schema).get(client, [])).count, 0);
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
  await warningsOf(() => spaceOf(schema).put(client, [], { inner, at: now() }));
  assert.equal((await spaceOf(schema).get(client, [])).inner, {});
});

test("a rule across fields is checked with the defaults that it has not seen", async () => {
  const inner = z.object({ low: z.int(), high: z.int().default(0) });
  const schema = z.object({
    range: inner.refine(({ low, high }) => low <= high).default({ low: 1, high: 0 }),
  });
  const space = spaceOf(schema, { output: schema, version: 1 });
  await rejects(space.put(clientOf({}), [], {}), /a read would fail/);
});

test.run();
