/** Subspaces whose values Zod, Valibot and ArkType check. */
import { type } from "arktype";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { ClientError, codecs, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { SimulatedCluster } from "./simulated.ts";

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

test("a default is fixed by the write, and a transform applies once", () =>
  cluster.run(async (client) => {
    let next = 0;
    const ids = subspace("ids", { key, value: z.object({ id: z.number().default(() => ++next) }) });
    await ids.put(client, [1], {});
    assert.equal([await ids.get(client, [1]), await ids.get(client, [1])], [{ id: 1 }, { id: 1 }]);
    const cents = subspace("cents", { key, value: z.number().transform((n) => n * 100) });
    await cents.put(client, [1], 2);
    assert.is(await cents.get(client, [1]), 200);
    const lengths = subspace("lengths", { key, value: z.string().transform((s) => s.length) });
    await lengths.put(client, [1], "four");
    assert.is(await lengths.get(client, [1]), 4);
  }));

test("a get and a put do not transform twice, and a new input is transformed", () =>
  cluster.run(async (client) => {
    const price = z.number().transform((euros) => euros * 100);
    const items = subspace("items", { key, value: z.object({ name: z.string(), price }) });
    await items.put(client, [1], { name: "ring", price: 3 });
    await items.put(client, [1], { name: "ring", price: 300 });
    const ring = (await items.get(client, [1]))!;
    await items.put(client, [1], { ...ring, name: "gold ring" });
    await items.put(client, [2], ring);
    await items.put(client, [3], { name: "car", price: 30_000 });
    const prices = (await items.batchGet(client, [[1], [2], [3]])).map((item) => item?.price);
    assert.equal(prices, [30_000, 30_000, 3_000_000]);
    const from = await client.timestamp();
    await items.put(client, [1], { ...ring, price: 4 });
    for await (const { changes } of items.watch(client, { from })) {
      assert.equal([changes[0]?.previous?.price, changes[0]?.value?.price], [30_000, 400]);
      break;
    }
    const unchecked = subspace("items", { key, value: codecs.json() });
    assert.equal(await unchecked.get(client, [1]), { name: "ring", price: 400 });
  }));

test("a part is not derived from one that would be transformed twice", () =>
  cluster.run(async (client) => {
    const value = z
      .object({ price: z.number().transform((euros) => euros * 100), count: z.number() })
      .transform((line) => ({ ...line, total: line.price * line.count }));
    const lines = subspace("lines", { key, value });
    await lines.put(client, [1], { price: 3, count: 2 });
    const line = (await lines.get(client, [1]))!;
    assert.equal(line, { price: 300, count: 2, total: 600 });
    assert.match(await misuseOf(lines.put(client, [1], { ...line, count: 3 })), "pass the input");
    await lines.put(client, [1], { price: 3, count: 3 });
    assert.is((await lines.get(client, [1]))?.total, 900);
  }));

test("an output that the codec cannot hold is refused, and the remedy works", () =>
  cluster.run(async (client) => {
    class Money {
      readonly cents: number;
      constructor(euros: number) {
        this.cents = euros * 100;
      }
    }
    class StorableMoney extends Money {
      toJSON = (): number => this.cents / 100;
    }
    for (const codec of [codecs.json, codecs.msgpack]) {
      const sums = (Class: typeof Money) => {
        const schema = z.object({ sum: z.number().transform((euros) => new Class(euros)) });
        return subspace("sums", { key, value: codec(schema) });
      };
      assert.match(await misuseOf(sums(Money).put(client, [1], { sum: 3 })), /Money.*sum.*toJSON/);
      assert.not(await sums(Money).has(client, [1]));
      await sums(StorableMoney).put(client, [2], { sum: 3 });
      assert.is((await sums(StorableMoney).get(client, [2]))?.sum.cents, 300);
    }
  }));

test("a user's value is never taken for an envelope", () => {
  const forged = ["rutile/output", "unchecked", { derived: [[]] }];
  for (const codec of [codecs.json, codecs.msgpack]) {
    const bytes = codec().encode(forged);
    assert.equal(codec().decode(bytes), forged);
    assert.throws(() => codec(z.string()).decode(bytes));
  }
});

test("the stored forms are as described", () => {
  const schema = z.object({ at: z.date(), n: z.string().transform((text) => text.length) });
  const stored = Buffer.from(codecs.json(schema).encode({ at: new Date(5), n: "four" }));
  const notes = '{"types":[[["at"],"Date"]],"transformed":[["n"]]}';
  assert.is(String(stored), `[ "rutile/output",{"at":"1970-01-01T00:00:00.005Z","n":4},${notes}]`);
  const plain = z.object({ id: z.number().default(7), name: z.string().trim() });
  assert.is(String(Buffer.from(codecs.json(plain).encode({ name: " a" }))), '{"id":7,"name":"a"}');
});

test("an asynchronous schema is refused", () =>
  cluster.run(async (client) => {
    const late = subspace("late", { key, value: z.string().refine(() => Promise.resolve(true)) });
    assert.match(await misuseOf(late.put(client, [1], "a")), "synchronously");
  }));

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
