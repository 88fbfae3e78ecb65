/** Writes of instances, and of values that a transform changes in place. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { type } from "arktype";
import fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { IN_PLACE, LIBRARIES } from "./schema-shapes.ts";
import { clientOf, warningsOf } from "./schema-support.ts";

const test = suite("client: writes with schemas");

const key = ["integer"] as const;
const numRuns = Number(process.env["RUNS"] ?? 100);

class Point {
  x = 1;
}
class Money {
  readonly cents = 250;
  toJSON(): string {
    return String(this.cents);
  }
}
class Day extends Date {}
class Tags extends Set<string> {}
class List extends Array<number> {}

const STORABLE = [new Date(5), new Set(["a"]), Buffer.of(1), Uint8Array.of(1), new URL("a:b"), /a/];
const OTHERS = [
  new Point(),
  new Money(),
  Float32Array.of(1),
  new Day(5),
  new Tags("a"),
  List.of(1),
];

const anyWrite = fc.record({
  codec: fc.constantFrom("json", "msgpack"),
  call: fc.constantFrom("put", "putInput", "putOutput"),
  around: fc.array(fc.constantFrom("object", "array"), { maxLength: 2 }),
  hasOutput: fc.boolean(),
});

const nested = (around: readonly string[], value: unknown): unknown =>
  around.reduce((inner, kind) => (kind === "array" ? [inner] : { inner }), value);

for (const [name, l] of Object.entries(LIBRARIES)) {
  const enclosed = (around: readonly string[], schema: any): any =>
    around.reduce(
      (inner, kind) => (kind === "array" ? l.array(inner) : l.object({ inner })),
      schema,
    );

  test(`${name}: an instance that a schema demands is read back, or its write is refused`, async () => {
    const anyInstance = fc.constantFrom<any>(...STORABLE, ...OTHERS);
    const property = fc.asyncProperty(anyWrite, anyInstance, async (write, instance) => {
      const schema = enclosed(write.around, l.instance(instance.constructor));
      const output = write.hasOutput ? schema : undefined;
      const space = subspace("any", { key, value: codecs[write.codec]<unknown>(schema), output });
      const [client, value] = [clientOf({}), nested(write.around, instance)];
      const put = space[write.call](client, [1], value);
      const isStorable = STORABLE.includes(instance);
      await (isStorable ? put : rejects(put, { reason: "misuse" }));
      deepStrictEqual(await space.get(client, [1]), isStorable ? value : undefined);
    });
    await fc.assert(property, { numRuns });
  });

  test(`${name}: a transform in place applies once, also if the write is repeated`, async () => {
    const anyTransform = fc.constantFrom(...IN_PLACE);
    const property = fc.asyncProperty(anyWrite, anyTransform, fc.nat(20), async (write, one, n) => {
      const { around, call } = write;
      const schema = enclosed(around, l.transform(l.unknown(), one.convert));
      const output = write.hasOutput || call === "putOutput" ? z.unknown() : undefined;
      const space = subspace("any", { key, value: codecs[write.codec]<unknown>(schema), output });
      const expected = (): unknown => nested(around, one.convert(one.input(n)));
      const given = call === "putOutput" ? expected() : nested(around, one.input(n));
      const client = clientOf({});
      await space[call](client, [1], given);
      await space[call](client, [1], given);
      deepStrictEqual(await space.get(client, [1]), expected());
    });
    await warningsOf(() => fc.assert(property, { numRuns }));
  });
}

test("an instance loses its class where the schema does not demand it", () => {
  const doubled = type({ x: "number" }).pipe((point) => Object.assign(point, { x: point.x * 2 }));
  const cases: [any, unknown, unknown][] = [
    [z.unknown(), new Point(), { x: 1 }],
    [type({ x: "number" }), new Point(), { x: 1 }],
    [doubled, new Point(), { x: 2 }],
    [z.date(), new Day(5), new Date(5)],
  ];
  for (const [schema, value, expected] of cases) {
    const codec = codecs.json(schema);
    deepStrictEqual(codec.decode(codec.encode(value)), expected);
  }
});

test("a lost class is also refused behind a fallback, after a transform, and by `output`", async () => {
  const fallback = codecs.json(z.instanceof(Money).nullable().catch(null));
  assert.throws(() => fallback.encode(new Money()), /the Money in the value as String/);
  const day = codecs.json(z.number().transform((ms) => new Day(ms)));
  assert.throws(() => day.encode(5), /the Day in the value as Date/);
  for (const value of [codecs.json(), codecs.json(z.unknown())]) {
    const sums = subspace("sums", { key, value, output: z.instanceof(Money) });
    await rejects(sums.putOutput(clientOf({}), [1], new Money()), /Money/);
  }
});

test("a value that has lost its class in release 0.7.0 still opens", () => {
  const bytes = Buffer.from('[ "rutile/output",{"sum":"250"},{"derived":[["sum"]]}]');
  const codec = codecs.json(z.object({ sum: z.instanceof(Money) }));
  deepStrictEqual(codec.decode(bytes), { sum: "250" });
});

test.run();
