/** `ctl` with the collections of a user's file, on an embedded database. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Command } from "commander";
import * as assert from "uvu/assert";
import { addRestore } from "../../../cli/backup/command.ts";
import { guardWrite } from "../../../cli/collections/guard.ts";
import { findCollections } from "../../../cli/collections/search.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { DENIED } from "../../../engine/protocol/status.ts";
import { collectionText } from "../../../backup/node/collection-definitions.ts";
import { codecs, type Collection, collection, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { type Ctl, ctlWith, runInProcess } from "../../rig/cli/ctl-command.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: ctl with collections");

type Items = Collection<readonly [string, number], any, any, Record<string, readonly unknown[]>>;

/** The bundle is another copy of the package than the commands of this process have. */
const CLIENT = new URL("../../../bundle/client.js", import.meta.url).href;
const folder = scratch();

function moduleOf(name: string, text: string): string {
  const imports = `import { codecs, collection, subspace } from "${CLIENT}"; import { z } from "${import.meta.resolve("zod")}";`;
  writeFileSync(join(folder, name), `${imports}\n${text}`);
  return join(folder, name);
}

const itemsIn = (name: string, rest: string): string =>
  moduleOf(
    name,
    `const byCode = { key: ["string"], of: (i) => [i.code], unique: true };
    const byName = { key: ["string"], of: (i) => [i.name] };
    const fields = { code: z.string(), name: z.string(), at: z.date().optional() };
    export const items = collection("items", { key: ["string", "integer"], ${rest} });`,
  );

const ONE = itemsIn(
  "one.mjs",
  "value: z.object({ ...fields, euros: z.number() }), indexes: { byCode }",
);
const CENTS = `value: z.object({ ...fields, cents: z.int() }), version: 2,
  migrations: { 2: ({ euros, ...i }) => ({ ...i, cents: euros * 100 }) }`;
const TWO = itemsIn("two.mjs", `${CENTS}, indexes: { byCode, byName }`);
const STAGED = itemsIn("staged.mjs", `${CENTS}, indexes: { byName: { ...byName, staged: true } }`);
const [one, two] = [`--collection ${ONE}#items`, `--collection ${TWO}`];
const itemsOf = async (file: string): Promise<Items> =>
  ((await import(pathToFileURL(file).href)) as { items: Items }).items;

async function shop(): Promise<Ctl & { readonly path: string }> {
  const [path, items] = [scratch(), await itemsOf(ONE)];
  await using(path, ({ client }) =>
    client.transaction(async (t) => {
      for (let id = 0; id < 6; id++)
        await items.put(t, [id < 4 ? "a" : "b", id], {
          code: `c${id}`,
          name: `n${id % 2}`,
          euros: id,
        });
    }),
  );
  return Object.assign(ctlWith("--data-dir", path), { path });
}

