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

test("a value that a read would reject is not written", () =>
  cluster.run(async (client) => {
    const json = subspace("dates", { key, value: z.date() });
    assert.match(await misuseOf(json.put(client, [1], new Date(5))), "codecs.msgpack(schema)");
    assert.not(await json.has(client, [1]));
    const msgpack = subspace("dates", { key, value: codecs.msgpack(z.date()) });
    await msgpack.put(client, [1], new Date(5));
    assert.is((await msgpack.get(client, [1]))?.getTime(), 5);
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
