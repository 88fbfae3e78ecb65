/** Without a version, a subspace writes only what its schema reproduces. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { mock } from "node:test";
import { type } from "arktype";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, subspace, type SubspaceOptions } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { anyCase, LIBRARIES, objectOf, observed } from "../../rig/client/schema-shapes.ts";
import { clientOf } from "../../rig/client/schema-support.ts";

const test = suite("client: schemas without a version");

const CODECS = [codecs.json, codecs.msgpack];
const PUTS = ["put", "putInput", "putOutput"] as const;
const STEPS = { reason: "misuse", message: /needs a version\. 1\. .*putInput.* 2\. .* 3\. / };

const spaceOf = (value: any, options: SubspaceOptions = {}) =>
  subspace<["integer"], any>("unversioned", { key: ["integer"], value, ...options });

for (const [name, l] of Object.entries(LIBRARIES)) {
  const withField = (convert: (input: any) => unknown) =>
    l.object({ field: l.transform(l.base("number"), convert) });

  test(`${name}: a value is read and written back as it was made, or its write is refused`, async () => {
    const property = fc.property(anyCase, fc.constantFrom(...CODECS), async (drawn, codec) => {
      const [cell, results]: [{ bytes?: Uint8Array }, unknown[]] = [{}, []];
      const space = spaceOf(codec(observed(objectOf(drawn.fields).build(l), results)));
      const put = space.put(clientOf(cell), [1], drawn.input);
      if (
        await put.then(
          () => false,
          () => true,
        )
      ) {
        await rejects(put, STEPS);
        return assert.is(cell.bytes, undefined);
      }
      for (let round = 0; round < 2; round++) {
        mock.timers.tick(5000);
        const read: unknown = await space.get(clientOf(cell), [1]);
        deepStrictEqual(read, results[0]);
        await space.put(clientOf(cell), [1], read);
      }
    });
    mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
    const numRuns = Number(process.env["RUNS"] ?? 100);
    await fc.assert(property, { numRuns }).finally(() => mock.timers.reset());
  });

  test(`${name}: each write of a transform fails with the steps, and stores nothing`, async () => {
    const converts = [(n: number) => n * 100, String, () => Math.random(), () => Date.now()];
    for (const codec of CODECS)
      for (const convert of converts)
        for (const put of PUTS)
          for (const output of [undefined, z.unknown()]) {
            const cell = {};
            const space = spaceOf(codec(withField(convert)), { output });
            await rejects(space[put](clientOf(cell), [1], { field: 3 }), STEPS);
            deepStrictEqual(cell, {});
          }
  });

  test(`${name}: a read computes no field again`, async () => {
    const invoice = l.object({ net: l.base("number"), tax: l.base("number") });
    const taxed = (percent: number) =>
      l.transform(l.object({ net: l.base("number") }), ({ net }) => ({ net, tax: net * percent }));
    for (const codec of CODECS) {
      const client = clientOf({});
      await spaceOf(codec(taxed(20))).put(client, [1], { net: 1 });
      await rejects(spaceOf(codec(taxed(25))).get(client, [1]), STEPS);
      const versioned = spaceOf(codec(taxed(25)), { output: invoice, version: 1 });
      deepStrictEqual(await versioned.get(client, [1]), { net: 1, tax: 20 });
      await versioned.putOutput(client, [1], { net: 1, tax: 20 });
      const output = taxed(25);
      const recomputing = spaceOf(codec(output), { output, version: 1 });
      await rejects(recomputing.get(client, [1]), /`output` would change tax/);
    }
  });
}

test("a schema may normalize a stored field, and replace an invalid one if it says so", async () => {
  const at = new Date("2031-02-03");
  const cases: [any, unknown, unknown][] = [
    [z.object({ a: z.string().trim().toLowerCase() }), " B", "b"],
    [v.object({ a: v.pipe(v.string(), v.trim()) }), " b", "b"],
    [type({ a: "string.trim" }), " b", "b"],
    [z.object({ a: z.coerce.date() }), "2031-02-03", at],
    [z.object({ a: z.coerce.number() }), "5", 5],
    [z.object({ a: z.int().catch(0).optional() }), "x", 0],
    [z3.object({ a: z3.number().catch(0) }), "x", 0],
    [v.object({ a: v.fallback(v.number(), 0) }), "x", 0],
    [v.object({ a: v.nullish(v.number(), 1) }), null, 1],
  ];
  for (const [schema, stored, read] of cases)
    for (const codec of CODECS)
      for (const version of [undefined, 1]) {
        const client = clientOf({});
        await spaceOf(codec(), { version }).put(client, [1], { a: stored });
        const space = spaceOf(codec(schema), { version, output: version && schema });
        deepStrictEqual(await space.get(client, [1]), { a: read });
        await space.put(client, [1], { a: stored });
        deepStrictEqual(await space.get(client, [1]), { a: read });
      }
});

test("a field that is computed from others is not taken for the clock's time", async () => {
  const order = z.object({ at: z.date(), price: z.number() });
  const computed = order.transform((one) => ({
    ...one,
    due: new Date(Number(one.at) + 86_400_000),
    total: 3 * one.price,
  }));
  const stamped = order.transform((one) => ({ ...one, seconds: Math.floor(Date.now() / 1000) }));
  const input = { at: new Date(), price: 5e8 };
  for (const version of [undefined, 1]) {
    const client = clientOf({});
    const of = (schema: any) => spaceOf(schema, { version, output: version && schema });
    await of(computed).put(client, [1], input);
    deepStrictEqual(await of(computed).get(client, [1]), computed.parse(input));
    await rejects(of(stamped).put(client, [1], input), /compute the time seconds again/);
  }
});

test("no fallback or default replaces a result that 0.13.0 has stored", async () => {
  const text = z.string().optional();
  const cases: [any, object, object][] = [
    [z.object({ a: z.stringbool().catch(false) }), { a: true }, { transformed: [["a"]] }],
    [
      v.object({ a: v.fallback(v.pipe(v.string(), v.transform(Number)), 0) }),
      { a: 4 },
      { transformed: [["a"]] },
    ],
    [z.object({ a: text.default("x").transform((a) => a || undefined) }), {}, { derived: [["a"]] }],
    [z.object({ b: text }).transform(({ b }) => ({ a: b })), { a: "Ada" }, { derived: [["a"]] }],
  ];
  for (const [schema, stored, notes] of cases) {
    const bytes = Buffer.from(`[ ${JSON.stringify(["rutile/output", stored, notes]).slice(1)}`);
    const read = (options?: SubspaceOptions) =>
      spaceOf(schema, options).get(clientOf({ bytes }), [1]);
    await rejects(read(), STEPS);
    await rejects(read({ output: schema, version: 1 }), /would change a/);
    deepStrictEqual(await read({ output: z.unknown(), version: 1 }), stored);
  }
});

test("a read fails if the input schema would convert a field that `output` leaves out", async () => {
  const [client, before] = [clientOf({}), z.object({ tag: z.string() })];
  await spaceOf(before, { output: before }).putInput(client, [1], { tag: "a" });
  const form = before.transform(({ tag }) => ({ tags: [tag] }));
  const output = z.object({ tags: z.array(z.string()).default([]) });
  await rejects(spaceOf(form, { output }).get(client, [1]), STEPS);
});

test("a schema reads another language's integer of 64 bits as the type that it declares", async () => {
  // { at: 1700000000000, id: 2 ** 60 }, both as uint 64.
  const bytes = Buffer.from("82a26174cf0000018bcfe56800a26964cf1000000000000000", "hex");
  const [at, id] = [1_700_000_000_000, 2n ** 60n];
  for (const schema of [
    z.object({ at: z.int(), id: z.bigint() }),
    v.object({ at: v.number(), id: v.bigint() }),
    type({ at: "number", id: "bigint" }),
  ])
    deepStrictEqual(codecs.msgpack<unknown>(schema).decode(bytes), { at, id });
  assert.throws(() => codecs.msgpack(z.object({ id: z.number() })).decode(bytes), /id: /);
  const client = clientOf({ bytes });
  const events = spaceOf(codecs.msgpack(z.object({ at: z.number() })));
  await events.put(client, [1], await events.get(client, [1]));
  deepStrictEqual(await spaceOf(codecs.msgpack()).get(client, [1]), { at, id });
  deepStrictEqual(codecs.msgpack().decode(bytes), { at: BigInt(at), id });
});

test("without a schema, a value that the format would change is refused", () => {
  const inBoth = [[undefined], Array(1), [String], { id: String }, [Symbol("a")], new Date(NaN)];
  const inJson = [NaN, -Infinity, Uint8Array.of(1), Buffer.of(1)];
  for (const [codec, values] of [
    [codecs.json(), [...inBoth, ...inJson]],
    [codecs.msgpack(), [...inBoth, Float32Array.of(1)]],
  ] as const) {
    for (const value of values)
      for (const whole of [value, { deep: [{ value }] }]) assert.throws(() => codec.encode(whole));
    deepStrictEqual(codec.decode(codec.encode({ a: undefined, b: [{ c: undefined }] })), {
      b: [{}],
    });
  }
  assert.throws(() => codecs.json().encode({ total: NaN }), /NaN as null \(in "total"\)/);
});

test.run();
