/** A subspace with a version converts old values only as it states, and refuses later ones. */
import { deepStrictEqual, rejects, throws } from "node:assert/strict";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, subspace, type SubspaceOptions } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { anyCase, LIBRARIES, objectOf, observed } from "../../rig/client/schema-shapes.ts";
import { clientOf, warningsOf } from "../../rig/client/schema-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: versions of subspaces");

const CODECS = [codecs.json, codecs.msgpack];
const text = z.string();
const priced = z.object({ price: z.int() });
const inEuros = z.object({ price: z.number().transform((euros) => euros * 100) });

const spaceOf = (value: any, options: SubspaceOptions = {}) =>
  subspace<["integer"], any>("any", { key: ["integer"], value, ...options });
const misuse = (message: RegExp): object => ({ reason: "misuse", message });

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: only putInput runs the input schema, once, and reads return its result`, async () => {
    const output = z.unknown();
    const property = fc.property(anyCase, fc.constantFrom(...CODECS), async (drawn, codec) => {
      const client = clientOf({});
      const results: unknown[] = [];
      const value = codec(observed(objectOf(drawn.fields).build(library), results));
      const reader = spaceOf(value, { output, version: 2, migrations: { 2: (old) => [old] } });
      await spaceOf(value, { output, version: 1 }).putInput(client, [1], drawn.input);
      assert.is(results.length, 1);
      const [expected] = results.splice(0);
      deepStrictEqual(await reader.get(client, [1]), [expected]);
      await reader.putOutput(client, [1], [expected]);
      deepStrictEqual(await reader.get(client, [1]), [expected]);
      assert.equal(results, []);
    });
    const numRuns = Number(process.env["RUNS"] ?? 20);
    assert.equal(await warningsOf(() => fc.assert(property, { numRuns })), []);
  });
}

test("scans and watches apply each later migration once, in order", () =>
  new SimulatedCluster("versions").run(async (client) => {
    const from = await client.timestamp();
    await client.transaction(async (t) => {
      for (const version of [undefined, 1, 2, 3])
        await spaceOf(codecs.json(), { version }).put(t, [version ?? 0], "");
    });
    const space = spaceOf(codecs.json(), {
      version: 3,
      migrations: { 1: (old) => `${old}a`, 2: (old) => `${old}b`, 3: (old) => `${old}c` },
    });
    const values: unknown[] = [];
    for await (const { value } of space.scan(client)) values.push(value);
    assert.equal(values, ["abc", "bc", "c", ""]);
    for await (const { changes } of space.watch(client, { from })) {
      assert.equal(
        changes.map(({ value }) => value),
        values,
      );
      break;
    }
  }));

test("a removed field is erased, and no password is hashed again", async () => {
  let hashes = 0;
  const form = z.object({ password: text.transform(() => `hash ${++hashes}`), card: text });
  const output = z.object({ password: text });
  const stored = '{"password":"hash 1","card":"4111"},{"transformed":[["password"]],"output":{}}';
  const cell = { bytes: codecs.text.encode(`[ "rutile/output",${stored}]`) };
  const client = clientOf(cell);
  const migrations = { 1: ({ card: _card, ...rest }: any) => rest };
  const after = spaceOf(form.extend({ terms: z.literal(true) }), {
    output,
    version: 1,
    migrations,
  });
  deepStrictEqual(await after.get(client, [1]), { password: "hash 1" });
  await after.putOutput(client, [1], await after.get(client, [1]));
  assert.is(codecs.text.decode(cell.bytes), 'rutile/v1 {"password":"hash 1"}');
  assert.is(hashes, 0);
});

test("a value of a later version cannot be written back", async () => {
  for (const codec of CODECS) {
    const client = clientOf({});
    await spaceOf(codec(), { version: 2 }).put(client, [1], { price: 1, currency: "EUR" });
    for (const older of [
      spaceOf(codec(priced), { output: priced, version: 1 }),
      spaceOf(codec(), { version: 1 }),
      spaceOf(codec(priced)),
      spaceOf(codec(), { output: priced }),
    ])
      await rejects(older.get(client, [1]), misuse(/has version 2, .* upgrade this program/));
    const unchecked = spaceOf(codec());
    deepStrictEqual(await unchecked.get(client, [1]), { price: 1, currency: "EUR" });
    await rejects(unchecked.put(client, [1], { price: 2 }), misuse(/declare that `version`/));
  }
});

test("a missing or faulty migration fails the read, and is named", async () => {
  const client = clientOf({});
  await spaceOf(priced).put(client, [1], { price: 3 });
  const read = (migrations: SubspaceOptions["migrations"]) =>
    spaceOf(priced, { output: priced, version: 2, migrations }).get(client, [1]);
  await rejects(read({}), misuse(/no version: add migrations\[2\]/));
  await rejects(read({ 2: () => undefined }), misuse(/\[2\] must return/));
  await rejects(read({ 2: () => Promise.reject(new Error("late")) }), misuse(/synchronous/));
  await rejects(read({ 2: (old) => old.a.b }), misuse(/\[2\] threw TypeError/));
  await rejects(read({ 2: () => ({}) }), misuse(/price: .* convert it in `migrations`/));
});

const toCents = { 1: (old: any) => ({ price: 100 * old.price }) };

test("an invalid declaration is refused", () => {
  function refused(value: unknown, fields: object, message: RegExp): void {
    throws(() => spaceOf(value, fields), misuse(message));
  }
  const valid = { version: 1, migrations: toCents };
  for (const version of [undefined, 0, 1.5, "1", 1n, 1e9])
    refused(codecs.json(), { ...valid, version }, /version must/);
  for (const version of [0, "1.2.0"]) refused(codecs.json(), { version }, /version must/);
  refused(codecs.json(), { version: 2, migrations: "./sql" }, /migrations must/);
  refused(priced, { version: 1 }, /needs `output`.*a field of your own/);
  refused(priced, { owner: "ada" }, /no field "owner"/);
  const steps = [{ "-1": String }, { 2: String }, { v1: String }, { 1: priced }, { 1: undefined }];
  for (const migrations of [[String], [{ up: String }], String, new Map([[1, String]]), ...steps])
    refused(codecs.json(), { version: 1, migrations }, /migrations\S* must/);
  for (const value of [priced, codecs.json(priced), codecs.msgpack(priced)])
    refused(value, valid, /needs `output`/);
  refused(priced, { ...valid, output: codecs.json(priced) }, /output must be a Standard Schema/);
  refused(priced, { ...valid, ouptut: priced }, /no field "ouptut": use `output`/);
  refused(codecs.text, valid, /needs a schema, codecs.json/);
  for (const misplaced of [
    { version: 1, migration: toCents },
    { version: 1, mirgations: [String] },
    { version: 1, migrate: String },
    { version: 1, upgrades: toCents },
    { version: 1, ...toCents },
    { Version: 1, Migrations: toCents },
    { options: valid },
  ])
    refused(codecs.json(), misplaced, /a subspace has no field/);
  const types = { key: ["integer"], value: priced };
  throws(() => (subspace as any)("any", types, valid), misuse(/third argument/));
  for (const codec of CODECS) throws(() => (codec as any)(priced, valid), misuse(/second arg/));
});

test("with migrations, an application's codec that stores no version does not write", async () => {
  const own = {
    encode: (value: unknown) => Buffer.from(JSON.stringify(value)),
    decode: (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString()),
  };
  for (const [value, message] of [
    [{ ...codecs.json(priced) }, /needs `output`/],
    [own, /needs a schema, codecs.json/],
  ] as const) {
    const client = clientOf({});
    await spaceOf(value).put(client, [1], { price: 3 });
    const space = spaceOf(value, { version: 1, migrations: toCents });
    await rejects(space.get(client, [1]), misuse(message));
    for (const put of ["put", "putInput", "putOutput"] as const)
      await rejects(space[put](client, [1], { price: 500 }), misuse(message));
    const corrected = spaceOf(priced, { output: priced, version: 1, migrations: toCents });
    deepStrictEqual(await corrected.get(client, [1]), { price: 300 });
  }
});

test("with migrations, an application's codec may bypass the format only for empty values", async () => {
  const json = codecs.json();
  const own = {
    encode: (value: unknown) => (value === null ? new Uint8Array(0) : json.encode(value)),
    decode(bytes: Uint8Array) {
      const [, price] = codecs.text.decode(bytes).split("=");
      if (bytes.length === 0) return null;
      return price === undefined ? json.decode(bytes) : { price: Number(price) };
    },
  };
  const client = clientOf({});
  const space = spaceOf(own, { version: 1, migrations: toCents });
  await spaceOf(codecs.text).put(client, [1], "euros=3");
  await rejects(space.get(client, [1]), misuse(/its migrations cannot run/));
  await spaceOf(codecs.text).put(client, [1], '{"price":3}');
  deepStrictEqual(await space.get(client, [1]), { price: 300 });
  await space.put(client, [1], null);
  assert.is(await space.get(client, [1]), null);
});

test("a gap in the migrations fails only the reads that need the missing one", async () => {
  const client = clientOf({});
  const space = spaceOf(codecs.json(), { version: 3, migrations: { ...toCents, 3: String } });
  for (const version of [undefined, 1]) {
    await spaceOf(codecs.json(), { version }).put(client, [1], { price: 3 });
    await rejects(space.get(client, [1]), misuse(/add migrations\[2\]/));
  }
  await spaceOf(codecs.json(), { version: 2 }).put(client, [1], 3);
  assert.is(await space.get(client, [1]), "3");
});

test("a version without `migrations` skips no stored version", async () => {
  const client = clientOf({});
  const space = spaceOf(codecs.json(), { version: 3 });
  await spaceOf(codecs.json()).put(client, [1], "a");
  await rejects(space.get(client, [1]), misuse(/add migrations\[2\]/));
  await spaceOf(codecs.json(), { version: 2 }).put(client, [1], "a");
  await rejects(space.get(client, [1]), misuse(/add migrations\[3\]/));
});

test("no call transforms a value twice", async () => {
  const client = clientOf({});
  const space = spaceOf(inEuros, { output: priced, version: 1 });
  await space.putInput(client, [1], { price: 3 });
  deepStrictEqual(await space.get(client, [1]), { price: 300 });
  await rejects(space.put(client, [1], { price: 300 }), misuse(/putInput/));
  const wrong = spaceOf(inEuros, { output: inEuros, version: 1 });
  await rejects(wrong.get(client, [1]), misuse(/move the transforms/));
  await rejects(wrong.put(client, [1], { price: 3 }), misuse(/change price: move the transforms/));
});

test("a value that may be an input or a result is read only as migrations[0] says", async () => {
  const client = clientOf({});
  await spaceOf(priced).put(client, [1], { price: 3 });
  const read = (migrations: SubspaceOptions["migrations"]) =>
    spaceOf(inEuros, { output: priced, version: 1, migrations }).get(client, [1]);
  await rejects(read(undefined), misuse(/an input of the schema or a result.*migrations\[0\]/));
  deepStrictEqual(await read({ 0: (input) => inEuros.parse(input) }), { price: 300 });
  deepStrictEqual(await read({ 0: (result) => result }), { price: 3 });
});

test("a write is refused unless its types come back", async () => {
  class Money {
    readonly cents = 250;
  }
  const recreated = z.object({ cents: z.int() }).transform(() => new Money());
  const client = clientOf({});
  for (const codec of CODECS) {
    const roundTrip = async (output: z.ZodType, value: unknown): Promise<void> => {
      const space = spaceOf(codec(output), { output, version: 1 });
      await space.put(client, [1], value);
      deepStrictEqual(await space.get(client, [1]), value);
    };
    await roundTrip(z.unknown(), [new Date(5), Uint8Array.of(1)]);
    await roundTrip(z.unknown(), { a: undefined, b: new Map([[2n ** 70n, Buffer.of(1)]]), c: NaN });
    await roundTrip(z.unknown(), ["rutile/output", "rutile/v2 ", {}]);
    await roundTrip(recreated, new Money());
    for (const output of [z.unknown(), z.instanceof(Money)])
      await rejects(roundTrip(output, new Money()), misuse(/store plain data/));
  }
});

test("an application's codec may wrap the format, and a migration may use a codec", async () => {
  const json = codecs.json();
  const reversed = {
    encode: (value: unknown) => json.encode(value).toReversed(),
    decode: (bytes: Uint8Array) => json.decode(bytes.toReversed()),
  };
  const client = clientOf({});
  await spaceOf(reversed).put(client, [1], "[5]");
  const migrations = { 1: (old: string) => json.decode(Buffer.from(old)) };
  const space = spaceOf(reversed, { version: 1, migrations });
  await space.put(client, [1], await space.get(client, [1]));
  deepStrictEqual(await space.get(client, [1]), [5]);
});

test.run();
