/** A process that writes a record back keeps the fields that its schema does not know. */
import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { mock } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { codecs, collection, subspace } from "rutile/client";
import { suite } from "../../harness.ts";
import { LIBRARIES } from "../../rig/client/schema-shapes.ts";
import {
  ada,
  bob,
  key,
  KINDS,
  person,
  releases,
  updated,
  withClient,
} from "../../rig/client/unknown-field-support.ts";

const test = suite("client: unknown fields");

const UNCLEAR = {
  reason: "misuse",
  message: /unclear what becomes of the stored field "[\w.]*phone".* To keep it, .* To remove it, /,
};

for (const [name, l] of Object.entries(LIBRARIES)) {
  test(`${name}: each way to update a record keeps its unknown fields, with their types`, () =>
    withClient(async (client) => {
      const text = l.base("string");
      const schema = l.object({ name: text, home: l.object({ town: text }) });
      const stored = { ...ada, since: new Date(5), home: { town: "Leeds", zip: 5n } };
      for (const declare of Object.values(KINDS)) {
        for (const codec of [codecs.json, codecs.msgpack]) {
          const [older, newer] = releases(schema, declare, codec);
          const rename = async (from: object, to: object): Promise<void> => {
            const read = await older.get(from, [1]);
            deepStrictEqual(structuredClone(read), { name: "Ada", home: { town: "Leeds" } });
            await older.put(to, [1], JSON.parse(JSON.stringify({ ...read, name: "Eve" })));
          };
          for (const update of [
            () => rename(client, client),
            () => client.transaction((t) => rename(t, t)),
            () => client.transaction((t) => rename(client, t), { pessimistic: true }),
          ]) {
            await newer.put(client, [1], stored);
            await update();
            deepStrictEqual(await newer.get(client, [1]), { ...stored, name: "Eve" });
          }
        }
      }
    }));
}

