/** In a subspace with an `output` schema, a value is read as it was stored. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { type } from "arktype";
import fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, type StandardSchema, subspace } from "../../runtime/client/index.ts";
import { simulate } from "../../simhost/simulation/index.ts";
import { suite } from "../harness.ts";
import { anyCase, LIBRARIES, objectOf, observed } from "./schema-shapes.ts";
import { clientOf, warningsOf } from "./schema-support.ts";
import { SimulatedCluster } from "./simulated.ts";

const test = suite("client: reads of recorded outputs");

const cluster = new SimulatedCluster("recorded outputs");
const key = ["integer"] as const;
const CODECS = [codecs.json, codecs.msgpack];
const cents = z.number().transform((euros) => euros * 100);

const spaceOf = (
  schema: StandardSchema | undefined,
  output?: StandardSchema,
  codec = codecs.json,
) => subspace("any", { key, value: codec<any>(schema), output });

for (const [name, l] of Object.entries(LIBRARIES)) {
  test(`${name}: a read runs only the output schema, and adds its defaults`, async () => {
    const property = fc.asyncProperty(anyCase, fc.constantFrom(...CODECS), async (drawn, codec) => {
      const outputs: unknown[] = [];
      const schema = observed(objectOf(drawn.fields).build(l), outputs);
      const added = l.withDefault(l.base("string"), () => "new");
      const writer = spaceOf(schema, z.unknown(), codec);
      const fields = Object.fromEntries(drawn.fields.map((_, i) => [`f${i}`, l.unknown()]));
      const runs: unknown[] = [];
      const reader = spaceOf(observed(schema, runs), l.object({ ...fields, added }), codec);
      const client = clientOf({});
      await writer.putInput(client, [1], drawn.input);
      const expected = { ...(outputs[0] as object), added: "new" };
      deepStrictEqual(await reader.get(client, [1]), expected);
      await writer.putOutput(client, [1], outputs[0]);
      deepStrictEqual(await reader.get(client, [1]), expected);
      assert.equal(runs, []);
    });
    await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 30) });
  });

  test(`${name}: every kind of read returns a computed field as it was stored`, () =>
    cluster.run(async (client) => {
      const fields = { net: l.base("number"), at: l.base("date") };
      const output = l.object({ ...fields, tax: l.base("number") });
      for (const [index, codec] of [...CODECS, ...CODECS].entries()) {
        let percent = 19;
        const taxed = (one: any): unknown => ({ ...one, tax: (one.net * percent) / 100 });
        const inner = codec<any>(l.transform(l.object(fields), taxed));
        const isWrapped = index >= CODECS.length;
        const space = subspace([name, index], {
          key,
          value: isWrapped ? { ...inner } : inner,
          output,
        });
        const input = { net: 1000, at: new Date(5) };
        await client.transaction((t) => space.insertInput(t, [1], input));
        percent = 21;
        const from = await client.timestamp();
        const reads = [await space.get(client, [1]), ...(await space.batchGet(client, [[1]]))];
        reads.push((await space.getWithCommitTs(await client.snapshot(), [1]))?.value);
        await client.transaction(
          async (t) => {
            await space.putOutput(t, [1], await space.getForUpdate(t, [1]));
            reads.push(await space.get(t, [1]));
          },
          { pessimistic: true },
        );
        for await (const { value } of space.scan(client)) reads.push(value);
        for await (const { changes } of space.watch(client, { from })) {
          reads.push(changes[0]?.previous, changes[0]?.value);
          break;
        }
        deepStrictEqual(
          reads,
          Array.from({ length: 7 }, () => ({ ...input, tax: 190 })),
        );
      }
    }));
}

test("the input schema converts a value that the output schema rejects", async () => {
  const [v1, v2] = [z.object({ name: z.string() }), z.object({ names: z.array(z.string()) })];
  const either = z.union([v2, v1.transform(({ name }) => ({ names: name.split(" ") }))]);
  const client = clientOf({});
  await spaceOf(v1, v1).putInput(client, [1], { name: "Ada King" });
  const v3 = v2.extend({ age: z.int().default(0) });
  deepStrictEqual(await spaceOf(either, v3).get(client, [1]), { names: ["Ada", "King"], age: 0 });
  await warningsOf(async () =>
    deepStrictEqual(await spaceOf(v1, v2).get(client, [1]), { name: "Ada King" }),
  );
  await rejects(spaceOf(v2, v2).get(client, [1]), { reason: "misuse", message: /names: / });
});

test("a value that only a stricter output schema rejects opens with one warning, and can be corrected", async () => {
  const [client, at] = [clientOf({}), new Date(5)];
  const upTo = (max: number) => z.object({ price: z.number().max(max), at: z.date() });
  for (const codec of CODECS) {
    for (const schema of [undefined, z.object({ price: cents, at: z.date() })]) {
      await spaceOf(schema, upTo(500), codec).putOutput(client, [1], { price: 300, at });
      const space = spaceOf(schema, upTo(200), codec);
      const warnings = await warningsOf(async () => {
        deepStrictEqual(await space.get(client, [1]), { price: 300, at });
        await rejects(space.putOutput(client, [1], await space.get(client, [1])), {
          reason: "misuse",
        });
      });
      assert.equal(
        warnings.map((text) => text.includes("price: ")),
        [true],
      );
      await space.putOutput(client, [1], { price: 200, at });
      deepStrictEqual(await space.get(client, [1]), { price: 200, at });
    }
  }
});

test("a conversion keeps the stored defaults, and the fields that the output schema omits", async () => {
  const client = clientOf({});
  for (const codec of CODECS) {
    let last = 0n;
    const [id, v1] = [z.bigint().default(() => ++last), z.object({ note: z.string() })];
    await warningsOf(() =>
      spaceOf(v1, z.object({ id }), codec).putInput(client, [1], { note: "a" }),
    );
    const v2 = v1.extend({ age: z.int().default(7) });
    const readWith = (output: StandardSchema) => spaceOf(v2, output, codec).get(client, [1]);
    deepStrictEqual(await readWith(z.object({ id, age: z.int() })), { note: "a", age: 7, id: 1n });
    deepStrictEqual(await readWith(v2.strict()), { note: "a", age: 7 });
  }
});

test("a field that the output schema would change or remove lets no read compute another again", async () => {
  const client = clientOf({});
  const partial = z.object({ tax: z.int(), paid: z.boolean().default(false) });
  for (const codec of CODECS) {
    for (const output of [partial, partial.extend({ note: z.string().trim() })]) {
      let tax = 19;
      const schema = z
        .object({ note: z.string(), at: z.date() })
        .transform((one) => ({ ...one, tax }));
      const input = { note: " a", at: new Date(5) };
      await warningsOf(() => spaceOf(schema, output, codec).putInput(client, [1], input));
      tax = 21;
      const reader = spaceOf(schema, output.extend({ fee: z.int().default(2) }), codec);
      deepStrictEqual(await reader.get(client, [1]), { ...input, tax: 19, paid: false, fee: 2 });
    }
  }
});

test("a read keeps the properties of an instance that the output schema omits", async () => {
  class Point {
    x = 1;
    y = 2;
  }
  const client = clientOf({});
  for (const schema of [undefined, z.unknown()]) {
    const space = spaceOf(schema, z.object({ x: z.int() }));
    await warningsOf(() => space.putInput(client, [1], new Point()));
    deepStrictEqual(await space.get(client, [1]), { x: 1, y: 2 });
  }
});

test("the dates and defaults of the output schema are stored, also without an input schema", async () => {
  const client = clientOf({});
  for (const codec of CODECS) {
    for (const schema of [undefined, z.object({ at: z.coerce.date() })]) {
      let id = 0;
      const output = z.object({ at: z.date(), id: z.bigint().default(() => BigInt(++id)) });
      const space = spaceOf(schema, output, codec);
      await space.putInput(client, [1], { at: new Date(5) });
      deepStrictEqual(await space.get(client, [1]), { at: new Date(5), id: 1n });
    }
  }
});

test("an undefined field stays if the output schema demands it", async () => {
  const [client, schema] = [clientOf({}), type({ note: "string | undefined" }).array()];
  for (const codec of CODECS) {
    const space = spaceOf(schema, schema, codec);
    await space.putInput(client, [1], [{ note: undefined }]);
    deepStrictEqual(await space.get(client, [1]), [{ note: undefined }]);
  }
});

test("a value that the output schema would change is read as it was written, with one warning", async () => {
  const client = clientOf({});
  const form = z.object({ price: cents });
  for (const output of [form, z.object({}), z.never()]) {
    const space = spaceOf(form, output);
    const warnings = await warningsOf(async () => {
      for (const price of [2, 3]) await space.putInput(client, [1], { price });
    });
    assert.equal(
      warnings.map((text) => text.includes("`output`")),
      [true],
    );
    deepStrictEqual(await space.get(client, [1]), { price: 300 });
  }
});

test("a plain put does not transform a default that the output schema has added", async () => {
  const client = clientOf({});
  await spaceOf(z.object({}), z.object({})).putInput(client, [1], {});
  const space = spaceOf(
    z.object({ fee: cents.prefault(5) }),
    z.object({ fee: z.int().default(500) }),
  );
  await warningsOf(async () => space.put(client, [1], { ...(await space.get(client, [1])) }));
  deepStrictEqual(await space.get(client, [1]), { fee: 500 });
});

test("a simulated process remembers its own reads, and none of an earlier run", async () => {
  const prices = spaceOf(cents);
  const run = (euros: number) =>
    simulate(
      async ({ txn }) => {
        await prices.put(txn, [1], euros);
        await prices.put(txn, [1], await prices.get(txn, [1]));
        return prices.get(txn, [1]);
      },
      { stores: 1, faults: [] },
    );
  await warningsOf(async () => {
    assert.equal([(await run(3)).value, (await run(300)).value], [300, 30_000]);
  });
});

test("the record is stored as described", async () => {
  const cell = { bytes: new Uint8Array(0) };
  await spaceOf(z.object({ price: cents }), z.unknown()).putInput(clientOf(cell), [1], {
    price: 3,
  });
  const notes = '{"transformed":[["price"]],"output":{}}';
  assert.is(String(Buffer.from(cell.bytes)), `[ "rutile/output",{"price":300},${notes}]`);
});

test.run();
