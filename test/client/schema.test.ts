/** Subspaces whose values Zod, Valibot and ArkType check. */
import { type } from "arktype";
import * as assert from "uvu/assert";
import * as v from "valibot";
import { z } from "zod";
import { ClientError, codecs, subspace } from "../../runtime/client/index.ts";
import { suite } from "../harness.ts";
import { warningsOf } from "./schema-support.ts";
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

test("a field that the transform of its object has replaced can be put back", () => {
  const user = z.object({ email: z.email(), age: z.number() });
  const codec = codecs.json(user.transform((one) => ({ ...one, email: `#${one.email.length}` })));
  const read = codec.decode(codec.encode({ email: "a@b.co", age: 1 }));
  assert.equal(codec.decode(codec.encode({ ...read, age: 2 })), { email: "#6", age: 2 });
});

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

test("an instance is stored as its input, and is an output only with toJSON", () =>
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
        return subspace("sums", { key, value: codec(schema), output: z.unknown() });
      };
      await sums(Money).put(client, [1], { sum: 3 });
      const read = (await sums(Money).get(client, [1]))!;
      assert.equal(read, { sum: new Money(3) });
      assert.match(await misuseOf(sums(Money).putOutput(client, [1], read)), /Money.*sum.*toJSON/);
      await sums(StorableMoney).putOutput(client, [3], { sum: new StorableMoney(4) });
      assert.is((await sums(StorableMoney).get(client, [3]))?.sum.cents, 400);
      await sums(StorableMoney).put(client, [2], { sum: 3 });
      assert.is((await sums(StorableMoney).get(client, [2]))?.sum.cents, 300);
    }
  }));

test("an instance keeps no more of the input than it is made of", async () => {
  class Label {
    readonly text: string;
    constructor(text: string) {
      this.text = text;
    }
    toString(): string {
      return this.text;
    }
  }
  const query = (text: string): URLSearchParams => new URLSearchParams(text);
  const base = z.object({ pin: z.string().transform((pin) => pin.length), q: z.string() });
  const schemas: z.ZodType<object>[] = [
    base.extend({ q: z.string().transform(query) }),
    base.extend({ q: z.string().transform((text) => text.split(";").map(query)) }),
    base.transform(({ pin, q }) => ({ pin, renamed: new Label(q) })),
  ];
  for (const codec of schemas.map((schema) => codecs.json(schema))) {
    const warnings = await warningsOf(async () => {
      const bytes = codec.encode({ pin: "SECRET", q: "a=1" });
      assert.not(Buffer.from(bytes).includes("SECRET"));
      assert.is(Object.values(codec.decode(bytes)).join(), "6,a=1");
    });
    assert.match(warnings.join(), "The input of q is stored");
  }
  // Its properties do not show what this instance is made of.
  const whole = codecs.json(base.transform(({ q }) => ({ renamed: query(q) })));
  assert.is(whole.decode(whole.encode({ pin: "1", q: "a=1" })).renamed.get("a"), "1");
});

test("the caller says whether a value is an input or an output", () =>
  cluster.run(async (client) => {
    const price = z.number().transform((euros) => euros * 100);
    const value = z.object({ price, tags: z.string().transform((text) => text.split(",")) });
    const output = z.object({ price: z.int(), tags: z.array(z.string()) });
    const items = subspace("explicit", { key, value, output });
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

test("a plain put knows the reads of all clients, also through a wrapped codec", () =>
  cluster.run(async (client, ports) => {
    const codec = codecs.json(z.number().transform((euros) => euros * 100));
    for (const value of [codec, { ...codec, encode: (euros: number) => codec.encode(euros) }]) {
      const prices = subspace(["own", value === codec], { key, value });
      await prices.put(client, [1], 3);
      assert.is(await prices.get(await client.snapshot(), [1]), 300);
      await client.transaction((t) => prices.put(t, [1], 300));
      assert.is(await prices.get(client, [1]), 300);
      await prices.put(cluster.clientOf(ports), [1], 300);
      assert.is(await prices.get(client, [1]), 300);
    }
  }));

test("a plain put knows a read if either goes through a wrapper of the client", () =>
  cluster.run(async (client) => {
    const value = z.object({ price: z.number().transform((euros) => euros * 100) });
    const items = subspace("wrappers", { key, value });
    const bound = (name: string | symbol) => Reflect.get(client, name).bind(client);
    const ways: any[] = [
      client,
      { get: bound("get"), put: bound("put") },
      new Proxy({}, { get: (_, name) => bound(name) }),
    ];
    let id = 0;
    for (const reader of ways) {
      for (const writer of ways) {
        await items.putInput(client, [++id], { price: 3 });
        await items.put(writer, [id], { ...(await items.get(reader, [id]))! });
        assert.equal(await items.get(client, [id]), { price: 300 }, `case ${id}`);
      }
    }
  }));

test("a field that is computed from a default is computed again from a new input", () => {
  const fee = z
    .number()
    .default(5)
    .transform((euros) => euros * 100);
  const schema = z.object({ fee, n: z.int() }).transform((o) => ({ ...o, total: o.fee * o.n }));
  const codec = codecs.json<any>(schema);
  const putAndGet = (value: object) => codec.decode(codec.encode(value));
  const read = putAndGet({ n: 2 });
  assert.equal(putAndGet({ ...read, fee: 7 }), { fee: 700, n: 2, total: 1400 });
  assert.throws(() => codec.encode(read), /fee has been read, and is already transformed/);
});

test("a field that gets a new value in each write is not taken for a default", () => {
  let writes = 0;
  const codec = codecs.json<any>(
    z.object({ n: z.int() }).transform((o) => ({ ...o, id: ++writes })),
  );
  const read = codec.decode(codec.encode({ n: 1 }));
  assert.is.not(codec.decode(codec.encode(read)).id, read.id);
});

test("putOutput does not store a field with a default as derived, which 0.6.0 refuses to put", () =>
  cluster.run(async (client) => {
    const fee = z
      .number()
      .default(5)
      .transform((euros) => euros * 100);
    const output = z.object({ fee: z.int() });
    const fees = subspace("fees", { key, value: z.object({ fee }), output });
    await fees.putInput(client, [1], { fee: 7 });
    await fees.putOutput(client, [2], { fee: 700 });
    assert.equal(await client.get(fees.pack([2])), await client.get(fees.pack([1])));
  }));

test("through a wrapped codec, a copy of a read is recognized under another key", () =>
  cluster.run(async (client, ports) => {
    const codec = codecs.json(z.object({ price: z.number().transform((euros) => euros * 100) }));
    const items = subspace("wrapped", { key, value: { ...codec } });
    await items.put(client, [1], { price: 3 });
    const read = (await items.get(client, [1]))!;
    await items.put(client, [2], { ...read });
    await items.put(cluster.clientOf(ports), [3], { ...read });
    // With the codec itself, a new input of 300 euros is not mistaken for the 300 cents just read.
    await subspace("wrapped", { key, value: codec }).put(client, [4], { price: 300 });
    const prices = (await items.batchGet(client, [[2], [3], [4]])).map((item) => item?.price);
    assert.equal(prices, [300, 300, 30_000]);
  }));

test("coerced values are stored as release 0.5.0 reads them, and get no placeholder", () => {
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
