/** A value that was read can be written back, and a write that erases stored fields warns. */
import { deepStrictEqual } from "node:assert/strict";
import { type } from "arktype";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, subspace, type SubspaceOptions } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { LIBRARIES } from "./schema-shapes.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

const test = suite("client: values that are written back");

const CODECS = [codecs.json, codecs.msgpack];
const spaceOf = (value: any, options: SubspaceOptions = {}) =>
  subspace<["integer"], any>("any", { key: ["integer"], value, ...options });
const modesOf = (output: any): SubspaceOptions[] => [{}, { output }, { output, version: 1 }];
const erasures = async (body: () => Promise<unknown>): Promise<string[]> =>
  (await warningsOf(body)).filter((text) => text.includes("has dropped"));

const REQUIRED: any[] = [
  ...[z.unknown(), z.any(), z.undefined(), z.number().or(z.undefined())].map((payload) =>
    z.object({ tries: z.int(), payload }),
  ),
  ...[v.any(), v.undefinedable(v.number())].map((payload) =>
    v.object({ tries: v.number(), payload }),
  ),
  ...["number | undefined", "unknown"].map((payload) => type.raw({ tries: "number", payload })),
];
const job = { tries: 0, payload: undefined };

test("a required field that is undefined is read back, and can be written again", async () => {
  const [inner] = REQUIRED;
  const cases: [any, unknown][] = [
    ...REQUIRED.map((schema): [any, unknown] => [schema, job]),
    [z.object({ at: z.date(), jobs: z.array(inner) }), { at: new Date(5), jobs: [job, job] }],
    [z.object({ job: z.union([inner, z.object({ a: z.string() })]) }), { job }],
    [z.union([inner, z.object({})]), job],
    [z.map(z.string(), inner), new Map([["a", job]])],
    [
      z3.object({ payload: z3.unknown() }).refine((one) => "payload" in one),
      { payload: undefined },
    ],
  ];
  const warnings = await warningsOf(async () => {
    for (const [schema, value] of cases)
      for (const codec of CODECS)
        for (const options of modesOf(schema))
          for (const put of ["put", "putInput", "putOutput"] as const) {
            const client = clientOf({});
            const space = spaceOf(codec(schema), options);
            await space[put](client, [1], value);
            await space[put](client, [1], await space.get(client, [1]));
            deepStrictEqual(await space.get(client, [1]), value);
          }
  });
  assert.equal(warnings, []);
});

test("such a field survives beside a transform, and an `output` that does not require it", async () => {
  const form = z.object({ tries: z.int().transform((n) => n + 1), payload: z.unknown() });
  const output = z.object({ tries: z.int(), payload: z.number().optional() });
  for (const codec of CODECS)
    for (const [put, options] of [
      ["put", {}],
      ["putOutput", { output }],
    ] as const) {
      const client = clientOf({});
      const space = spaceOf(codec(form), options);
      await warningsOf(async () => {
        await space.putInput(client, [1], job);
        await space[put](client, [1], { ...(await space.get(client, [1])) });
      });
      deepStrictEqual(await space.get(client, [1]), { tries: 1, payload: undefined });
    }
});

test("an undefined field that the schema removes is not stored", async () => {
  const a = z3.string();
  const schema = z3.union([z3.strictObject({ a, n: z3.number().default(1) }), z3.object({ a })]);
  const cell = { bytes: new Uint8Array(0) };
  await spaceOf(schema).putOutput(clientOf(cell), [1], { a: "", more: undefined });
  assert.not.match(codecs.text.decode(cell.bytes), "more");
});

