/** Restores and imports of a part of a collection mark the indexes that they leave wrong. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { DENIED } from "../../../engine/protocol/status.ts";
import { ImportedCollections } from "../../../cli/ctl/export/collections.ts";
import { LineDigest } from "../../../cli/ctl/export/digest.ts";
import { parseRecord } from "../../../cli/ctl/export/record.ts";
import { indexWarnings } from "../../../backup/node/collection-definitions.ts";
import { codecs, collection } from "../../../client/index.ts";
import { type Database, restore } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { failureOf, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: parts of collections");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const rutile = (...args: string[]) =>
  spawnSync(process.execPath, [CLI, ...args], { encoding: "utf8" });

type Order = { code: string };
const byCode = { key: ["string"], of: (o: Order) => [o.code] as const, unique: true } as const;
const bySize = { key: ["integer"], of: (o: Order) => [o.code.length] as const } as const;
const declared = { key: ["string", "integer"], value: codecs.json<Order>() } as const;
const orders = collection("orders", { ...declared, indexes: { byCode, bySize } });
const EXACT = { missing: 0, stale: 0, duplicates: 0 };

const bytes = (text: string) => Buffer.from(text, "latin1");
const ORDERS = "\x02orders\0";
const ACME = `${ORDERS}\x02acme\0`;

async function fill({ client }: Database): Promise<void> {
  for (const tenant of ["acme", "zenith"])
    for (const id of [1, 2]) await orders.put(client, [tenant, id], { code: `${tenant}${id}` });
}

/** A database whose orders have all changed since its backup. */
async function changedSinceBackup() {
  const [path, backup] = [scratch(), join(scratch(), "backup")];
  await using(path, async (database) => {
    await fill(database);
    await database.backup(backup);
    await orders.clear(database.client);
    await orders.put(database.client, ["acme", 3], { code: "another code" });
  });
  return { path, backup };
}

const namedIn = (warnings: readonly string[] = []) =>
  [...warnings.join().matchAll(/indexes\.(\w+)\.build/g)].map((match) => match[1]);

/** The indexes that refuse a count because of their mark. */
async function markedIn(client: Database["client"]): Promise<string[]> {
  const names: string[] = [];
  for (const [name, index] of Object.entries(orders.indexes))
    await index.count(client).catch((error: Error) => {
      assert.match(error.message, /marked for a repair/);
      names.push(name);
    });
  return names;
}

const RANGES = {
  "one tenant": [{ prefix: bytes(ACME) }, ["byCode", "bySize"]],
  "all records": [{ start: bytes(ORDERS), end: bytes(`${ORDERS}\xfe`) }, ["byCode", "bySize"]],
  "all keys up to a record": [{ start: "", end: bytes(`${ACME}\xff`) }, ["byCode", "bySize"]],
  "the definition and entries": [{ prefix: bytes(`${ORDERS}\xfe`) }, ["byCode", "bySize"]],
  "the entries of one index": [{ prefix: bytes(`${ORDERS}\xfe\x02bySize\0`) }, ["bySize"]],
  "all but one index": [{ start: "", end: bytes(`${ORDERS}\xfe\x02bySize\0`) }, ["bySize"]],
  "the collection": [{ prefix: bytes(ORDERS) }, []],
  "all keys": [{ start: "", end: "" }, []],
} as const;

for (const [what, [range, names]] of Object.entries(RANGES)) {
  test(`a restore of ${what} names [${names.join()}], and those builds repair all indexes`, async () => {
    const { path, backup } = await changedSinceBackup();
    const { warnings } = await restore(backup, path, { ...range, replace: true, verify: true });
    assert.equal(namedIn(warnings), names);
    await using(path, async ({ client }) => {
      assert.equal(await markedIn(client), names);
      for (const name of names) await orders.indexes[name].build(client);
      assert.equal(await markedIn(client), []);
      for (const index of Object.values(orders.indexes))
        assert.equal(await index.check(client), EXACT);
    });
  });
}

test("the indexes of a whole collection are marked while a restore replaces it", async () => {
  const { path, backup } = await changedSinceBackup();
  await restore(backup, path, { prefix: bytes(ORDERS), replace: true });
  await using(path, async ({ client }) => {
    const { commitTs } = (await client.getWithCommitTs(orders.pack(["acme", 1])))!;
    const halfway = await client.snapshot(commitTs);
    assert.match(await failureOf(orders.indexes.byCode.count(halfway)), /marked for a repair/);
    assert.equal(await markedIn(client), []);
  });
});

test("a restore that changes no key leaves no mark", async () => {
  const { path, backup } = await changedSinceBackup();
  const prefix = bytes(`${ORDERS}\x02nobody\0`);
  const { warnings } = await restore(backup, path, { prefix, replace: true });
  assert.match(warnings!.join(), /no index needs a build/);
  await using(path, async ({ client }) => assert.equal(await markedIn(client), []));
});

