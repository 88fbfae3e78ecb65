/** Writes of instances, and of values that a transform changes in place. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { type } from "arktype";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { IN_PLACE, LIBRARIES } from "../../rig/client/schema-shapes.ts";
import { clientOf } from "../../rig/client/schema-support.ts";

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
    const property = fc.property(anyWrite, anyInstance, async (write, instance) => {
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
    const property = fc.property(anyWrite, anyTransform, fc.nat(20), async (write, one, n) => {
      const { around } = write;
      const call = write.call === "put" ? "putInput" : write.call;
      const schema = enclosed(around, l.transform(l.unknown(), one.convert));
      const value = codecs[write.codec]<unknown>(schema);
      const space = subspace("any", { key, value, output: z.unknown(), version: 1 });
      const expected = (): unknown => nested(around, one.convert(one.input(n)));
      const given = call === "putOutput" ? expected() : nested(around, one.input(n));
      const client = clientOf({});
      await space[call](client, [1], given);
      await space[call](client, [1], given);
      deepStrictEqual(await space.get(client, [1]), expected());
    });
    await fc.assert(property, { numRuns });
  });
}

test("a write is refused if an instance would lose its class", async () => {
  const cases: [any, unknown][] = [
    [z.unknown(), new Point()],
    [type({ x: "number" }), new Point()],
    [z.instanceof(Money).nullable().catch(null), new Money()],
  ];
  for (const [schema, value] of cases)
    assert.throws(() => codecs.json(schema).encode(value), /store plain data/);
  for (const value of [codecs.json(), codecs.json(z.unknown())]) {
    const sums = subspace("sums", { key, value, output: z.instanceof(Money) });
    await rejects(sums.putOutput(clientOf({}), [1], new Money()), /store plain data/);
  }
});

test.run();