test("records are read and written as JSON, by their keys and by an index", async () => {
  const ctl = await shop();
  const value = '{"code":"x","name":"\\u001b[2J","at":"2027-01-02T03:04:05.000Z","euros":1.5}';
  await ctl.says(`put ["a",1] ${value} --ttl 1h ${one}`, /^0 OK/);
  assert.is(await ctl(`get ["a",1] ${one}`), `0 ${value}\n`);
  await ctl.says(`get ["x"] --index byCode --json ${one}`, /^0 {"key":\["a",1\].*"expiresAtMs":\d/);
  await ctl.says(`get ["c1"] --index byCode ${one}`, /^1 not found/);
  await ctl.says(`put ["a",2] ${value} ${one}`, /^4 .*same value .* unique index byCode/);
  const page = `scan --index byCode --start ["c2"] --reverse --limit 3 --keys-only ${one}`;
  const first = await ctl(page);
  assert.match(first, /^0 \["a",1\]\n\["b",5\]\n\["b",4\]\nmore records/);
  assert.is(
    await ctl(`${page} --cursor ${first.trim().split(" ").at(-1)}`),
    '0 ["a",3]\n["a",2]\n',
  );
  await ctl.says(`delete --prefix ["b"] ${one}`, /^0 deleted 2 records/);
  await ctl.says(`delete ["a",0] ${one}`, /^0 OK/);
  assert.is(await ctl(`count --index byCode ${one}`), "0 3\n");
});

test("a mistake in the file, a key or a value is named", async () => {
  const ctl = ctlWith("--data-dir", scratch());
  const several = moduleOf(
    "several.mjs",
    `console.log("hello"); const types = { key: ["string"], value: codecs.text };
    export const a = collection("a", types), db = { b: collection("b", types) };
    export const s = subspace("s", types);
    export const old = Object.assign(subspace("o", types), { dropIndex() {} });`,
  );
  await ctl.says(`count --collection ${several}#c`, /^2 hello\n.*does not exist.*: a, db\.b\n/);
  await ctl.says(`count --collection ${several}#s`, /^2 .*is a subspace/);
  await ctl.says(`count --collection ${several}#old`, /^2 .*another release.*npx rutile/);
  await ctl.says(
    `count --collection ${moduleOf("fails.mjs", "missing();")}`,
    /^2 .*line 2: missing/,
  );
  await ctl.says(`count --index byNmae ${two}`, /^2 .*no index byNmae; it has byCode, byName/);
  await ctl.says(`get ["n1"] --index byName ${two}`, /^2 .*not unique/);
  await ctl.says(
    `get ["items","a",1] ${one}`,
    /^2 .*\[string, integer\].*without the collection's/,
  );
  await ctl.says(`put ["a",1] {"code":"","name":"","euros":1,"ta":1} ${one}`, /^2 .*no field ta/);
  await ctl.says("scan --index byCode", /^2 .*--index needs --collection/);
});

test("a plain write that would bypass an index or change a meaning is refused", async () => {
  const ctl = await shop();
  const types = { key: ["integer"], value: codecs.json() } as const;
  await using(ctl.path, async ({ client }) => {
    await collection("plain", types).put(client, [1], 1);
    await collection("texts", { ...types, value: codecs.text }).put(client, [1], "a");
    await subspace("space", { ...types, version: 1 }).put(client, [1], 1);
    await subspace(["app", "a"], { ...types, version: 1 }).put(client, [1], 1);
    await subspace("space", types).put(client, [9], 1);
  });
  const refused = [
    'put ["items","a",1] {}',
    'delete ["items","a",1]',
    "delete \\x02items\\x00\\xfe",
    'delete --prefix ["items","a"]',
    'delete --start ["items","b"]',
    'put ["plain",2] 1',
    'put ["space",1] 1',
    'put ["space",2] 1',
  ];
  for (const line of refused) await ctl.says(`${line} --encoding tuple`, /^4 .*--collection/);
  const accepted = ['put ["plain",2] rutile/v1\\x201', 'delete ["plain",1]', 'put ["texts",2] b'];
  // A record from before the version, and the first keys of other subspaces.
  accepted.push('put ["space",9] 2', 'put ["app","b",1] 1', 'put ["app","c"] 1');
  for (const line of accepted) await ctl.says(`${line} --encoding tuple`, /^0 OK/);
  await ctl.says("delete --prefix=", /^2 .*--prefix is empty/);
  await ctl.says('delete --prefix ["items"] --encoding tuple', /^0 deleted 13 keys/);
});

test("a tenant's plain write is refused only if its grants hide that it is safe", () =>
  using(":memory:", async ({ client }) => {
    const notes = collection("notes", { key: ["string", "integer"], value: codecs.text });
    await notes.put(client, ["acme", 1], "a");
    const [acme, binary] = ["\x02notes\0\x02acme\0", "\x01\0\0\0"];
    const grants = [acme, binary];
    function granted<Keys>(keys: Keys, ...all: Uint8Array[]): Keys {
      const texts = all.map((key) => Buffer.from(key).toString("latin1"));
      if (texts.every((key) => grants.some((grant) => key.startsWith(grant)))) return keys;
      throw new ClientError("refused", `${DENIED}: user "acme" lacks read`);
    }
    const tenant = {
      get: async (key: Uint8Array) => await client.get(granted(key, key)),
      batchGet: async (keys: Uint8Array[]) => await client.batchGet(granted(keys, ...keys)),
      scan: (range: { start: Uint8Array }) => client.scan(granted(range, range.start)),
    };
    const put = (key: string) =>
      guardWrite({ client: tenant as never, options: {} }, key as Key, Buffer.from("b"));
    await put(`${binary}*`);
    const refusal = await put(`${acme}\x15\x02`).then(String, String);
    assert.match(refusal, /grant read .* 026e6f74657300fe/);
    grants.push("\x02notes\0\xfe");
    await put(`${acme}\x15\x02`);
  }));

test("migrate prints its plan, and drops or builds a staged index only with its flag", async () => {
  const ctl = await shop();
  await ctl.says(`count --index byName ${two}`, /^4 .*not ready.*rutile ctl migrate/);
  await ctl.says(`migrate ${STAGED}`, /^4 [^]*only --staged builds[^]*nothing was changed.*--drop/);
  await ctl.says(
    `migrate ${TWO} --dry-run`,
    /^0 [^]*byName is missing: build\n {2}6 records of earl/,
  );
  await ctl.says("collections", /\n\["items"\] +1 +byCode +\[string\] unique +ready\n$/);
  await ctl.says(`migrate ${TWO} --json`, /^0 {"plans":.*"oldRecords":6.*"applied":true}\n$/);
  await ctl.says("collections", /\["items"\] +2 +byName +\[string\] +ready\n$/);
  assert.is(await ctl(`count --index byName --prefix ["n1"] ${two}`), "0 3\n");
  await ctl.says(`put ["a",1] {"code":"","name":"","euros":1} ${one}`, /^2 .*has version 2/);
  await ctl.says(`migrate ${TWO}`, /nothing to do\n$/);
});

test("migrate asks at a terminal, names duplicates, and needs a flag for a changed function", async () => {
  const ctl = await shop();
  const withIndexes = (name: string, indexes: string): string =>
    itemsIn(name, `value: z.object({ ...fields, euros: z.number() }), indexes: { ${indexes} }`);
  const twins = withIndexes("twins.mjs", "byCode, byName: { ...byName, unique: true }");
  await ctl.says(`migrate ${twins} --dry-run`, /^4 [^]*duplicate: .*\["n0"\]\n.*\["n1"\]\n/);
  const upper = withIndexes(
    "upper.mjs",
    "byCode: { ...byCode, of: (i) => [i.code.toUpperCase()] }",
  );
  await ctl.says(`migrate ${upper}`, /^4 [^]*nothing was changed.* pass --old-stopped/);
  await ctl.says(
    `migrate ${upper} --old-stopped`,
    /^4 [^]*will fail[^]*y\/N[^]*not confirmed/,
    "n\n",
  );
  await ctl.says(`migrate ${upper} --old-stopped`, /^0 [^]*y\/N/, "y\n");
  await ctl.says(`migrate ${TWO} --old-stopped --yes`, /^0 (?![^]*y\/N)/, "");
});

test("a damaged record is deleted only with --damaged, which repairs the indexes", async () => {
  const [ctl, items] = [await shop(), await itemsOf(ONE)];
  await using(ctl.path, ({ client }) => client.put(items.pack(["a", 1]), "rutile/v1 {"));
  await ctl.says(`delete ["a",1] ${one}`, /^2 .*delete --damaged/);
  await ctl.says(`delete ["a",2] --damaged ${one}`, /^2 .*no damaged record/);
  await ctl.says(`delete ["a",1] --damaged ${one}`, /^0 OK/);
  assert.is(await ctl(`count --index byCode ${one}`), "0 5\n");
  // Release 0.13.0's plain put has stored such keys.
  const strays = ["\x02items\0\x02a\0\x027\0", "\x02items\0a7"];
  await using(ctl.path, async ({ client }) => {
    for (const key of strays) await client.put(key, "{}");
  });
  await ctl.says("delete \\x02items\\x00a7", /^0 OK/);
  await ctl.says(`delete ["a","7"] --damaged ${one}`, /^0 OK/);
  assert.is(await ctl(`count ${one}`), "0 5\n");
});

test("a partial restore or import with --repair leaves the indexes ready", async () => {
  const ctl = await shop();
  const [backup, file] = [join(scratch(), "backup"), join(scratch(), "b.jsonl")];
  await ctl.says(`export ${file} --encoding tuple --prefix ["items","b"]`, /^0 exported 2 keys/);
  await using(ctl.path, (database) => database.backup(backup));
  await ctl.says(`delete --prefix [] ${one}`, /^0 deleted 6 records/);
  await ctl.says(`import ${file} --repair missing.mjs`, /^2 .*cannot load missing.mjs/);
  assert.is(await ctl(`import ${file} --repair ${ONE}`), "0 imported 2 keys; repaired 1 index\n");
  assert.is(await ctl(`count --index byCode ${one}`), "0 2\n");
  const program = new Command("rutile");
  addRestore(program);
  const range = '--encoding tuple --prefix ["items","a"] --replace --at snapshot --quiet';
  const line = `restore ${backup} ${range} --repair ${ONE} --data-dir ${ctl.path}`;
  const { status, output } = await runInProcess(program, line.split(" "));
  assert.ok(status === 0 && output.endsWith("; repaired 1 index\n"), output);
  assert.is(await ctl(`count --index byCode ${one}`), "0 6\n");
});

test("the search skips the keys of collections, and finds those among a subspace's keys", () =>
  using(":memory:", async ({ client }) => {
    const types = { key: ["integer"], value: codecs.text } as const;
    const spaces = [
      collection("big", types),
      subspace(["shop", "log"], types),
      collection(["shop", "users"], types),
    ];
    for (const space of spaces)
      await client.transaction(async (t) => {
        for (let id = 0; id < 1000; id++) await space.put(t, [id], "");
      });
    await collection("z", types).put(client, [1], "");
    async function search(maySkip: boolean) {
      const result = { found: "", keys: 0, skips: 0 };
      const found = findCollections(
        { client, options: {} },
        {
          range: EVERYWHERE,
          onPage: (count) => (result.keys += count),
          ...(maySkip && { onSkip: () => result.skips++ }),
        },
      );
      for await (const { prefix } of found) result.found += collectionText(prefix);
      return result;
    }
    const all = '["big"]["shop","users"]["z"]';
    // The first page after "big" has keys of two subspaces, which share only ["shop"].
    await subspace(["shop", "carts"], types).put(client, [1], "");
    const small = await search(true);
    assert.equal([small.found, small.skips], [all, 0]);
    assert.ok(small.keys < 2100, `${small.keys} keys`);
    await client.transaction(async (t) => {
      for (let id = 1000; id < 6000; id++) await spaces[1]!.put(t, [id], "");
    });
    const [whole, quick] = [await search(false), await search(true)];
    assert.equal([whole.found, quick.found, quick.skips], [all, all, 1]);
    assert.ok(quick.keys < 5000 && whole.keys > 6000, `${quick.keys} and ${whole.keys} keys`);
  }));

test.run();