test("the build after a restore reports the duplicates that the restore has made", async () => {
  const { path, backup } = await changedSinceBackup();
  await using(path, ({ client }) => orders.put(client, ["zenith", 9], { code: "acme1" }));
  await restore(backup, path, { prefix: bytes(ACME), replace: true });
  await using(path, async ({ client }) => {
    assert.match(await failureOf(orders.indexes.byCode.build(client)), /^exists: .*in all: 1/);
  });
});

test("a restore into a new database names the indexes of the backup's definition", async () => {
  const { backup } = await changedSinceBackup();
  const addPrefix = bytes("\x02copy\0");
  const part = await restore(backup, join(scratch(), "new"), { prefix: bytes(ACME), addPrefix });
  assert.match(part.warnings![0]!, 'collection ["copy","orders"]');
  assert.equal(namedIn(part.warnings), ["byCode", "bySize"]);
  const whole = await restore(backup, join(scratch(), "new"), { prefix: bytes(ORDERS), addPrefix });
  assert.is(whole.warnings, undefined);
});

test("the command restore lists the indexes in its JSON, and warns", async () => {
  const { path, backup } = await changedSinceBackup();
  const range = ["--encoding", "tuple", "--prefix", '["orders","acme"]'];
  const done = rutile("restore", backup, "--data-dir", path, "--replace", "--json", ...range);
  assert.is(done.status, 0, done.stderr);
  assert.equal(
    JSON.parse(done.stdout).indexesToBuild,
    ["byCode", "bySize"].map((index) => ({ collection: '["orders"]', index, state: "ready" })),
  );
  assert.equal(namedIn([done.stderr]), ["byCode", "bySize"]);
});

let exported: string[] | undefined;

/** The lines of an export of the collection, which has the positions of builds too. */
async function exportedLines(): Promise<string[]> {
  if (exported !== undefined) return exported;
  const [path, file] = [scratch(), join(scratch(), "orders.jsonl")];
  await using(path, async (database) => {
    await built(database);
    await fill(database);
  });
  assert.is(rutile("ctl", "export", file, "--data-dir", path).status, 0);
  return (exported = readFileSync(file, "utf8").trim().split("\n"));
}

/** Leaves the collection empty, with indexes that a build has made. */
async function built({ client }: Database): Promise<void> {
  await collection("orders", declared).put(client, ["old", 1], { code: "old" });
  for (const index of Object.values(orders.indexes)) await index.build(client);
  await orders.clear(client);
}

function imported(lines: readonly string[], path: string, ...flags: string[]) {
  const file = join(scratch(), "lines.jsonl");
  writeFileSync(file, `${lines.join("\n")}\n`);
  return rutile("ctl", "import", file, "--data-dir", path, ...flags);
}

test("an import accepts an equal definition, and the indexes stay right", async () => {
  const path = scratch();
  await using(path, async (database) => {
    await built(database);
    await orders.put(database.client, ["own", 1], { code: "own" });
  });
  const { status, stdout, stderr } = imported(await exportedLines(), path);
  assert.equal([status, stdout, stderr], [0, "imported 12 keys; 3 keys already present\n", ""]);
  await using(path, async ({ client }) => {
    assert.equal(await markedIn(client), []);
    for (const index of Object.values(orders.indexes))
      assert.equal(await index.check(client), EXACT);
  });
});

test("an import refuses a definition with other indexes, and names both", async () => {
  const path = scratch();
  const older = collection("orders", { ...declared, indexes: { byCode } });
  await using(path, ({ client }) => older.put(client, ["own", 1], { code: "own" }));
  const { status, stderr } = imported(await exportedLines(), path);
  assert.is.not(status, 0);
  assert.match(
    stderr,
    /\["orders"\] has the indexes byCode .*bySize .* but the index byCode .*nothing/,
  );
});

test("an import of records names the target's indexes, unless it writes nothing", async () => {
  const path = scratch();
  await using(path, built);
  const records = (await exportedLines()).slice(0, 2);
  const first = imported(records, path, "--json");
  assert.is(JSON.parse(first.stdout).indexesToBuild.length, 2);
  assert.equal(namedIn([first.stderr]), ["byCode", "bySize"]);
  assert.is(imported(records, path).stderr, "");
  await using(path, async ({ client }) =>
    assert.equal(await markedIn(client), ["byCode", "bySize"]),
  );
});

