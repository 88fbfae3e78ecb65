/** An export of records is imported by another version of its collection. */
import { deepStrictEqual as same } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { scratch } from "../../rig/embedded/databases.ts";
import { saved, type Table, table } from "../../rig/embedded/record-files.ts";

const test = suite("embedded: import of other versions");

const first = table(
  `key: ["integer"], value: z.object({ euros: z.number(), zip: z.string(), at: z.date(), ids: z.array(z.bigint()) })`,
  "",
);
const second = table(
  `key: ["integer"], value: z.object({ cents: z.int(), zip: z.string(), ms: z.int(),
    next: z.array(z.bigint()) }),
  version: 2,
  migrations: { 2: (old) => ({ ...old, cents: old.euros * 100,
    ms: old.at.getTime(), next: old.ids.map((id) => id + 1n) }) }`,
  "",
);
const lineWith = (ids: string): string =>
  `{"key":[1],"value":{"euros":35,"zip":"10115","at":"1970-01-01T00:00:00.005Z","ids":[${ids}]}}`;

async function exported({ module }: Table, file: string): Promise<string> {
  const ctl = ctlWith("--data-dir", scratch(), "--collection", module);
  const copy = join(scratch(), "copy.jsonl");
  await ctl.says(`import ${file}`, /^0 imported 1 record/);
  await ctl.says(`export ${copy}`, /^0 exported 1 record/);
  return copy;
}

test("a later version migrates an export with its types, and an earlier one refuses it", async () => {
  const file = await exported(first, saved(lineWith('"5"')));
  same(JSON.parse(readFileSync(file, "utf8")), {
    ...JSON.parse(lineWith('"5"')),
    version: 1,
    tags: { at: "$date", ids: { 0: "$bigint" } },
  });
  const expected = [{ cents: 3500, zip: "10115", ms: 5, next: [6n] }];
  await second.refuses(
    file,
    "",
    /line 1: the migration returns .*: euros, at, ids\..*--drop-fields/,
  );
  same(await second.values(file, "--drop-fields"), expected);
  const later = await exported(second, `${file} --drop-fields`);
  same(await second.values(later), expected);
  await first.refuses(later, "", /line 1: the record has version 2, but rows declares 1/);
});

test("an export without versions needs its version, and the types of doubtful texts", async () => {
  const file = saved(lineWith(""));
  await second.refuses(file, "", /line 1: the record has no version.*--from-version/);
  await second.refuses(file, "--from-version 1", /need the type of zip.*--types 'zip=TYPE'/);
  const flags = "--from-version 1 --types zip=string,at=date --drop-fields";
  same(await second.values(file, flags), [{ cents: 3500, zip: "10115", ms: 5, next: [] }]);
  await second.refuses(file, "--from-version 2", /line 1, field cents/);
});

test("large numbers and big integers keep their types through an export", async () => {
  const any = table(`key: ["integer"], value: codecs.msgpack()`, "");
  const line = '{"key":[1],"value":[1500000000123456800,{"$bigint":"1500000000123456800"},1e300]}';
  same(await any.values(await exported(any, saved(line))), [
    [Number(1500000000123456800n), 1500000000123456800n, 1e300],
  ]);
});

test("--overwrite keeps the fields that the schema does not know, or writes nothing", async () => {
  const of = (top: string, inner: string): Table =>
    table(
      `key: ["integer"], value: z.object({ n: z.int(), ${top}
      in: z.object({ a: z.int(), ${inner} }) })`,
    );
  const path = scratch();
  const [wide, narrow] = [of("secret: z.string(),", "b: z.int()"), of("", "")].map(({ module }) =>
    ctlWith("--data-dir", path, "--collection", module),
  );
  const line = (id: number, value: object): string => `${JSON.stringify({ key: [id], value })}\n`;
  const whole = { n: 1, secret: "s", in: { a: 1, b: 7 } };
  await wide!.says(`import ${saved(line(1, whole) + line(2, whole))}`, /^0 imported 2/);
  const edited = line(1, { n: 2, in: { a: 1 } });
  await narrow!.says(
    `import ${saved(edited + line(2, { n: 1, in: { a: 2 } }))} --overwrite`,
    /line 2: key \[2\] cannot be replaced: .*"in\.b".*delete the record.*; nothing was imported/,
  );
  await narrow!.says(`import ${saved(edited)} --overwrite`, /^0 imported 1/);
  const copy = join(scratch(), "copy.jsonl");
  await wide!.says(`export ${copy}`, /^0 exported 2/);
  const lines = readFileSync(copy, "utf8").trim().split("\n");
  same(
    lines.map((text) => (JSON.parse(text) as { value: unknown }).value),
    [{ ...whole, n: 2 }, whole],
  );
});

test("export and migrate name the fields that they would drop, and need a flag", async () => {
  const fields = "n: z.int(), in: z.array(z.object({ a: z.int() }))";
  const wide = table(`key: ["integer"], value: z.any()`);
  const narrow = table(`key: ["integer"], value: z.object({ ${fields} })`);
  const next = table(
    `key: ["integer"], value: z.object({ ${fields} }), version: 2, migrations: { 2: (old) => old }`,
  );
  const [ctl, copy] = [ctlWith("--data-dir", scratch()), join(scratch(), "copy.jsonl")];
  const values = ['{"n":0,"in":[]}', '{"n":1,"in":[],"x":1}', '{"n":2,"in":[{"a":1,"y":1}],"x":1}'];
  const file = saved(values.map((value, id) => `{"key":[${id}],"value":${value}}`).join("\n"));
  await ctl.says(`import ${file} --collection ${wide.module}`, /^0 imported 3/);
  const refusal = /^4 .*"x" in 2 records, "in.\*.y" in 1 record.*--drop-fields/s;
  for (const { module } of [narrow, next])
    await ctl.says(`export ${copy} --collection ${module}`, refusal);
  await ctl.says(`export ${copy} --collection ${narrow.module} --drop-fields`, /^0 exported 3/);
  await ctl.says(`migrate ${next.module}`, refusal);
  await ctl.says(`migrate ${next.module} --drop-fields`, /^0 .*note: .*"x" in 2 records.*done/s);
  await ctl.says(`export ${copy}2 --collection ${next.module}`, /^0 exported 3/);
});

test("a wide space before a cell of CSV does not hide the quotation marks of later cells", async () => {
  const texts = table(
    `key: ["integer"], value: z.object({ a: z.string(), b: z.string().nullable() })`,
  );
  const file = saved('id, a, b\n1, \u3000x, ""\n2, \u2003\u00a0\ufffd, \n3, \u3000"", ""\n', "csv");
  same(await texts.values(file), [
    { a: "x", b: "" },
    { a: "\ufffd", b: null },
    { a: "", b: "" },
  ]);
});

test.run();
