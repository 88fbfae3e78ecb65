/** `ctl import` and `ctl export` through a collection, on an embedded database. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as assert from "uvu/assert";
import type { Collection } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { type Ctl, ctlWith } from "../../rig/cli/ctl-command.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";
import { saved } from "../../rig/embedded/record-files.ts";

const test = suite("embedded: import and export of records");

type Records = Collection<readonly unknown[], any, any, Record<string, readonly unknown[]>>;

const CLIENT = new URL("../../../bundle/client.js", import.meta.url).href;
const folder = scratch();

const MODULE = saved(
  `import { codecs, collection } from "${CLIENT}";
  import { z } from "${import.meta.resolve("zod")}";
  import * as v from "${import.meta.resolve("valibot")}";
  export const items = collection("items", {
    key: ["string", "integer"],
    value: z.object({ code: z.string(), euros: z.number(), note: z.string().optional() }),
    indexes: { byCode: { key: ["string"], of: (item) => [item.code], unique: true } },
  });
  export const events = collection("events", {
    key: ["bigint", "bytes"],
    value: z.object({
      id: z.bigint(), at: z.date(), data: z.instanceof(Uint8Array), done: z.boolean().nullable(),
      tags: z.array(z.string()), token: z.string().default(() => String(Math.random())),
    }),
    indexes: { byTime: { key: ["integer"], of: (event) => [event.at.getTime()] } },
  });
  export const users = collection("users", {
    key: ["integer"], value: v.object({ id: v.number(), zip: v.string() }),
  });
  export const coerced = collection("coerced", {
    key: ["integer"], value: z.object({ big: z.coerce.bigint(), at: z.coerce.date() }),
  });
  export const loose = collection("loose", { key: ["string"], value: codecs.msgpack() });`,
  "mjs",
);
const declared = (await import(pathToFileURL(MODULE).href)) as Record<string, Records>;
const through = (name: string): string => `--collection ${MODULE}#${name}`;
const ITEMS = `${through("items")} --key-fields shop,id`;
const HEAD = "shop,id,code,euros,note";

function database(): Ctl & { readonly path: string } {
  const path = scratch();
  return Object.assign(ctlWith("--data-dir", path), { path });
}

const entriesOf = (path: string, name: string): Promise<unknown[]> =>
  using(path, async ({ client }) => {
    const entries: unknown[] = [];
    for await (const entry of declared[name]!.scan(client)) entries.push(entry);
    for (const index of Object.values(declared[name]!.indexes))
      assert.is(await index.count(client), entries.length);
    return entries;
  });

test("the schema decides each cell's type, however a spreadsheet has saved the file", async () => {
  const ctl = database();
  const csv = `${HEAD}\na,1,0012,3.5,"say ""é"",\nthen go"\na,2,x,4,\n`;
  await ctl.says(`import ${saved(csv)} ${ITEMS}`, /^0 imported 2 records\n/);
  assert.equal(await entriesOf(ctl.path, "items"), [
    { key: ["a", 1], value: { code: "0012", euros: 3.5, note: 'say "é",\nthen go' } },
    { key: ["a", 2], value: { code: "x", euros: 4 } },
  ]);
  const german = `shop;id;code;euros;note;\r\na;1;0012;3,50;"say ""é"",\nthen go";\r\n;;;;;\r\na;2;x;4;;`;
  const json = '{"shop":"a","id":1,"code":"0012","euros":3.5,"note":"say \\"é\\",\\nthen go"}';
  for (const file of [
    saved(Buffer.from(`\ufeff${csv}`, "utf16le")),
    `${saved(`\ufeff${german}`)} --types euros=decimal-comma`,
    saved(`${json}\r\n\n{"id":2,"shop":"a","euros":4,"code":"x"}`, "jsonl"),
  ])
    await ctl.says(`import ${file} ${ITEMS}`, /^0 imported 0 records; 2 records already present/);
});

test("a bad file names its line and column, and creates no database", async () => {
  const ctl = database();
  const good = `${HEAD}\na,1,c1,1,"two\r\nlines"\n`;
  for (const [content, cause] of [
    [`${good}a,2,c2,dear,`, /line 4, column euros: "dear" is not a number/],
    [`${good}a,2,c2,,`, /line 4, column euros: "" stands for NULL/],
    [`${good}a,1.2E+11,c2,1,`, /line 4, column id: .* is not an integer/],
    [`${good},2,c2,1,`, /line 4, column shop: .*belongs to the key/],
    [`${good}a,1,c2,1,`, /line 4, columns shop, id: line 2 has the key \["a",1\] too/],
    [`${good}a,2,c1,1,`, /line 4, column code: line 2 has the value \["c1"\] of the unique index/],
    [`${good}a,2,c2,1,5,x`, /line 4 has 6 cells/],
    [`${good}Total,3`, /line 4 has 2 cells/],
    [`${good}a,2,"c2,1,\na,3,c3,1,`, /line 4: a quotation mark is not closed/],
    [`${good}a,2,${"c".repeat(7000)},1,`, /line 4: .*an entry may have 7000 bytes/],
    [Buffer.from(`${good}a,2,é,1,`, "latin1"), /line 4: the text is not UTF-8/],
    ["shop;id;code;euros\na;1;c;1.234", /line 2, column euros: .*separator of thousands/],
    [`Our items\n\n${good}`, /shop is missing.*header must be the first line/],
    ["shop,id,code,euro\na,1,c,1", /no field for the column euro, but code, euros, note/],
    ["PK\x03\x04", /a workbook/],
    ['[{"shop":"a"}]', /a JSON array/],
    ['{"shop":"a","id":1,"code":"c","euros":"1"}', /line 1, field euros: .*expected number/],
    ['{"shop":"a","id":1,"code":"c","euros":1,"nite":""}', /line 1: the schema has no field nite/],
  ] as const) {
    const message = await ctl(`import ${saved(content, "txt")} ${ITEMS}`);
    assert.match(message, cause, message);
    assert.match(message, /^[24] .*nothing was imported\n$/, message);
  }
  await ctl.says(`count ${through("items")}`, /holds no embedded database/);
});

test("another record needs --overwrite, and a taken unique value is refused before any write", async () => {
  const ctl = database();
  const imported = (rows: string, more: string = ""): Promise<string> =>
    ctl(`import ${saved(`${HEAD}\n${rows}`)} ${ITEMS}${more}`);
  await imported("a,1,c1,1,\na,2,c2,1,");
  // The bad line is in a later transaction than the first.
  const many = Array.from({ length: 1100 }, (_, id) => `b,${id},b${id},1,\n`).join("");
  assert.match(
    await imported(`${many}a,1,c1,2,`),
    /^4 .*line 1102, columns shop, id: .*--overwrite/,
  );
  assert.match(
    await imported(`${many}a,3,c2,1,`),
    /^4 .*line 1102, column code: the record .*"a",2/,
  );
  assert.match(await imported("a,1,c1,2,\na,3,c2,1,"), /^4 .*line 2.*\n.*line 3.*\n.*2 bad lines/);
  assert.match(await imported("a,1,c2,1,\na,2,c3,1,", " --overwrite"), /^4 .*must come first/);
  assert.is((await entriesOf(ctl.path, "items")).length, 2);
  assert.match(await imported("a,2,c3,1,\na,1,c2,1,", " --overwrite"), /^0 imported 2 records/);
  const file = join(folder, "by-code.jsonl");
  await ctl(`export ${file} --index byCode --prefix ["c2"] ${through("items")}`);
  assert.is(
    readFileSync(file, "utf8"),
    '{"key":["a",1],"value":{"code":"c2","euros":1},"version":1}\n',
  );
});

test("an export gives equal records back, with dates, bytes, big integers and expiry", async () => {
  const [source, target] = [database(), database()];
  const csv = saved(`id,part,at,data,done,tags\n${2n ** 70n},AP8=,2027-01-31,AQI=,,"[""a""]"`);
  const fromCsv = `import ${csv} ${through("events")} --key-fields id,part --types part=bytes,data=bytes`;
  await source.says(fromCsv, /^0 imported 1 record/);
  await source.says(fromCsv, /^0 imported 0 records; 1 record already present/);
  const value = { id: 1n, at: new Date(5), data: Uint8Array.of(0), done: true, tags: [] };
  await using(source.path, async ({ client }) => {
    await declared["events"]!.put(client, [-1n, Uint8Array.of()], value, { expireInMs: 1e9 });
    await declared["loose"]!.put(client, ["k"], { at: value.at, data: value.data, text: "AQI=" });
  });
  for (const name of ["events", "loose"]) {
    const file = join(folder, `${name}.jsonl`);
    await source.says(`export ${file} ${through(name)}`, /^0 exported \d records? at/);
    await target.says(`import ${file} ${through(name)}`, /^0 imported \d records?\n/);
    assert.equal(await entriesOf(target.path, name), await entriesOf(source.path, name));
  }
  const [expiring, last] = readFileSync(join(folder, "events.jsonl"), "utf8").split("\n");
  assert.match(expiring!, /"expiresAtMs":\d+}$/);
  const start = `{"key":["${2n ** 70n}","AP8="],"value":{"id":"${2n ** 70n}","at":"2027-01-31T00:00:00.000Z","data":"AQI=","done":null,"tags":["a"],`;
  assert.is(last!.slice(0, start.length), start);
  await target.says(`import ${join(folder, "events.jsonl")}`, /^2 .*line 1: .*add --collection/);
});

test("a field that coerces has the type of its result", async () => {
  const ctl = database();
  const csv = saved(`id,big,at\n1,${2n ** 70n},2027-01-31`);
  await ctl.says(`import ${csv} ${through("coerced")} --key-fields id`, /^0 imported 1 record/);
  const value = { big: 2n ** 70n, at: new Date("2027-01-31") };
  assert.equal(await entriesOf(ctl.path, "coerced"), [{ key: [1], value }]);
});

test("without a JSON Schema, the columns need --types", async () => {
  const ctl = database();
  const command = `import ${saved("id,zip\n1,0012")} ${through("users")} --key-fields id`;
  await ctl.says(command, /^2 .*columns id, zip: add --types/);
  await ctl.says(`${command} --types id=integer,*=string`, /^0 imported 1 record/);
  assert.equal(await entriesOf(ctl.path, "users"), [{ key: [1], value: { id: 1, zip: "0012" } }]);
});

test("without --collection, only the stored form of a record is imported", async () => {
  const ctl = database();
  await ctl(`import ${saved(`${HEAD}\na,1,c1,1,`)} ${ITEMS}`);
  const line = (header: string): string =>
    saved(JSON.stringify({ key: ["items", "a", 2], value: `${header}{"code":"c2","euros":1}` }));
  await ctl.says(`import ${line("")}`, /^4 .*line 1: .*pass --collection.*nothing was imported/);
  await ctl.says(`import ${saved(HEAD)}`, /^2 .*add --collection/);
  await ctl.says(`import ${line("rutile/v1 ")}`, /imported 1 key; 1 index needs a build/);
  await ctl.says(`import ${saved(`${HEAD}\na,3,c3,1,`)} ${ITEMS}`, /^4 .*ctl migrate.*nothing was/);
});

test("only an unedited export or an option stores a record without its version", async () => {
  const [ctl, adopted] = [database(), database()];
  await ctl(`import ${saved(`${HEAD}\na,1,c1,1,\na,2,c2,1,`)} ${ITEMS}`);
  const [whole, again] = [join(folder, "whole.jsonl"), join(folder, "again.jsonl")];
  await ctl(`export ${whole}`);
  const text = readFileSync(whole, "utf8");
  const edited = saved(text.replace("rutile/v1 ", ""));
  const refusal = /^4 .*line 1: .*lacks the version.*--allow-unversioned; nothing was/;
  await ctl.says(`import ${edited} --overwrite`, refusal);
  await adopted.says(`import ${edited}`, refusal);
  await adopted.says(`import ${saved(text.replaceAll("rutile/v1 ", ""))}`, refusal);
  await adopted.says(
    `import ${saved(text.replace("rutile/v1 ", "").replace(/\{"sha256.*/, ""))}`,
    refusal,
  );
  await adopted.says(
    `import ${edited} --allow-unversioned`,
    /do not match.*5 keys; 1 index needs/s,
  );
  await adopted(`export ${again}`);
  await database().says(`import ${again}`, /^0 imported 5 keys\n/);
  const fromWindows = Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le");
  await database().says(`import ${saved(fromWindows)}`, /^0 imported 5 keys\n/);
});

test("an export refuses a name that promises another format", async () => {
  const file = join(folder, "copy.CSV");
  for (const more of ["", ` ${through("items")}`])
    await database().says(`export ${file}${more}`, /^2 .*writes JSON Lines.*\.jsonl/);
});

test.run();