for (const [kind, declare] of Object.entries(KINDS)) {
  test(`${kind}: the fields are those of the value that is replaced, not of an earlier read`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(person, declare);
      await newer.put(client, [1], ada);
      const read = await older.get(client, [1]);
      await newer.put(client, [1], { ...ada, phone: "9" });
      await older.put(client, [1], read, { expireInMs: 60_000 });
      deepStrictEqual(await newer.get(client, [1]), { ...ada, phone: "9" });
      await client.transaction(async (t) => {
        await older.get(t, [1]);
        await Promise.all([older.put(t, [1], { name: "Eve" }), older.delete(t, [1])]);
        deepStrictEqual(await older.get(t, [1]), undefined);
        await older.put(t, [1], { name: "Bob" });
      });
      deepStrictEqual(await newer.get(client, [1]), { name: "Bob" });
    }));

  test(`${kind}: a record that is written back gets no fields of its key's next owner`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(person, declare);
      await newer.put(client, [1], ada);
      const read = await older.get(client, [1]);
      await newer.delete(client, [1]);
      await newer.put(client, [1], bob);
      const refusal = { reason: "misuse", message: /may have another record.*"phone"/ };
      await rejects(older.put(client, [1], { ...read, name: "Eve" }), refusal);
      deepStrictEqual(await newer.get(client, [1]), bob);
    }));

  test(`${kind}: a transaction that loses a race runs again instead of being refused`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(person, declare);
      const rival = AsyncResource.bind(() => newer.put(client, [1], bob));
      for (const pessimistic of [false, true]) {
        await newer.put(client, [1], ada);
        let runs = 0;
        const body = async (t: object): Promise<void> => {
          if (!pessimistic && runs++ === 0) await rival();
          const read = await older.get(pessimistic ? t : client, [1]);
          if (pessimistic && runs++ === 0) await rival();
          await older.put(t, [1], { ...read, name: `${read.name}!` });
        };
        await client.transaction(body, { pessimistic });
        deepStrictEqual(await newer.get(client, [1]), { ...bob, name: "Bob!" });
      }
    }));

  test(`${kind}: a new object keeps the top-level fields of a key that was never read`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(person, declare);
      await newer.put(client, [1], ada);
      await older.put(client, [1], { name: "Eve" });
      deepStrictEqual(await newer.get(client, [1]), { ...ada, name: "Eve" });
    }));

  test(`${kind}: no field reaches another key or database, and the refusal names both ways`, () =>
    withClient((client) =>
      withClient(async (elsewhere) => {
        const [users, newerUsers] = releases(person, declare);
        const [directory, newerDirectory] = releases(person, declare, codecs.msgpack);
        const [events] = releases(z.object({ of: z.array(person) }), declare);
        const plain = subspace("events", { key, value: codecs.json() });
        await newerUsers.put(client, [1], ada);
        const read = await users.get(client, [1]);
        const refusal = {
          reason: "misuse",
          message: /"phone".*declaration that knows.*delete the target.*Clone.*loses them/,
        };
        for (const copy of [
          () => users.put(client, [2], read),
          () => directory.put(client, [1], read),
          () => client.transaction((t) => directory.insert(t, [1], { ...read })),
          () => events.put(client, [1], { of: [read] }),
          () => plain.put(client, [1], { user: read }),
          () => users.put(elsewhere, [1], { ...read }),
        ])
          await rejects(copy, refusal);
        await directory.put(client, [1], structuredClone(read));
        deepStrictEqual(await newerDirectory.get(client, [1]), { name: "Ada" });
      }),
    ));

  test(`${kind}: a value that the schema rejects is replaced only if no field is lost`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(z.object({ name: z.string().min(4) }), declare);
      await newer.put(client, [1], ada);
      await rejects(older.put(client, [1], { name: "Evelyn" }), /cannot (read|decode)/);
      if (kind === "indexed") return;
      await newer.put(client, [2], { name: "Eve" });
      await older.put(client, [2], { name: "Evelyn" });
      deepStrictEqual(await newer.get(client, [2]), { name: "Evelyn" });
    }));

  test(`${kind}: a long scan forgets no key`, () =>
    withClient(async (client) => {
      const [older, newer] = releases(person, declare);
      const ids = Array.from({ length: 1100 }, (_, id) => [id]);
      await client.transaction((t) => Promise.all(ids.map((id) => newer.put(t, id, ada))));
      await client.transaction(async (t) => {
        await older.page(t, { limit: ids.length });
        await older.put(t, [0], { name: "Eve" });
      });
      deepStrictEqual(await newer.get(client, [0]), { ...ada, name: "Eve" });
    }));
}

test("a subspace without a schema replaces a value unread, whatever the process has read", () =>
  withClient(async (client) => {
    const plain = subspace("unread", { key, value: codecs.json() });
    await plain.put(client, [1], ada);
    await subspace("unread", { key, value: person }).get(client, [1]);
    await client.put(plain.pack([1]), "no JSON");
    await plain.put(client, [1], bob);
    deepStrictEqual(await plain.get(client, [1]), bob);
  }));

test("the puts of a collection without an index share their reads of the old records", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person);
    const ids = Array.from({ length: 50 }, (_, id) => [id]);
    await client.transaction((t) => Promise.all(ids.map((id) => newer.put(t, id, ada))));
    await older.batchGet(client, ids);
    const t = await client.begin();
    const get = mock.method(Object.getPrototypeOf(t), "getWithCommitTs");
    const puts = ids.map((id) => older.put(t, id, { name: "Eve" }));
    await Promise.all(puts).finally(() => get.mock.restore());
    ok(get.mock.callCount() <= 2, `${get.mock.callCount()} single reads`);
    deepStrictEqual(
      await newer.batchGet(t, ids),
      ids.map(() => ({ ...ada, name: "Eve" })),
    );
    await t.rollback();
  }));