test("a read restores such a field in a value of release 0.11.0, but no removed one", async () => {
  const bytes = Buffer.from('[ "rutile/output",{"tries":0},{"derived":[["payload"]]}]');
  for (const schema of REQUIRED) {
    const client = clientOf({ bytes });
    await spaceOf(schema).put(client, [1], await spaceOf(schema).get(client, [1]));
    deepStrictEqual(await spaceOf(schema).get(client, [1]), job);
  }
  const removing = REQUIRED[0].transform(({ tries }: any) => ({ tries }));
  deepStrictEqual(await spaceOf(removing).get(clientOf({ bytes }), [1]), { tries: 0 });
});

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: a write after a read that has dropped a field warns`, async () => {
    const text = library.base("string");
    const schemaOf = (more: object) =>
      library.object({ people: library.array(library.object({ name: text, ...more })) });
    for (const codec of CODECS)
      for (const mode of [0, 1, 2])
        for (const put of ["put", "putOutput"] as const) {
          const [older, newer] = [{}, { phone: text }]
            .map(schemaOf)
            .map((schema) => () => spaceOf(codec(schema), modesOf(schema)[mode]));
          const client = clientOf({});
          const update = async (space: any) =>
            space()[put](client, [1], { ...(await space().get(client, [1])) });
          const harmless = await warningsOf(async () => {
            await newer!()[put](client, [1], { people: [{ name: "Ada", phone: "1" }] });
            await older!().get(client, [1]);
            await update(newer);
            await older!()[put](clientOf({}), [2], { people: [] });
          });
          if (mode === 1 && put === "putOutput") {
            assert.match(harmless.join(), "to infer a conversion");
            continue;
          }
          assert.equal(harmless, []);
          const warnings = await erasures(() => update(older).then(() => update(older)));
          assert.is(warnings.length, 1);
          assert.match(warnings[0]!, '"people.0.phone"');
        }
  });
}

const person = () => z.object({ name: z.string() });
const ada = { name: "Ada", phone: "1" };

test("fields are found in maps, sets, tuples and recorded defaults, and if deleted in place", async () => {
  const inPlace = z.any().transform((one) => (delete one.phone, one));
  const withDefault = { output: person().extend({ phone: z.string().default("1") }) };
  for (const [schema, value, writer = spaceOf(z.unknown())] of [
    [z.map(z.int(), person()), new Map([[1, ada]])],
    [z.object({ all: z.set(person()) }), { all: new Set([ada]) }],
    [v.tuple([v.string()]), ["Ada", "1"]],
    [inPlace, ada],
    [person(), { name: "Ada" }, spaceOf(person(), withDefault)],
  ] as const) {
    const client = clientOf({});
    const space = spaceOf(schema);
    await writer.putInput(client, [1], value);
    const warnings = await erasures(async () =>
      space.put(client, [1], await space.get(client, [1])),
    );
    assert.is(warnings.length, 1);
  }
});

test("a moved value warns, and so does any key after many reads", async () => {
  const client = clientOf({});
  await spaceOf(codecs.json()).put(client, [1], ada);
  const moved = spaceOf(person());
  const read = await moved.get(client, [1]);
  assert.is((await erasures(() => moved.put(clientOf({}), [2], read))).length, 1);
  const scanned = spaceOf(person());
  for (let id = 0; id < 1500; id++) await scanned.get(client, [id]);
  assert.is((await erasures(() => scanned.put(client, [0], { name: "Ada" }))).length, 1);
});

test("a subspace warns once, however many values lose a field", async () => {
  const client = clientOf({});
  const space = spaceOf(person());
  const warnings = await warningsOf(async () => {
    for (const id of [1, 2]) {
      await spaceOf(codecs.json()).put(client, [id], ada);
      await space.put(client, [id], await space.get(client, [id]));
    }
  });
  assert.is(warnings.length, 1);
});

test("a later version removes a field without a warning", async () => {
  const cell = { bytes: new Uint8Array(0) };
  const client = clientOf(cell);
  await spaceOf(codecs.json(), { version: 1 }).put(client, [1], ada);
  const output = person();
  const space = spaceOf(output, { output, version: 2, migrations: { 2: (old) => old } });
  const update = async () => space.put(client, [1], await space.get(client, [1]));
  assert.equal(await warningsOf(update), []);
  assert.is(codecs.text.decode(cell.bytes), 'rutile/v2 {"name":"Ada"}');
});

test.run();
