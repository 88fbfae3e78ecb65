/** A pessimistic transaction does not write a key that has changed since it read it. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { ReadSet } from "../../../client/core/commit/read-set.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: lost updates");

type Step = (t: Transaction, key: string) => Promise<unknown>;

const cluster = new SimulatedCluster("lost updates");
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);
const scan = async (t: Transaction, prefix: string, reverse = false): Promise<void> => {
  for await (const pair of t.scan({ prefix, reverse, pageSize: 1 })) assert.ok(pair.key);
};
const get: Step = (t, key) => t.get(key);
const put: Step = (t, key) => t.put(key, "new");
const remove: Step = (t, key) => t.delete(key);
const lock: Step = (t, key) => t.lockKeys([key]);
const getForUpdate: Step = (t, key) => t.getForUpdate(key);

let keys = 0;

/** Begins a transaction on a new key, which another transaction then treats with `change`. */
async function overtaken(
  client: TxnClient,
  initial: string | undefined,
  change: Step,
  isolation?: "snapshot",
): Promise<[Transaction, string]> {
  const key = `key/${(keys += 1)}/`;
  if (initial !== undefined) await client.transaction((t) => t.put(key, initial));
  const t = await client.begin({ pessimistic: true, isolation });
  await client.transaction((other) => change(other, key));
  return [t, key];
}

const READS: Readonly<Record<string, Step>> = {
  get,
  batchGet: (t, key) => t.batchGet(["other", key]),
  scan,
  "reverse scan": (t, key) => scan(t, key, true),
  "get and getForUpdate": (t, key) => get(t, key).then(() => getForUpdate(t, key)),
  "getForUpdate and get": (t, key) => getForUpdate(t, key).then(() => get(t, key)),
  "lockKeys and get": (t, key) => lock(t, key).then(() => get(t, key)),
};
const WRITES: readonly Step[] = [put, remove, lock, (t, key) => t.insert(key, "new")];
/** An update, an update to the same value, a delete and an insert. */
const CHANGES: readonly (readonly [string | undefined, Step])[] = [
  ["old", put],
  ["new", put],
  ["old", remove],
  [undefined, put],
];

for (const [name, read] of Object.entries(READS)) {
  test(`after ${name}, every write of a changed key conflicts`, () =>
    cluster.run(async (client) => {
      for (const [initial, change] of CHANGES) {
        const [t, key] = await overtaken(client, initial, change);
        await read(t, key);
        for (const write of WRITES) await fails(write(t, key), "conflict");
        await t.rollback();
      }
    }));
}

test("a stale read of a key of lockKeys fails the commit, which frees the locks", () =>
  cluster.run(async (client) => {
    const [t, key] = await overtaken(client, "old", put);
    await lock(t, key);
    await t.put(`${key}copy`, text(await t.get(key)));
    await fails(t.commit(), "conflict");
    await t.settled();
    const next = await client.begin({ pessimistic: true });
    assert.is(await next.getForUpdate(`${key}copy`, { timeoutMs: 500 }), undefined);
    await next.rollback();
  }));

test("a changed key that was not read from the snapshot is written", () =>
  cluster.run(async (client) => {
    const beside: Step = (t, key) => scan(t, `${key}\0`);
    const own: Step = (t, key) => put(t, key).then(() => scan(t, key));
    for (const read of [getForUpdate, lock, beside, own]) {
      // A serializable commit checks the whole range of a scan, also the keys that were written.
      const [t, key] = await overtaken(client, "old", put, read === own ? "snapshot" : undefined);
      await read(t, key);
      await t.put(key, "last");
      await t.commit();
      assert.is(text(await (await client.snapshot()).get(key)), "last");
    }
  }));

test("a lock that another transaction has committed is no change", () =>
  cluster.run(async (client) => {
    for (const initial of ["old", undefined]) {
      const [t, key] = await overtaken(client, initial, lock);
      await get(t, key);
      await put(t, key);
      assert.ok(await t.commit());
    }
  }));

test("concurrent increments are repeated until each has counted", () =>
  cluster.run(async (client) => {
    const increment = async (t: Transaction): Promise<void> =>
      t.put("counter", String(Number(text(await t.get("counter"))) + 1));
    const options = { pessimistic: true };
    await Promise.all(Array.from({ length: 8 }, () => client.transaction(increment, options)));
    assert.is(text(await (await client.snapshot()).get("counter")), "8");
  }));

test("a lock that was waited for gets its whole time to live", () =>
  cluster.run(async (client, { clock }) => {
    const begin = (): Promise<Transaction> => client.begin({ pessimistic: true, lockTtlMs: 1000 });
    const [holder, waiter] = [await begin(), await begin()];
    await put(holder, "awaited");
    const waiting = put(waiter, "awaited");
    await clock.sleep(2500, undefined);
    await holder.rollback();
    await waiting;
    // Before the first heartbeat, a third transaction must not find the lock expired.
    const third = await client.begin();
    await put(third, "awaited");
    await third.commit({ timeoutMs: 200 }).catch(() => undefined);
    assert.ok(await waiter.commit());
  }));

test("a read set is exact within its bound, and loses no key beyond it", async () => {
  const all = ["", ..."abcdefghijklmnop".split("")] as Key[];
  const key = fc.constantFrom(...all);
  const range = fc.oneof(
    key.map((start) => ({ start, end: keyAfter(start) })),
    fc.record({ start: key, end: key }).filter(({ start, end }) => end === "" || start < end),
  );
  await fc.assert(
    fc.property(fc.array(range), (ranges) => {
      const [exact, small] = [new ReadSet(), new ReadSet(150)];
      for (const one of ranges) for (const set of [exact, small]) set.add(one);
      assert.ok(small.bytes <= 150);
      for (const probe of all) {
        const isRead = ranges.some(
          ({ start, end }) => start <= probe && (end === "" || probe < end),
        );
        assert.is(exact.has(probe), isRead);
        assert.ok(small.has(probe) || !isRead);
      }
    }),
  );
});

test.run();
