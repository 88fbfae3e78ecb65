/** Generated schemas of Zod, Valibot and ArkType: a read returns what the write's schema made. */
import { deepStrictEqual } from "node:assert/strict";
import { mock } from "node:test";
import fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, type StandardSchema, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { anyCase, LIBRARIES, objectOf, observed, SECRET } from "./schema-shapes.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

const test = suite("client: outputs of generated schemas");

let counter = 0;

/** What 0.5.0 stored for a schema with a transform, if its reads were right. */
function oldBytes(codec: typeof codecs.json, schema: StandardSchema, input: unknown) {
  const bytes = codec().encode(input);
  const result = schema["~standard"].validate(codec().decode(bytes)) as { issues?: unknown };
  return result.issues === undefined ? bytes : undefined;
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: a default is not transformed when it is put back, but a new input is`, () => {
    const cents = library.transform(library.base("number"), (euros) => euros * 100);
    const fee = library.withDefault(cents, () => 5);
    const plain = library.object({ fee });
    const enclosed = library.transform(plain, (value) => ({ ...value, kind: "fee" }));
    const validate = (value: unknown) => plain["~standard"].validate(value);
    const hidden = { "~standard": { version: 1, vendor: "other", validate } };
    for (const schema of [plain, enclosed, hidden]) {
      const codec = codecs.json<any>(schema);
      const putAndGet = (value: object) => codec.decode(codec.encode(value));
      const read = putAndGet({});
      // Zod takes this default for an output.
      assert.is(read.fee, name === "zod" ? 5 : 500);
      assert.equal(putAndGet(read), read);
      assert.equal(putAndGet({ ...read }), read);
      assert.is(putAndGet({ fee: 7 }).fee, 700);
    }
  });

  test(`${name}: nor is a default that is an object, an array or a new value each time`, () => {
    const cents = library.transform(library.base("number"), (euros) => euros * 100);
    const fields = {
      ship: library.withDefault(library.object({ fee: cents }), () => ({ fee: 5 })),
      fees: library.withDefault(library.array(cents), () => [5, 6]),
      tip: library.withDefault(cents, () => ++counter),
    };
    const codec = codecs.json<any>(library.transform(library.object(fields), (o) => ({ ...o })));
    const read = codec.decode(codec.encode({}));
    assert.equal(codec.decode(codec.encode(read)), read);
  });

  test(`${name}: a read validates a value with a computed field twice at most`, () => {
    const cents = library.transform(library.base("number"), (euros) => euros * 100);
    const priced = library.object({ price: cents, count: library.base("number") });
    let validations = 0;
    const codec = codecs.json<any>(
      library.transform(priced, (value) => {
        validations++;
        return { ...value, total: value.price * value.count };
      }),
    );
    const bytes = codec.encode({ price: 3, count: 2 });
    validations = 0;
    assert.equal(codec.decode(bytes), { price: 300, count: 2, total: 600 });
    assert.ok(validations <= 2, `${validations} validations`);
  });

  test(`${name}: outputs are stored, read, written back, and completed by a new schema`, () => {
    const property = fc.property(anyCase, fc.boolean(), ({ fields, input }, isJson) => {
      const codec = isJson ? codecs.json : codecs.msgpack;
      const schemaWith = (more: object): StandardSchema =>
        objectOf(fields, () => more).build(library);
      const schema = schemaWith({});
      const outputs: unknown[] = [];
      const bytes = codec(observed(schema, outputs)).encode(input);
      const output = outputs[0] as object;
      assert.not(Buffer.from(bytes).includes(SECRET), "a removed or replaced input is stored");
      mock.timers.tick(5000);
      const reader = codec(schema);
      const read = reader.decode(bytes) as object;
      deepStrictEqual(read, output);

      // A time that the schema sets is set again. A renamed object is no input of the schema.
      const { name: text } = objectOf(fields);
      const isKept = !/now|renamed/.test(text);
      if (isKept) deepStrictEqual(reader.decode(reader.encode({ ...read })), output);

      const added = library.withDefault(library.base("string"), () => "new");
      if (!text.includes("renamed"))
        deepStrictEqual(codec(schemaWith({ added })).decode(bytes), { ...output, added: "new" });
      if (!text.includes("renamed")) {
        const fewer = fields.slice(0, -1);
        const { [`f${fewer.length}`]: _, ...rest } = output as Record<string, unknown>;
        deepStrictEqual(codec(objectOf(fewer).build(library)).decode(bytes), rest);
      }
      const stricter = codec(schemaWith({ required: library.base("string") }));
      assert.throws(() => stricter.decode(bytes), /required/);

      const old = /default|salted|now/.test(text) ? undefined : oldBytes(codec, schema, input);
      if (old === undefined) return;
      const oldRead = reader.decode(old) as object;
      deepStrictEqual(oldRead, output);
      if (isKept) deepStrictEqual(reader.decode(reader.encode({ ...oldRead })), output);
    });
    mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
    try {
      fc.assert(property, {
        numRuns: Number(process.env["RUNS"] ?? (name === "arktype" ? 40 : 150)),
      });
    } finally {
      mock.timers.reset();
    }
  });
}

class Money {
  readonly cents: number;
  constructor(euros: number) {
    this.cents = euros * 100;
  }
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: explicit writes depend on their arguments alone, and classes come back`, async () => {
    const property = fc.asyncProperty(anyCase, fc.boolean(), async ({ fields, input }, isJson) => {
      const outputs: unknown[] = [];
      const spaceWith = (more: object, output: StandardSchema = z.unknown()) => {
        const schema = observed(objectOf(fields, () => more).build(library), outputs);
        const value = (isJson ? codecs.json : codecs.msgpack)(schema);
        return subspace("any", { key: ["integer"], value, output });
      };
      const cell = { bytes: new Uint8Array(0) };
      const [client, space] = [clientOf(cell), spaceWith({})];
      const readLater = (from: typeof space): Promise<unknown> => {
        mock.timers.tick(5000);
        assert.not(Buffer.from(cell.bytes).includes(SECRET), "a replaced input is stored");
        return from.get(client, [1]);
      };
      const { name: text } = objectOf(fields);
      const warnings = await warningsOf(async () => {
        await space.putInput(client, [1], input);
        const output = outputs[0] as object;
        // First as a process that has read nothing, then after a read.
        for (const writer of [spaceWith({}), space]) {
          await writer.putOutput(client, [1], output);
          deepStrictEqual(await readLater(space), output);
        }
        if (text.includes("renamed")) return;
        const added = library.withDefault(library.base("string"), () => "new");
        // The input schema completes a value that `output` rejects.
        const demanding = spaceWith({ added }, z.looseObject({ added: z.string() }));
        const told = await warningsOf(async () =>
          deepStrictEqual(await readLater(demanding), { ...output, added: "new" }),
        );
        assert.match(told.join(), "to infer a conversion");
      });
      assert.equal(warnings, []);
      if (!/now|renamed/.test(text)) {
        const read = (await readLater(space)) as object;
        const value = (isJson ? codecs.json : codecs.msgpack)(objectOf(fields).build(library));
        const putBack = value.encode({ ...(value.decode(cell.bytes) as object) });
        deepStrictEqual(value.decode(putBack), read);
      }

      if (text.includes("renamed")) return;
      const sum = library.transform(library.base("number"), (euros) => new Money(euros));
      const sums = spaceWith({ sums: library.array(sum) });
      outputs.length = 0;
      const told = await warningsOf(() =>
        sums.putInput(client, [1], { ...(input as object), sums: [3] }),
      );
      assert.match(told.join(), "The input of sums.0 is stored");
      deepStrictEqual(await readLater(sums), outputs[0]);
    });
    mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
    try {
      await fc.assert(property, { numRuns: Number(process.env["RUNS"] ?? 40) });
    } finally {
      mock.timers.reset();
    }
  });
}

test.run();
