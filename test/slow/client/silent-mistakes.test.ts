/** Mistakes in the calls of a subspace fail before they have an effect, and name the remedy. */
import * as assert from "uvu/assert";
import { codecs, collection, subspace } from "rutile/client";
import { open } from "rutile/embedded";
import { suite } from "../../harness.ts";
import { warningsOf } from "../../rig/client/schema-support.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client/silent-mistakes");
const notes = subspace("notes", { key: ["integer"], value: codecs.text });

type Database = Awaited<ReturnType<typeof open>>;

async function warningsWith(body: (database: Database) => Promise<unknown>): Promise<string[]> {
  const database = await open(":memory:");
  return warningsOf(() => body(database)).finally(() => database.close());
}

test("a call that asks for more than its transaction gives is refused", () =>
  warningsWith(async ({ client }) => {
    const weak = { isolation: "snapshot" } as const;
    const strict = { isolation: "serializable", pessimistic: true } as const;
    const scanning = client.transaction(
      (t) => notes.scan(t, { isolation: "serializable" }).next(),
      weak,
    );
    assert.match((await fails(scanning, "misuse")).message, "option isolation has no effect");
    for (const space of [notes, collection("texts", { key: ["integer"], value: codecs.text })]) {
      const writing = client.transaction((t) => space.put(t, [1], "a", { pessimistic: true }));
      assert.match((await fails(writing, "misuse")).message, "option pessimistic has no effect");
      await client.transaction((t) => space.put(t, [1], "a", { isolation: "serializable" }));
      await client.transaction((t) => space.put(t, [1], "a", strict), strict);
      await space.put(client, [2], "b", strict);
      await space.get(client, [2], strict);
      await space.delete(client, [2], strict);
      assert.is(await space.clear(client, strict), 1);
    }
  }).then((warnings) => assert.equal(warnings, [])));

test("an undefined prefix is refused in each call, and any undefined bound in a deletion", () =>
  warningsWith(async ({ client }) => {
    const byText = { key: ["string"], of: (text: string) => [text] as const } as const;
    const texts = collection("texts", {
      key: ["integer"],
      value: codecs.text,
      indexes: { byText },
    });
    const refused = async (name: string, call: () => Promise<unknown>): Promise<void> =>
      assert.match((await fails((async () => await call())(), "misuse")).message, `${name} is `);
    for (const space of [notes, texts]) {
      for (const id of [1, 2]) await space.put(client, [id], "a");
      for (const name of ["prefix", "start", "end"])
        for (const options of [{ [name]: undefined }, { start: [2] as const, [name]: null }]) {
          await refused(name, () => space.clear(client, options));
          await refused(name, () => client.transaction((t) => space.clear(t, options)));
        }
      await refused("prefix", () => space.watch(client, { prefix: undefined }).next());
      const harmless = { start: undefined, end: undefined, cursor: undefined, limit: undefined };
      assert.is((await space.page(client, harmless)).entries.length, 2);
      assert.is((await space.page(client, { prefix: [1], start: [2] })).entries.length, 0);
      await fails(space.page(client, { start: [2], end: [1], reverse: true }), "misuse");
      await fails(space.put(client, [3], "a", { ttlSeconds: 1 } as never), "misuse");
      await fails(space.get(client, [1], { own: 1 } as never), "misuse");
    }
    for (const list of [notes, texts, texts.indexes.byText]) {
      await refused("prefix", () => list.scan(client, { prefix: undefined }).next());
      await refused("prefix", () => list.page(client, { prefix: undefined }));
    }
    await refused("prefix", () => texts.count(client, { prefix: undefined }));
    assert.is(await notes.clear(client), 2);
  }).then((warnings) => assert.equal(warnings, [])));

test("a declaration with an unknown field is refused", () => {
  const declare = (fields: object) => () =>
    subspace("a", { key: ["string"], value: codecs.text, ...fields });
  assert.throws(declare({ schema: {} }), /"schema": pass the schema as `value`/);
  assert.throws(declare({ expireInMs: 5 }), /pass expireInMs to each put or insert/);
  assert.throws(declare({ verison: 2 }), /use `version`/);
  assert.throws(declare({ name: "a" }), /its fields are key, value/);
  assert.not.throws(declare({ ttl: undefined }));
});

test("errors name the remedy for a wrong first argument and an ended transaction", () =>
  warningsWith(async (database) => {
    const { client } = database;
    const errorOf = (call: Promise<unknown>): Promise<string> => call.then(() => "", String);
    assert.match(await errorOf(notes.get(database as never, [1])), "the `client` of what open()");
    const watching = client.transaction((t) => notes.watch(t as never).next());
    assert.match(await errorOf(watching), "watch() needs a client");
    assert.match(await errorOf(client.transaction((t) => t.rollback())), "if its function throws");
  }).then(() => undefined));

test.run();
