/** A subspace's put reads the value that it replaces, and still keeps its place among the calls. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { z } from "zod";
import { suite } from "../../harness.ts";
import {
  ada,
  bob,
  KINDS,
  person,
  releases,
  withClient,
} from "../../rig/client/unknown-field-support.ts";

const test = suite("client: the order of puts that keep unknown fields");

test("a put that must first read the old value keeps its place among a transaction's writes", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person, KINDS["subspace"]);
    const eve = { name: "Eve" };
    const put = (t: object): Promise<void> => older.put(t, [1], eve);
    const remove = (t: object): Promise<void> => older.delete(t, [1]);
    const cases: [((t: object) => Promise<unknown>)[], unknown][] = [
      [[put, remove], undefined],
      [[put, (t) => older.clear(t)], undefined],
      [[remove, put], eve],
      [[put, remove, (t) => older.insert(t, [1], { name: "Joy" })], { name: "Joy" }],
    ];
    for (const pessimistic of [false, true])
      for (const [writes, expected] of cases) {
        await newer.put(client, [1], ada);
        await older.get(client, [1]);
        await client.transaction((t) => Promise.all(writes.map((one) => one(t))), { pessimistic });
        deepStrictEqual(await newer.get(client, [1]), expected);
      }
    const t = await client.begin();
    const running = put(t);
    await rejects(t.commit(), /still running: await it/);
    await running;
    await t.commit();
  }));

test("a read sees an earlier put that must first read the old value, and no later one", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person, KINDS["subspace"]);
    const reads: ((t: object) => Promise<unknown>)[] = [
      (t) => older.get(t, [1]),
      async (t) => (await older.batchGet(t, [[1], [1]]))[0],
      async (t) => (await older.page(t, { limit: 1 })).entries[0].value,
    ];
    for (const read of reads) {
      await newer.put(client, [1], ada);
      await older.get(client, [1]);
      const [, seen] = await client.transaction((t) =>
        Promise.all([
          older.put(t, [1], { name: "Eve" }),
          read(t),
          older.put(t, [1], { name: "Joy" }),
        ]),
      );
      deepStrictEqual(structuredClone(seen), { name: "Eve" });
      deepStrictEqual(await newer.get(client, [1]), { ...ada, name: "Joy" });
    }
  }));

test("a read that waits for a put sees no later put of another key, and hinders no commit", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person, KINDS["subspace"]);
    const [eve, joy] = [{ name: "Eve" }, { name: "Joy" }];
    const reads: ((t: object) => Promise<unknown>)[] = [
      async (t) => (await older.batchGet(t, [[1], [2]])).filter(Boolean),
      async (t) => (await older.page(t)).entries.map(({ value }: { value: unknown }) => value),
    ];
    for (const read of reads)
      for (const putsAnother of [true, false]) {
        await newer.delete(client, [2]);
        await newer.put(client, [1], ada);
        await older.get(client, [1]);
        const t = await client.begin();
        const [put, seen] = [older.put(t, [1], eve), read(t)];
        if (putsAnother) await Promise.all([put, older.put(t, [2], joy), seen]);
        else await put;
        const [values] = await Promise.all([seen, t.commit()]);
        deepStrictEqual(structuredClone(values), [eve]);
        deepStrictEqual(await older.get(client, [2]), putsAnother ? joy : undefined);
      }
  }));

test("a put keeps the fields that its transaction has just written as plain bytes", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person, KINDS["subspace"]);
    await newer.put(client, [1], ada);
    await client.transaction(async (t) => {
      await older.get(t, [1]);
      await t.put(older.pack([1]), JSON.stringify(bob));
      await older.put(t, [1], { name: "Eve" });
    });
    deepStrictEqual(await newer.get(client, [1]), { ...bob, name: "Eve" });
  }));

test("a wrapped pessimistic transaction locks the value whose fields it carries over", () =>
  withClient(async (client) => {
    const [older, newer] = releases(z.object({ name: z.string() }), KINDS["subspace"]);
    await newer.put(client, [1], { name: "a", phone: "1" });
    const t = await client.begin({ pessimistic: true, isolation: "snapshot" });
    const put = t.put.bind(t);
    t.put = (...args) => put(...args);
    await older.get(client, [1]);
    await newer.put(client, [1], { name: "a", phone: "2" });
    await older.put(t, [1], { name: "b" });
    await t.commit();
    deepStrictEqual(await newer.get(client, [1]), { name: "b", phone: "2" });
  }));

test.run();