test("an export that ends within an index marks it, and a cut file marks all", async () => {
  const [source, file] = [scratch(), join(scratch(), "part.jsonl")];
  await using(source, fill);
  const end = bytes(`${ORDERS}\xfe\x02bySize\0\x15\x06`).toString("hex");
  const ctl = ctlWith("--data-dir", source);
  await ctl.says(`export ${file} --encoding hex --end ${end}`, /^0 exported 11 keys/);
  const lines = readFileSync(file, "utf8").trim().split("\n");
  for (const [part, names] of [
    [lines, ["bySize"]],
    [lines.slice(0, -1), ["byCode", "bySize"]],
  ] as const) {
    const path = scratch();
    assert.match(imported(part, path).stdout, /^imported 11 keys; \d index/);
    await using(path, async ({ client }) => assert.equal(await markedIn(client), names));
  }
});

/** `lines` as an export of the keys from `start` would end them. */
function endedFrom(start: string, lines: readonly string[]): string[] {
  const digest = new LineDigest();
  for (const line of lines) digest.read(line);
  return [...lines, digest.lastLine({ start: Key(start), end: Key("") })];
}

/** The warnings of an import of `lines` that writes all of them. */
async function warningsOf(lines: readonly string[], client: object, overwrite = false) {
  const digest = new LineDigest();
  const pairs = lines
    .filter((text) => !digest.read(text))
    .map((text, line) => ({ ...parseRecord(text), line }));
  const collections = new ImportedCollections(overwrite, digest);
  collections.findDefinitions(pairs);
  await collections.compare({ client: client as Database["client"], options: {} }, pairs);
  collections.noteChanges(pairs);
  return indexWarnings(collections.indexesToBuild("complete"), "import");
}

test("an import names the indexes whose records or entries the file lacks", async () => {
  const lines = await exportedLines();
  await using(":memory:", async ({ client }) => {
    const named = async (part: string[], overwrite?: boolean) =>
      namedIn(await warningsOf(part, client, overwrite));
    const both = ["byCode", "bySize"];
    assert.equal(await named(lines), []);
    assert.equal(await named(lines, true), []);
    assert.equal(await named(lines.slice(1)), both, "without the first record");
    assert.equal(await named(lines.slice(4)), both, "without records");
    assert.equal(await named(lines.slice(0, -1)), both, "without the digest");
    assert.equal(await named(lines.toSpliced(1, 1)), both, "without a record in the middle");
    assert.equal(await named([...lines, lines[0]!]), both, "with a line after the digest");
    assert.equal(await named(endedFrom(ORDERS, lines.slice(0, -1))), [], "the whole prefix");
    assert.equal(await named(endedFrom(ACME, lines.slice(0, -1))), both, "from within it");
    await client.put(orders.pack(["own", 1]), "{}");
    assert.equal(await named(lines), both, "beside records that have no entries");
    await client.delete(orders.pack(["own", 1]));
    await orders.put(client, ["acme", 1], { code: "another code" });
    assert.equal(await named(lines, true), both, "over records that have other entries");
    assert.equal(await named(lines.slice(5, 9)), ["byCode", "bySize"], "only entries");
  });
});

test("an import refuses keys whose definition a grant hides, unless they lie in a collection", () =>
  using(":memory:", async (database) => {
    await fill(database);
    const batchGet = (keys: Uint8Array[]) =>
      keys.some((key) => !Buffer.from(key).toString("latin1").startsWith(ACME))
        ? Promise.reject(new ClientError("refused", `${DENIED}: user "acme" lacks read`))
        : database.client.batchGet(keys);
    const lines = (await exportedLines()).slice(0, 2);
    const refusal = await warningsOf(lines, { batchGet }).catch((error: Error) => error.message);
    assert.match(
      String(refusal),
      /whether \["orders"\] is a collection.*prefix 026f726465727300fe/,
    );
    await database.client.put(bytes(`${ACME}\xfe`), '{"format":1,"indexes":[]}');
    assert.equal(await warningsOf(lines, { batchGet }), []);
  }));

test("an import accepts the collections of many tenants, whose own prefixes a grant hides", () =>
  using(":memory:", async (database) => {
    const tenants = Array.from({ length: 100 }, (_, i) => `tenant ${i}`);
    for (const tenant of tenants) {
      const definition = bytes(`\x02${tenant}\x00\x02users\x00\xfe`);
      await database.client.put(definition, '{"format":1,"indexes":[]}');
    }
    const batchGet = (keys: Uint8Array[]) =>
      keys.every((key) => Buffer.from(key).includes("users"))
        ? database.client.batchGet(keys)
        : Promise.reject(new ClientError("refused", `${DENIED}: user "acme" lacks read`));
    const lines = tenants.map((one) => JSON.stringify({ key: [one, "users", 1], value: "1" }));
    assert.equal(await warningsOf(lines, { batchGet }), []);
  }));

test.run();
