/** The JSON in which `ctl` shows and takes the records of a collection loses nothing. */
import { type } from "arktype";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { droppedField, RecordJson } from "../../../cli/collections/json.ts";
import { declarationOf } from "../../../client/collections/declaration.ts";
import { codecs, collection } from "../../../client/index.ts";
import { isSame } from "../../../client/typed/fields.ts";
import { suite } from "../../harness.ts";

const test = suite("ctl: records as JSON");

const KEY = ["string", "bigint", "bytes", "float"] as const;
const jsonOf = (value: unknown): RecordJson =>
  new RecordJson(declarationOf(collection("a", { key: KEY, value: value as never }))!);
const textOf = (json: RecordJson, value: unknown): string =>
  JSON.stringify(json.valueToJson(value));

function roundTrip(json: RecordJson, value: unknown): string {
  const text = textOf(json, value);
  assert.ok(isSame(json.valueFromJson(JSON.parse(text)), value), text);
  return text;
}

const at = new Date("2027-01-02T03:04:05.678Z");

test("a schema of each library turns texts back into dates, big integers and bytes", () => {
  const schemas = [
    z.object({
      at: z.array(z.date().nullable()),
      n: z.bigint(),
      data: z.instanceof(Uint8Array),
      code: z.string(),
    }),
    v.object({
      at: v.array(v.nullable(v.date())),
      n: v.bigint(),
      data: v.instance(Uint8Array),
      code: v.string(),
    }),
    type({ at: "(Date | null)[]", n: "bigint", data: type.instanceOf(Uint8Array), code: "string" }),
  ];
  const value = { at: [at, null], n: 2n ** 70n, data: Uint8Array.of(0, 255), code: "0012" };
  for (const schema of schemas) {
    assert.is(
      roundTrip(jsonOf(schema), value),
      '{"at":["2027-01-02T03:04:05.678Z",null],"n":"1180591620717411303424","data":"AP8=","code":"0012"}',
    );
  }
});

test("a tag names the type where the schema would take the text too", () => {
  const json = jsonOf(z.object({ at: z.union([z.string(), z.date()]) }));
  assert.is(roundTrip(json, { at }), '{"at":{"$date":"2027-01-02T03:04:05.678Z"}}');
  assert.is(roundTrip(json, { at: at.toJSON() }), '{"at":"2027-01-02T03:04:05.678Z"}');
  const variants = z.union([z.object({ n: z.bigint() }), z.object({ at: z.coerce.date() })]);
  assert.is(roundTrip(jsonOf(variants), { n: 5n }), '{"n":"5"}');
});

test("a day that does not exist, and a time without a zone, become no date", () => {
  const json = jsonOf(z.date());
  for (const text of ["2027-02-30", "1/2/2027"]) assert.is(json.valueFromJson(text), text);
  assert.throws(() => json.valueFromJson("2027-01-02T03:04:05"), /has no time zone/);
  assert.throws(() => json.valueFromJson({ $date: "soon" }), /"soon" is not a date/);
  assert.throws(() => json.valueFromJson({ $date: 1 }), /no valid content of \$date/);
});

test("any value without a schema comes back equal, also one that looks like a tag", async () => {
  const json = jsonOf(codecs.msgpack());
  const anything = fc.anything({
    key: fc.constantFrom("a", "b", "$date", "$object", "$x", "__proto__"),
    values: [fc.string(), fc.double(), fc.uint8Array(), fc.constantFrom(null, undefined, true)],
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    maxKeys: 3,
  });
  await fc.assert(fc.property(anything, (value) => void roundTrip(json, value)));
});

test("an instance that its JSON would not give back is refused", () => {
  class Money {
    readonly cents = 5;
    readonly text = (): string => "5";
  }
  const json = jsonOf({
    encode: (money: Money) => Buffer.from(money.text()),
    decode: () => new Money(),
  });
  assert.throws(() => json.valueToJson(new Money()), /instance of a class/);
  assert.equal(json.valueToJson(new Money(), true), { cents: 5 });
});

test("keys keep their types", () => {
  const json = jsonOf(codecs.json());
  const key = ["7", -(2n ** 70n), Uint8Array.of(1), -Infinity];
  const text = JSON.stringify(json.keyToJson(key));
  assert.is(text, '["7","-1180591620717411303424","AQ==","-Infinity"]');
  assert.equal(json.keyFromJson(JSON.parse(text)), key);
  assert.throws(() => json.keyFromJson(["7", 2 ** 60, "", 1]), /key\[1\]/);
});

test("a field that the schema would strip is found", () => {
  const schema = z.object({ a: z.object({ name: z.string().trim().optional() }) });
  assert.is(droppedField(schema, { a: { nmae: "x" } }), "a.nmae");
  assert.is(droppedField(schema, { a: { name: " x" } }), undefined);
});

test.run();