test("an item keeps its fields, and a new one in its place is refused", () =>
  withClient(async (client) => {
    const eve = { name: "Eve" };
    const update = (change: (read: any) => unknown, stored: unknown = [ada, bob]) =>
      updated(client, z.array(person), stored, change);
    deepStrictEqual(await update((all) => [...all, eve]), [ada, bob, eve]);
    deepStrictEqual(await update(([a, b]) => [eve, b, a]), [eve, bob, ada]);
    deepStrictEqual(await update((all) => all.slice(1)), [bob]);
    deepStrictEqual(await update(([a]) => [a, { name: "Joy" }], [ada, eve]), [
      ada,
      { name: "Joy" },
    ]);
    await rejects(
      update(([a]) => [a, eve]),
      UNCLEAR,
    );
    const twins = [ada, { ...ada, phone: "9" }];
    deepStrictEqual(await update((all) => all, twins), twins);
    deepStrictEqual(await update((all) => all.slice(1), twins), twins.slice(1));
    deepStrictEqual(await update(([a, b]) => [a, { ...b, ...eve }]), [ada, { ...bob, ...eve }]);
    deepStrictEqual(await update((all) => structuredClone(all.toReversed())), [bob, ada]);
    await rejects(
      update((all) => structuredClone(all.slice(1)), twins),
      UNCLEAR,
    );
  }));

test("fields are kept in maps, sets, records and tuples, and if the schema deletes them in place", () =>
  withClient(async (client) => {
    const same = (read: unknown): unknown => read;
    const cases: [any, unknown][] = [
      [z.object({ all: z.set(person) }), { all: new Set([ada]) }],
      [z.record(z.string(), person), { ada, bob }],
      [v.tuple([v.string()]), ["Ada", "1"]],
      [z.any().transform((one) => (delete one.phone, one)), ada],
      [z.object({}), JSON.parse('{"__proto__":{"a":1}}')],
    ];
    for (const [schema, stored] of cases)
      deepStrictEqual(await updated(client, schema, stored, same), stored);
    const renamed = await updated(client, z.map(z.int(), person), new Map([[1, ada]]), (map) =>
      map.set(1, { ...map.get(1), name: "Eve" }),
    );
    deepStrictEqual(renamed, new Map([[1, { ...ada, name: "Eve" }]]));
    const optional = z.object({ owner: person.optional() });
    deepStrictEqual(await updated(client, optional, { owner: ada }, () => ({})), {});
  }));

test("fields do not pass to a new object of another option of a union", () =>
  withClient(async (client) => {
    const options = (l: any) =>
      ["a", "b"].map((is) => l.object({ is: l.literal(is), name: l.string() }));
    const ofArkType = (is: string, more: object = {}) =>
      type.raw({ "+": "delete", is, name: "string", ...more });
    for (const schema of [
      z.discriminatedUnion("is", options(z) as never),
      z.union(options(z) as never),
      z3.discriminatedUnion("is", options(z3) as never),
      v.variant("is", options(v)),
      ofArkType("'a'").or(ofArkType("'b'", { "b?": "number" })),
    ]) {
      const update = (change: object) =>
        updated(client, schema, { is: "a", ...ada }, (read) =>
          structuredClone({ ...read, ...change }),
        );
      deepStrictEqual(await update({ name: "Eve" }), { is: "a", ...ada, name: "Eve" });
      await rejects(update({ is: "b" }), UNCLEAR);
    }
  }));

test("a value without a version keeps its fields when it gets version 1", () =>
  withClient(async (client) => {
    const plain = subspace("first version", { key, value: codecs.json() });
    for (const more of [{}, { version: 1 }]) {
      await client.put(plain.pack([1]), JSON.stringify(ada));
      const users = collection("first version", { key, value: person, ...more });
      await users.put(client, [1], (await users.get(client, [1]))!);
      deepStrictEqual(await plain.get(client, [1]), ada);
    }
  }));

