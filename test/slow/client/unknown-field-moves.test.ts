/** A field that a program cannot see stays with its own object, wherever the program moves that. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { produce } from "immer";
import { z } from "zod";
import { collection, subspace, type TxnClient } from "rutile/client";
import { suite } from "../../harness.ts";
import {
  ada,
  bob,
  key,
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

test("a record with only inner unknown fields gets none of the record that it replaces", () =>
  withClient(async (client) => {
    const [older, newer] = releases(z.object({ owner: person }));
    await newer.put(client, [1], { owner: ada });
    await newer.put(client, [2], { owner: bob, isAdmin: true });
    const read = await older.get(client, [1]);
    for (const moved of [read, { ...read }])
      await rejects(older.put(client, [2], moved), /would get the stored field "isAdmin"/);
    await older.delete(client, [2]);
    await older.put(client, [2], read);
    deepStrictEqual(await newer.get(client, [2]), { owner: ada });
  }));

test("a new record takes an item of another key beside its own", () =>
  withClient(async (client) => {
    const [older, newer] = releases(z.object({ items: z.array(person) }));
    await newer.put(client, [1], { items: [ada] });
    await newer.put(client, [2], { items: [bob], note: "kept" });
    const [one, two] = await older.batchGet(client, [[1], [2]]);
    await older.put(client, [2], { items: [...two.items, ...one.items] });
    deepStrictEqual(await newer.get(client, [2]), { items: [bob, ada], note: "kept" });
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

const PLACES = ["billing", "shipping", "todo", "done", "byName"] as const;
const COPIES = {
  same: (object: any) => object,
  spread: (object: any) => ({ ...object }),
  renamed: (object: any) => ({ ...object, name: `${object.name}'` }),
  fresh: () => ({ name: "new" }),
};

/** Takes an object from a place of one record, and stores it at a place of the same or another. */
const step = fc.record({
  from: fc.tuple(fc.nat(1), fc.constantFrom(...PLACES)),
  to: fc.tuple(fc.nat(1), fc.constantFrom(...PLACES)),
  copy: fc.constantFrom(...(Object.keys(COPIES) as (keyof typeof COPIES)[])),
  removes: fc.boolean(),
});

test("a program stores what it would store if it knew all fields, or is refused", () =>
  withClient(async (client) => {
    const board = z.object({
      billing: person,
      shipping: person,
      todo: z.array(person),
      done: z.array(person),
      byName: z.record(z.string(), person),
    });
    let accepted = 0;
    const property = fc.asyncProperty(
      fc.array(fc.boolean(), { minLength: 14, maxLength: 14 }),
      fc.array(step, { maxLength: 4 }),
      fc.boolean(),
      async (hidden, steps, swaps) => {
        let made = 0;
        const one = () => ({ name: `n${made}`, ...(hidden[made++] && { phone: `p${made}` }) });
        const stored = [0, 1].map(() => ({
          ...one(),
          name: undefined,
          billing: one(),
          shipping: one(),
          todo: [one(), one()],
          done: [one()],
          byName: { first: one() },
        }));
        function run(records: any[]): any[] {
          for (const { from, to, copy, removes } of steps) {
            const place = records[from[0]][from[1]];
            const isList = Array.isArray(place);
            const object = isList ? place[0] : from[1] === "byName" ? place.first : place;
            if (object === undefined) continue;
            if (removes && isList) place.shift();
            else if (removes && from[1] === "byName") delete place.first;
            const [target, copied] = [records[to[0]], COPIES[copy](object)];
            if (to[1] === "byName") target.byName.second = copied;
            else if (Array.isArray(target[to[1]])) target[to[1]].push(copied);
            else target[to[1]] = copied;
          }
          return (swaps ? records.toReversed() : records).map((record) => ({ ...record }));
        }
        const [older, newer] = releases(board);
        for (const [id, record] of stored.entries()) await newer.put(client, [id], record);
        const failure = await client
          .transaction(async (t) => {
            const records = run(await older.batchGet(t, [[0], [1]]));
            for (const [id, record] of records.entries()) await older.put(t, [id], record);
          })
          .catch((error: Error) => error);
        const now = JSON.parse(JSON.stringify(await newer.batchGet(client, [[0], [1]])));
        const before = JSON.parse(JSON.stringify(stored));
        if (failure === undefined) accepted += 1;
        else
          match(
            failure.message,
            /it is unclear what becomes of|two records would have|would get the stored/,
          );
        deepStrictEqual(now, failure === undefined ? run(before) : before);
        if (hidden.every(Boolean) && steps.every(({ copy }) => copy !== "fresh"))
          equal(failure, undefined);
      },
    );
    await fc.assert(property, { numRuns: 300 });
    ok(accepted > 100, `${accepted} programs were accepted`);
  }));

test.run();
