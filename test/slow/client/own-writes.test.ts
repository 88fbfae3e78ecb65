/** What a transaction may count on of the keys that it has written itself. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: own writes");

const cluster = new SimulatedCluster("own writes");
const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : new TextDecoder().decode(bytes);

/**
 * Does `story` with a key that holds `before`, and says how it ends and what the key holds then.
 */
async function tell(
  pessimistic: boolean,
  before: string | undefined,
  story: (t: Transaction, key: string) => Promise<unknown>,
  ends: "committed" | "exists",
): Promise<string | undefined> {
  let found: string | undefined;
  await cluster.run(async (txn) => {
    const key = "key";
    await txn.transaction((t) => (before === undefined ? t.delete(key) : t.put(key, before)));
    const told = txn.transaction((t) => story(t, key), { pessimistic });
    if (ends === "committed") await told;
    else await fails(told, ends);
    found = text(await (await txn.snapshot()).get(key));
  });
  return found;
}

for (const pessimistic of [false, true]) {
  const kind = pessimistic ? "pessimistic" : "optimistic";

  test(`what was inserted and deleted again must not have been there (${kind})`, async () => {
    const story = async (t: Transaction, key: string): Promise<void> => {
      await t.insert(key, "new");
      await t.delete(key);
      assert.is(await t.get(key), undefined);
    };
    assert.is(await tell(pessimistic, "old", story, "exists"), "old");
    assert.is(await tell(pessimistic, undefined, story, "committed"), undefined);
    const again = async (t: Transaction, key: string): Promise<void> => {
      await story(t, key);
      await t.put(key, "newer");
    };
    assert.is(await tell(pessimistic, "old", again, "exists"), "old");
    assert.is(await tell(pessimistic, undefined, again, "committed"), "newer");
  });

  test(`a key that the transaction has deleted may be inserted (${kind})`, async () => {
    const story = async (t: Transaction, key: string): Promise<void> => {
      await t.delete(key);
      await t.insert(key, "new");
    };
    assert.is(await tell(pessimistic, "old", story, "committed"), "new");
    assert.is(await tell(pessimistic, undefined, story, "committed"), "new");
  });

  test(`a key that the transaction has put may not be inserted (${kind})`, async () => {
    const story = async (t: Transaction, key: string): Promise<void> => {
      await t.put(key, "new");
      await fails(t.insert(key, "newer"), "exists");
      assert.is(text(await t.get(key)), "new");
    };
    assert.is(await tell(pessimistic, "old", story, "committed"), "new");
  });
}

test("an array that was given or got may be used again", () =>
  cluster.run(async (txn) => {
    await txn.transaction((t) => t.put("d", "old"));
    const bytes = new Uint8Array(1);
    await txn.transaction(
      async (t) => {
        for (const [i, key] of ["a", "b", "c"].entries()) {
          bytes[0] = i;
          if (i === 0) await t.insert(key, bytes);
          else await t.put(key, bytes);
        }
        (await t.get("a"))?.fill(9);
        (await t.getForUpdate("b"))?.fill(9);
        (await t.getForUpdate("d"))?.fill(9);
        assert.is(text(await t.getForUpdate("d")), "old");
        for (const { value } of await t.batchGet(["b"])) value.fill(9);
        for await (const { value } of t.scan({ start: "c", end: "d" })) value.fill(9);
      },
      { pessimistic: true },
    );
    const pairs = await (await txn.snapshot()).batchGet(["a", "b", "c"]);
    const found = pairs.map(({ key, value }) => `${text(key)}${value[0]}`);
    assert.equal(
      found.toSorted((a, b) => (a < b ? -1 : 1)),
      ["a0", "b1", "c2"],
    );
  }));

const anyWrite = fc.tuple(fc.nat(9), fc.constantFrom("x", "y", undefined));
const anyLoop = fc.record({
  before: fc.array(anyWrite, { maxLength: 4 }),
  during: fc.array(anyWrite, { minLength: 4, maxLength: 8 }),
  pessimistic: fc.boolean(),
  isolation: fc.constantFrom("snapshot", "serializable", "read_committed"),
  reverse: fc.boolean(),
  pageSize: fc.constantFrom(1, 2, 256),
  limit: fc.constantFrom(3, 100),
});

test("a scan sees the writes from before its loop, with any page size and direction", async () => {
  const stored = [0, 2, 4, 5, 7, 9].map((n) => [n, "old"] as const);
  const write = (t: Transaction, [n, value]: readonly [number, string | undefined]) =>
    value === undefined ? t.delete(`loop/${n}`) : t.put(`loop/${n}`, value);
  await cluster.split("loop/5");
  await cluster.run(async (txn) => {
    await txn.transaction((t) => Promise.all(stored.map((pair) => write(t, pair))));
  });
  const property = fc.property(anyLoop, ({ before, during, ...options }) =>
    cluster.run(async (txn) => {
      const t = await txn.begin(options);
      const pairs = t.scan({ prefix: "loop/", ...options });
      for (const pair of before) await write(t, pair);
      const found: string[] = [];
      for await (const { key, value } of pairs) {
        await write(t, during[found.length % during.length]!);
        found.push(`${text(key)}=${text(value)}`);
      }
      await t.rollback();
      const expected = [...new Map<number, string | undefined>([...stored, ...before])]
        .sort(([a], [b]) => (options.reverse ? b - a : a - b))
        .flatMap(([n, value]) => (value === undefined ? [] : `loop/${n}=${value}`));
      assert.equal(found, expected.slice(0, options.limit));
    }),
  );
  await fc.assert(property, { numRuns: 25 });
});

test("a pessimistic loop loses no update of a key that it writes before the scan reads it", () =>
  cluster.run(async (txn) => {
    for (const pageSize of [1, 256]) {
      await txn.put("ahead/1", "old");
      await txn.put("ahead/2", "old");
      const append = (hasRival: boolean): Promise<void> =>
        txn.transaction(
          async (t) => {
            if (hasRival) await txn.put("ahead/2", "rival");
            for await (const { value } of t.scan({ prefix: "ahead/", pageSize }))
              await t.put("ahead/2", `${text(value)}+`);
          },
          { pessimistic: true, attempts: 1 },
        );
      await fails(append(true), "conflict");
      await append(false);
      assert.is(text(await txn.get("ahead/2")), "rival+");
    }
  }));

test.run();