test("a put over a record whose migration is missing erases no field", () =>
  withClient(async (client) => {
    await collection("no migration", { key, value: z.unknown() }).put(client, [1], ada);
    const users = collection("no migration", { key, value: person, version: 2 });
    await rejects(users.put(client, [1], { name: "Eve" }), /may erase fields.*add migrations/);
  }));

test("an item may be removed while an object without unknown fields is edited", () =>
  withClient(async (client) => {
    const sum = z.object({ name: z.string(), count: z.int() });
    const cart = z.object({ items: z.array(person), sum, log: z.array(z.object({ at: z.int() })) });
    const stored = { items: [ada, bob], sum: { name: "all", count: 2 }, log: [{ at: 1 }] };
    const removed = (read: any) => ({
      ...read,
      items: read.items.slice(1),
      sum: { ...read.sum, count: 1 },
    });
    deepStrictEqual(await updated(client, cart, stored, removed), removed(stored));
    const logged = (read: any) => ({ ...removed(read), log: [...read.log, { at: 2 }] });
    await rejects(updated(client, cart, stored, logged), UNCLEAR);
  }));

test("a total may change with the removal of an item, but a narrower object may be that item", () =>
  withClient(async (client) => {
    const price = z.object({ cents: z.int() });
    const cart = z.object({ items: z.array(price.extend(person.shape)), total: price });
    const items = [ada, bob].map((one, i) => ({ ...one, cents: 5 + i }));
    const stored = { items, total: { cents: 11 } };
    const to = (cents: number) => (read: any) => ({ items: read.items.slice(1), total: { cents } });
    deepStrictEqual(await updated(client, cart, stored, to(6)), to(6)(stored));
    await rejects(updated(client, cart, stored, to(5)), UNCLEAR);
  }));

test("neither a default nor an edited dictionary is the new form of a removed item", () =>
  withClient(async (client) => {
    const cart = z.object({
      items: z.array(person.extend({ tags: z.object({}).default({}) })),
      owner: person.default({ name: "nobody" }),
      coupons: z.record(z.string(), z.int()),
    });
    const emptied = (read: any) => ({ ...read, items: read.items.slice(1), coupons: {} });
    deepStrictEqual(
      await updated(client, cart, { items: [ada, bob], coupons: { a: 1 } }, emptied),
      {
        items: [{ ...bob, tags: {} }],
        owner: { name: "nobody" },
        coupons: {},
      },
    );
  }));

test("`writeAs` refuses a write that would lose a value", () =>
  withClient(async (client) => {
    const version2 = { key, version: 2, migrations: { 2: (old: unknown) => old } };
    const writeAs = { version: 1, convert: ({ name }: any) => ({ name }) };
    const value = person.extend({ phone: z.string().optional(), rank: z.int().default(1) });
    const users = collection("write as", { ...version2, value, writeAs });
    await users.put(client, [1], { name: "Ada" });
    await rejects(users.put(client, [1], ada), /with `writeAs`, a read would not return phone/);
    await rejects(users.put(client, [1], { name: "Ada", rank: 2 }), /would not return rank/);
    await collection("write as", { ...version2, value }).put(client, [1], ada);
    const older = collection("write as", { ...version2, value: person, writeAs });
    const read = (await older.get(client, [1]))!;
    await rejects(older.put(client, [1], { name: "Eve" }), /has no place for them/);
    await rejects(older.put(client, [1], read), /has no place for them/);
    deepStrictEqual(await users.get(client, [1]), { ...ada, rank: 1 });
  }));

test("`writeAs` refuses a new field whose default is the time, although the clock stands still", () =>
  withClient(async (client) => {
    const now = new Date();
    const value = person.extend({ at: z.date().default(() => new Date(now)) });
    const version2 = { key, value, version: 2, migrations: { 2: (old: unknown) => old } };
    const put = (convert: (user: any) => unknown) =>
      collection("timed", { ...version2, writeAs: { version: 1, convert } }).put(client, [1], ada);
    await rejects(
      put(({ name }) => ({ name })),
      /would not return at/,
    );
    await put((user) => user);
  }));

test.run();
