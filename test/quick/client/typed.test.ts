/** Tuple keys, codecs, subspaces, and the calls that save a transaction. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { compareBytes, hex } from "../../../engine/base/bytes.ts";
import { ClientError, codecs, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: typed data");

const cluster = new SimulatedCluster("typed");
const untyped = (value: unknown): never => value as never;
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const { none } = codecs;

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

async function errorOf(call: () => unknown): Promise<ClientError> {
  try {
    await call();
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
  throw new Error("the call succeeded");
}

test("keys are FoundationDB's tuples", () => {
  const key = ["bytes", "string", "integer", "bigint", "float", "boolean"] as const;
  const space = subspace("a", { key, value: none });
  const packed = space.pack([utf8("foo\0bar"), "FÔO\0bar", -5_551_212, 256n, 1, true]);
  const elements = [
    "026100",
    "01666f6f00ff62617200",
    "0246c3944f00ff62617200",
    "11ab4b93",
    "160100",
  ];
  assert.is(hex(packed), [...elements, "21bff0000000000000", "27"].join(""));
});

test("keys sort as their elements do, and decode to what they were", async () => {
  const key = ["boolean", "string", "bytes", "integer", "float", "bigint"] as const;
  const space = subspace(["a", 1], { key, value: none });
  const elements = [
    fc.boolean(),
    fc.string({ unit: fc.constantFrom("\0", "a", "ÿ", "\uffff", "😀"), maxLength: 2 }),
    fc.uint8Array({ maxLength: 2 }),
    fc.maxSafeInteger(),
    fc.double({ noNaN: true }).map((value) => value + 0),
    fc.oneof(fc.bigInt(), fc.bigInt(-(2n ** 65n), 2n ** 65n), fc.bigInt(-300n, 300n)),
  ] as const;
  const compare = (a: unknown, b: unknown): number => {
    if (typeof a === "string") return compareBytes(utf8(a), utf8(b as string));
    if (a instanceof Uint8Array) return compareBytes(a, b as Uint8Array);
    return (a as number) < (b as number) ? -1 : (a as number) > (b as number) ? 1 : 0;
  };
  await fc.assert(
    fc.property(fc.tuple(...elements), fc.tuple(...elements), fc.nat(6), (a, other, shared) => {
      const b = other.map((element, i) => (i < shared ? a[i] : element)) as typeof a;
      const order = a.map((element, i) => compare(element, b[i])).find((sign) => sign !== 0) ?? 0;
      assert.is(Math.sign(compareBytes(space.pack(a), space.pack(b))), Math.sign(order));
      assert.equal(space.unpack(space.pack(a)), [...a]);
    }),
    { numRuns: 500 },
  );
});

test("bytes of another subspace, of other types or cut short are no key", () => {
  const names = subspace("names", { key: ["string"], value: none });
  const packed = names.pack(["ada"]);
  const others = [
    undefined,
    packed.slice(0, -1),
    Uint8Array.of(...packed, 0x14),
    utf8("names/ada"),
    subspace("name", { key: ["string"], value: none }).pack(["ada"]),
    subspace("names", { key: ["integer"], value: none }).pack([1]),
  ];
  for (const other of others) assert.is(names.unpack(other), undefined);
});

test("codecs return what they were given, or refuse it", () => {
  const value = { at: new Date(5), id: 2n ** 63n, bytes: Uint8Array.of(1), big: 2 ** 40, no: null };
  const msgpack = codecs.msgpack<unknown>();
  assert.equal(msgpack.decode(msgpack.encode(value)), value);
  assert.is(codecs.text.decode(codecs.text.encode("\ufeff7")), "\ufeff7");
  const json = codecs.json<unknown>();
  assert.equal(json.encode({ a: [7] }), utf8('{"a":[7]}'));
  for (const codec of [json, msgpack]) {
    for (const lost of [undefined, { tags: new Set([1]) }, [new Map()], { id: 2n ** 64n }])
      assert.throws(() => codec.encode(lost));
  }
  assert.throws(() => codecs.text.encode("\ud800"));
  assert.throws(() => codecs.text.decode(Uint8Array.of(0xff)));
});

test("a wrong key, value or argument is misuse", () =>
  cluster.run(async (client) => {
    const space = subspace("misuse", { key: ["string", "integer"], value: codecs.json<number>() });
    await client.put(space.pack(["bad", 1]), "{");
    const cases: readonly (readonly [string, () => unknown])[] = [
      ["key must be an array [string, integer]", () => space.get(client, untyped("a"))],
      ["key must be an array", () => space.get(client, untyped(["a"]))],
      ["key[1] must be a safe integer", () => space.get(client, ["a", 0.5])],
      ["key[0] must be a well-formed string", () => space.get(client, ["\ud800", 1])],
      ["prefix[0] must be", () => space.scan(client, { prefix: untyped([1]) }).next()],
      ["use after", () => space.scan(client, untyped({ cursor: ["a", 1] })).next()],
      ["cannot be given this value", () => space.put(client, ["a", 1], untyped(1n))],
      ["cannot decode", () => space.get(client, ["bad", 1])],
      ["the first argument", () => space.get(untyped(["a", 1]), untyped({}))],
      [
        "insert() needs a transaction, not a client",
        () => space.insert(untyped(client), ["a", 1], 1),
      ],
      ["the type of a key element", () => subspace("x", { key: untyped(["number"]), value: none })],
      ["must be a codec", () => subspace("x", { key: [], value: untyped(codecs.json) })],
    ];
    for (const [expected, call] of cases) {
      const { reason, message } = await errorOf(call);
      assert.is(reason, "misuse");
      assert.match(message, expected);
    }
  }));

test("a wrapper can end the scan whose iterator it has returned", () =>
  cluster.run(async (client) => {
    const space = subspace("ended", { key: ["integer"], value: none });
    for (const id of [1, 2]) await space.put(client, [id], undefined);
    let rows: ReturnType<typeof client.scan> | undefined;
    const wrapper = { scan: (options: object) => (rows = client.scan(options)) };
    const keys: unknown[] = [];
    for await (const { key } of space.scan(untyped(wrapper))) {
      keys.push(key);
      await rows!.return();
    }
    assert.equal(keys, [[1]]);
  }));

test("a scan takes leading elements as bounds, and pages in both directions", () =>
  cluster.run(async (client) => {
    const space = subspace("scan", { key: ["string", "integer"], value: codecs.text });
    const keys = [
      ["a", -1],
      ["a", 2],
      ["a", 10],
      ["a\0", 1],
      ["b", 1],
    ] as const;
    for (const [i, key] of keys.entries()) await space.put(client, key, String(i));
    await subspace("scan\0", { key: [], value: none }).put(client, [], undefined);
    const values = async (options: Parameters<typeof space.scan>[1]): Promise<string> =>
      (await all(space.scan(client, options))).map(({ value }) => value).join("");
    assert.is(await values({}), "01234");
    assert.is(await values({ prefix: ["a"] }), "012");
    assert.is(await values({ prefix: ["a", 2] }), "1");
    assert.is(await values({ start: ["a", 2], end: ["b"], reverse: true }), "321");
    assert.is(await values({ after: ["a"] }), "34");
    assert.is(await values({ after: ["a\0"], reverse: true }), "210");
    for (const reverse of [false, true]) {
      const seen: (readonly [string, number])[] = [];
      for (let page = 0; page < 4; page++) {
        const entries = await all(space.scan(client, { after: seen.at(-1), limit: 2, reverse }));
        seen.push(...entries.map(({ key }) => key));
      }
      assert.equal(seen, reverse ? keys.toReversed() : keys);
    }
    assert.equal(
      await space.batchGet(client, [
        ["b", 1],
        ["c", 1],
        ["a", 2],
      ]),
      ["4", undefined, "1"],
    );
  }));

test("the key of an error tells two unique constraints apart", () =>
  cluster.run(async (client) => {
    const emails = subspace("email", { key: ["string"], value: none });
    const names = subspace("name", { key: ["string"], value: none });
    await names.put(client, ["ada"], undefined);
    for (const pessimistic of [false, true]) {
      const register = (): Promise<void> =>
        client.transaction(
          async (t) => {
            await emails.insert(t, ["ada"], undefined);
            await names.insert(t, ["ada"], undefined);
          },
          { pessimistic },
        );
      const { reason, key } = await errorOf(register);
      assert.equal([reason, emails.unpack(key), names.unpack(key)], ["exists", undefined, ["ada"]]);
    }
    assert.equal(
      [await names.has(client, ["ada"]), await emails.has(client, ["ada"])],
      [true, false],
    );
  }));

test("a watch delivers decoded changes from the moment of its call", () =>
  cluster.run(async (client, ports) => {
    const space = subspace("watched", { key: ["integer"], value: codecs.msgpack<{ n: number }>() });
    const events = space.watch(client, { start: [2] });
    await ports.clock.sleep(50, undefined);
    for (const id of [1, 2]) await space.put(client, [id], { n: id });
    await space.delete(client, [2]);
    const changes = [(await events.next()).value?.changes, (await events.next()).value?.changes];
    await events.return();
    assert.equal(changes, [
      [{ key: [2], value: { n: 2 }, previous: undefined, deleted: false }],
      [{ key: [2], value: undefined, previous: { n: 2 }, deleted: true }],
    ]);
  }));

test("a watch delivers the change that replaces a value which its codec rejects", () =>
  cluster.run(async (client) => {
    await subspace("migrated", { key: ["integer"], value: codecs.text }).put(client, [1], "{");
    const space = subspace("migrated", { key: ["integer"], value: codecs.json<number>() });
    const events = space.watch(client, { from: await client.timestamp() });
    await space.put(client, [1], 2);
    const changes = (await events.next()).value?.changes;
    await events.return();
    assert.equal(changes, [{ key: [1], value: 2, previous: undefined, deleted: false }]);
  }));

test("a body that commits by itself works, with a warning", () =>
  cluster.run(async (_, ports) => {
    const warnings: string[] = [];
    const client = cluster.clientOf({ ...ports, warn: (text) => void warnings.push(text) });
    assert.ok(await client.transaction((t) => t.put("k", "inner").then(() => t.commit())));
    assert.equal(await client.get("k"), utf8("inner"));
    assert.is(warnings.length, 1);
    assert.match(warnings[0]!, "remove the body's commit()");
  }));

test("a body is not run again once it has committed, and exhausted attempts are named", () =>
  cluster.run(async (client) => {
    let runs = 0;
    const committing = client.transaction(async (t) => {
      runs += 1;
      await t.put("once", "x");
      await t.commit();
      throw new ClientError("conflict", "of another transaction");
    });
    await fails(committing, "conflict");
    assert.is(runs, 1);
    const overtaken = (): Promise<void> =>
      client.transaction((t) => t.put("hot", "a").then(() => client.put("hot", "b")), {
        attempts: 2,
      });
    const { reason, message, key } = await errorOf(overtaken);
    assert.equal([reason, key], ["conflict", utf8("hot")]);
    assert.match(message, "gave up after 2 attempts");
  }));

test.run();
