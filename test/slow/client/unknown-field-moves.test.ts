/** An unknown field stays with its own object, wherever that moves in its record. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { inspect } from "node:util";
import { produce } from "immer";
import { z } from "zod";
import { collection, subspace, type TxnClient } from "rutile/client";
import { suite } from "../../harness.ts";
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

const test = suite("client: objects with unknown fields");

test("unknown values never print, two reads are equal, and a whole record is a plain object", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person);
    await Promise.all(
      [{ ...ada, phone: "SECRET" }, { name: "Eve" }].map((user, id) =>
        newer.put(client, [id], user),
      ),
    );
    const read = await older.get(client, [0]);
    const printed = inspect(read, { showHidden: true, depth: null, getters: true });
    ok(!/SECRET|phone/.test(printed + JSON.stringify(read)), printed);
    deepStrictEqual(await older.get(client, [0]), read);
    deepStrictEqual(await older.get(client, [1]), { name: "Eve" });
  }));

test("the fields follow a merge, an edit with immer, and the objects of a frozen or sorted result", () =>
  withClient(async (client) => {
    const pair = z.object({ a: person, b: person });
    const merged: any = await updated(
      client,
      pair,
      { a: ada, b: { name: "Bob", age: 3 } },
      (x: any) => ({
        a: { ...x.a, ...x.b },
        b: x.b,
      }),
    );
    deepStrictEqual(merged.a, { ...ada, name: "Bob", age: 3 });
    const edit = (all: any) => produce(all, (draft: any) => void (draft[0].name = "Zoe"));
    const list = z.array(person.readonly());
    const zoe = { ...ada, name: "Zoe" };
    deepStrictEqual(await updated(client, list.readonly(), [ada, bob], edit), [zoe, bob]);
    const sorted = list.transform((all) => all.toSorted((a, b) => a.name.localeCompare(b.name)));
    deepStrictEqual(await updated(client, sorted, [ada, bob], edit), [bob, zoe]);
  }));

test("after a deletion, a new inner object replaces one with unknown fields, and the others stay", () =>
  withClient(async (client) => {
    const [older, newer] = releases(z.object({ owner: person, guests: z.array(person) }));
    await newer.put(client, [1], { owner: ada, guests: [ada, bob], note: "kept" });
    const eve = { name: "Eve" };
    await client.transaction(async (t) => {
      const read = await older.get(t, [1]);
      const next = { ...read, owner: eve, guests: [eve, read.guests[1]] };
      await rejects(older.put(t, [1], next), /delete the record, and then put it/);
      await older.delete(t, [1]);
      await older.put(t, [1], next);
    });
    deepStrictEqual(await newer.get(client, [1]), { owner: eve, guests: [eve, bob], note: "kept" });
  }));

test("an object that the schema shares between reads gets no fields of one of them", () =>
  withClient(async (client) => {
    const nobody = { name: "" };
    const [older, newer] = releases(z.object({ owner: person.catch(nobody) }));
    await newer.put(client, [1], { owner: { phone: "1" } });
    await older.get(client, [1]);
    deepStrictEqual(Reflect.ownKeys(nobody), ["name"]);
  }));

test("an inner object has the fields that another process has given it since the read", () =>
  withClient(async (client) => {
    const [older, newer] = releases(z.array(person));
    await newer.put(client, [1], [ada, bob]);
    const [first, second] = await older.get(client, [1]);
    await newer.put(client, [1], [bob, { ...ada, phone: "9" }]);
    await older.put(client, [1], [{ ...first, name: "Eve" }, second]);
    deepStrictEqual(await newer.get(client, [1]), [{ name: "Eve", phone: "9" }, bob]);
  }));

test("a value that is put again and again gets the newest fields, also if a put does not commit", () =>
  withClient(async (client) => {
    for (const declare of Object.values(KINDS)) {
      const [older, newer] = releases(person.extend({ friends: z.array(person) }), declare);
      await newer.put(client, [1], { ...ada, friends: [ada, bob] });
      const held = await older.get(client, [1]);
      for (const phone of ["a", "b", "c"]) {
        held.name += "!";
        held.friends.reverse()[0].name += "!";
        await using abandoned = await client.begin();
        await older.put(abandoned, [1], { ...held, name: "never" });
        const before = await newer.get(client, [1]);
        await older.put(client, [1], held);
        const after = await newer.get(client, [1]);
        const phones = (user: any): string[] => user.friends.map((one: any) => one.phone);
        deepStrictEqual([after.name, after.phone], [held.name, before.phone]);
        deepStrictEqual(phones(after), phones(before).toReversed());
        for (const one of [after, ...after.friends]) one.phone += phone;
        await newer.put(client, [1], after);
      }
    }
  }));

test("a record that is written back neither gets nor erases the inner fields of a later one", () =>
  withClient(async (client) => {
    const [older, newer] = releases(person.extend({ login: z.object({ by: z.string() }) }));
    const logins = [{ by: "password", hash: "of Ada" }, { by: "password" }];
    for (const [login, by] of logins.flatMap((one) => [
      [one, "password"],
      [one, "key"],
    ])) {
      await newer.delete(client, [1]);
      await newer.put(client, [1], { name: "Ada", plan: "free", login });
      const read = await older.get(client, [1]);
      const next = { name: "Bob", plan: "free", login: { by, hash: "of Bob" } };
      await newer.delete(client, [1]);
      await newer.put(client, [1], next);
      await rejects(older.put(client, [1], read), /may have another record.*"login.hash"/);
      deepStrictEqual(await newer.get(client, [1]), next);
    }
  }));

test("a write through a wider schema than that of the read erases nothing", () =>
  withClient(async (client) => {
    const phone = z.string().optional();
    const [narrow, wide] = [person, person.extend({ phone })].map((value) =>
      collection("widths", { key, value }),
    ) as any[];
    await wide.put(client, [1], ada);
    const read = await narrow.get(client, [1]);
    await rejects(wide.put(client, [1], read), /such as "phone".*read the record with this schema/);
    await wide.put(client, [1], { ...read, phone: "9" });
    deepStrictEqual(await wide.get(client, [1]), { ...ada, phone: "9" });
  }));

test("a wrapper of the client gets the put of a subspace with a schema", () =>
  withClient(async (client) => {
    const puts: unknown[] = [];
    const wrapper = {
      get: client.get.bind(client),
      transaction: client.transaction.bind(client),
      put: (...given: Parameters<TxnClient["put"]>) => (puts.push(given), client.put(...given)),
    };
    await subspace("wrapped", { key, value: person }).put(wrapper as never, [1], { name: "Eve" });
    equal(puts.length, 1);
  }));

test.run();
