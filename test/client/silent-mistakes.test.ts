/** Mistakes that earlier releases accept get a warning, and others an error with the remedy. */
import { execFileSync } from "node:child_process";
import * as assert from "uvu/assert";
import { codecs, subspace } from "rutile/client";
import { open } from "rutile/embedded";
import { suite } from "../harness.ts";
import { warningsOf } from "./schema-support.ts";
import { fails } from "./table.ts";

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
    const writing = client.transaction((t) => notes.put(t, [1], "a", { pessimistic: true }));
    assert.match((await fails(writing, "misuse")).message, "option pessimistic has no effect");
    await client.transaction((t) => notes.put(t, [1], "a", { isolation: "serializable" }));
    await client.transaction((t) => notes.put(t, [1], "a", strict), strict);
    await notes.put(client, [2], "b", strict);
    await notes.get(client, [2], strict);
    await notes.delete(client, [2], strict);
    assert.is(await notes.clear(client, strict), 1);
  }).then((warnings) => assert.equal(warnings, [])));

test("clear warns once of each bound that is present and undefined", async () => {
  const warnings = await warningsWith(async ({ client }) => {
    for (const id of [1, 2, 3]) await notes.put(client, [id], "a");
    assert.is(await notes.clear(client, { start: [3], end: undefined }), 1);
    assert.is(await notes.clear(client, { end: undefined }), 2);
    await client.transaction((t) => notes.clear(t, { prefix: undefined, start: null as never }));
    await notes.clear(client, { prefix: undefined });
    await notes.clear(client);
  });
  assert.is(warnings.length, 3);
  assert.match(warnings[0]!, "all keys within its other bounds, because end is undefined");
  assert.match(warnings[1]!, "the whole subspace, because prefix is undefined");
  assert.match(warnings[2]!, "the whole subspace, because start is null");
});

/** Each warning comes once in a process, and another test file may have caused it already. */
const DECLARE = `
const { codecs, subspace } = await import(${JSON.stringify(import.meta.resolve("rutile/client"))});
process.emitWarning = (text) => console.log(text);
for (const fields of JSON.parse(process.argv[1]))
  subspace("a", { key: ["string"], value: codecs.text, ...fields });`;

test("a declaration warns once of fields that were meant for the subspace", () => {
  const own = { name: "a", description: "b", schemaVersion: 2, ttl: null };
  const fields = [own, { schema: {} }, { expireInMs: 5 }, { verison: 2 }, { verison: 2 }];
  const args = ["--input-type=module", "-e", DECLARE, JSON.stringify(fields)];
  assert.equal(execFileSync(process.execPath, args, { encoding: "utf8" }).trim().split("\n"), [
    'subspace ignores the field "schema": pass the schema as `value`',
    'subspace ignores the field "expireInMs": pass expireInMs to each put or insert',
    'subspace ignores the field "verison": use `version`',
  ]);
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
