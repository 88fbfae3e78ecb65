/** Subspaces whose values Zod, Valibot and ArkType check. */
import { type } from "arktype";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { ClientError, codecs, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: schemas");

const cluster = new SimulatedCluster("schemas");
const key = ["integer"] as const;

async function misuseOf(call: Promise<unknown>): Promise<string> {
  const error = await call.catch((thrown: unknown) => thrown);
  assert.ok(error instanceof ClientError && error.reason === "misuse", String(error));
  return error.message;
}

test("each library gives the type, and checks writes and reads", () =>
  cluster.run(async (client) => {
    const zod = subspace("z", { key, value: z.object({ count: z.number() }) });
    const valibot = subspace("z", { key, value: v.object({ count: v.number() }) });
    const arktype = subspace("z", { key, value: type({ count: "number" }) });
    await subspace("z", { key, value: codecs.json() }).put(client, [2], { count: "two" });
    for (const counts of [zod, valibot, arktype]) {
      await counts.put(client, [1], { count: 1 });
      const count: number | undefined = (await counts.get(client, [1]))?.count;
      assert.is(count, 1);
      // @ts-expect-error The count must be a number.
      assert.match(await misuseOf(counts.put(client, [1], { count: "1" })), "count: ");
      assert.match(await misuseOf(counts.get(client, [2])), /\["z", ?2\].*count: /);
    }
  }));

test("a default is fixed by the write", () =>
  cluster.run(async (client) => {
    let next = 0;
    const ids = subspace("ids", { key, value: z.object({ id: z.number().default(() => ++next) }) });
    await ids.put(client, [1], {});
    assert.equal([await ids.get(client, [1]), await ids.get(client, [1])], [{ id: 1 }, { id: 1 }]);
  }));

test("the caller says whether a value is an input or an output", () =>
  cluster.run(async (client) => {
    const price = z.number().transform((euros) => euros * 100);
    const value = z.object({ price, tags: z.string().transform((text) => text.split(",")) });
    const output = z.object({ price: z.int(), tags: z.array(z.string()) });
    const items = subspace("explicit", { key, value, output, version: 1 });
    await client.transaction((t) => items.insertInput(t, [1], { price: 3, tags: "a" }));
    const changed = { price: (await items.get(client, [1]))!.price + 50, tags: ["a", "b"] };
    await client.transaction((t) => items.insertOutput(t, [2], changed));
    await items.putInput(client, [1], { price: 300, tags: "a" });
    assert.equal(await items.batchGet(client, [[1], [2]]), [
      { price: 30_000, tags: ["a"] },
      changed,
    ]);
    // @ts-expect-error An output is no input.
    assert.match(await misuseOf(items.putInput(client, [1], changed)), "tags: ");
    // @ts-expect-error An input is no output.
    assert.match(await misuseOf(items.putOutput(client, [1], { price: 1, tags: "a" })), "tags: ");
    for (const wrong of [undefined, price]) {
      const prices = subspace("prices", { key, value: price, output: wrong });
      assert.match(await misuseOf(prices.putOutput(client, [1], 300)), "`output`");
    }
  }));

test("coerced values are stored as plain text", () => {
  const seen = new Set<number>();
  const schema = z.object({
    n: z.coerce.bigint(),
    at: z.coerce.date().refine((at) => seen.add(Number(at))),
  });
  const input = { n: "5", at: "2030-06-10T00:00:00.000Z" };
  const codec = codecs.json(schema);
  const bytes = codec.encode(codec.decode(codec.encode(input)));
  assert.is(String(Buffer.from(bytes)), JSON.stringify(input));
  assert.equal([...seen], [Date.parse(input.at)]);
});

test("a user's value is never taken for an envelope", () => {
  const forged = ["rutile/output", "unchecked", { derived: [[]] }];
  for (const codec of [codecs.json, codecs.msgpack]) {
    const bytes = codec().encode(forged);
    assert.equal(codec().decode(bytes), forged);
    assert.throws(() => codec(z.string()).decode(bytes));
  }
});

test("the stored forms are as described", () => {
  const stored = Buffer.from(codecs.json(z.object({ at: z.date() })).encode({ at: new Date(5) }));
  const notes = '{"types":[[["at"],"Date"]]}';
  assert.is(String(stored), `[ "rutile/output",{"at":"1970-01-01T00:00:00.005Z"},${notes}]`);
  const optional = codecs.json(z.object({ a: z.int().optional() }));
  assert.is(String(Buffer.from(optional.encode({ a: undefined }))), "{}");
  const plain = z.object({ id: z.number().default(7), name: z.string().trim() });
  assert.is(String(Buffer.from(codecs.json(plain).encode({ name: " a" }))), '{"id":7,"name":"a"}');
});

test("an asynchronous schema is refused", () =>
  cluster.run(async (client) => {
    const late = subspace("late", { key, value: z.string().refine(() => Promise.resolve(true)) });
    assert.match(await misuseOf(late.put(client, [1], "a")), "synchronously");
  }));

test("an exception in a transform is named as a possible cause", () => {
  const codec = codecs.json(z.string().transform((text) => new URL(text)));
  assert.throws(() => codec.encode("no address"), /threw an exception/);
});

test("a Zod codec of bytes stays a codec", () =>
  cluster.run(async (client) => {
    const value = z.codec(
      z.custom<Uint8Array>((x) => x instanceof Uint8Array),
      z.number(),
      {
        decode: (bytes) => bytes[0]!,
        encode: (number) => Uint8Array.of(number),
      },
    );
    const numbers = subspace("bytes", { key, value });
    await numbers.put(client, [1], 7);
    assert.equal([...(await client.get(numbers.pack([1])))!], [7]);
    assert.is(await numbers.get(client, [1]), 7);
  }));

test.run();
