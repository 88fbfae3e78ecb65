/**
 * Every value of a table arrives as it was. The files in `tables/` are one table, as written by
 * psql 15, sqlite3 3.40, pandas 3.0, DuckDB 1.5 and mongoexport 100.13.
 */
import { deepStrictEqual as same } from "node:assert";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { saved, table } from "../../rig/embedded/record-files.ts";

const test = suite("embedded: import of tables");

const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/tables/${name}`, import.meta.url));

const FIELDS = `id: z.bigint(), name: z.string(), note: z.string().nullable().default("none"),
  price: z.number().nullable(), done: z.boolean().nullable(), at: z.date().nullable(),
  author: z.bigint().nullable()`;
const whole = table(`key: ["bigint"], value: z.object({ ${FIELDS} })`);
const of = (fields: string): ReturnType<typeof table> =>
  table(`key: ["integer"], value: z.object({ ${fields} })`);
const loose = table(`key: ["integer"], value: codecs.msgpack()`);
const COLUMNS = "id,name,note,price,done,at,author";

// prettier-ignore
const ROWS = ([
  [-(2n ** 63n), '"Wait for me', 'two\nlines, and\r\na "third"', 0.1, null, null,
    1500000000123456800n],
  [4n, 'he left"', "NULL", -1e-7, true, new Date(-500), -1n],
  [5n, 'Shelf, 12" deep', "C:\\new\\N\ttab|é€", 1e21, false, new Date("2026-10-25T12:00Z"), 0n],
  [1500000000123456800n, "Ada", null, 3.5, true, new Date("2026-03-01T10:00:00.123Z"),
    2n ** 63n - 1n],
  [1500000000123456801n, "", "", null, false, new Date("2026-07-02T00:00Z"), null],
] as const).map((row) => Object.fromEntries(COLUMNS.split(",").map((name, at) => [name, row[at]])));

/** Each file with its options. Without any one of them, the import fails and names it. */
const FILES: Readonly<Record<string, readonly string[]>> = {
  "psql.csv": ["--round-times", "--null "],
  "psql.txt": ["--round-times", `--columns ${COLUMNS}`, "--quoting backslash"],
  "psql-header.tsv": ["--round-times", "--quoting backslash"],
  "psql-1252.csv": ["--round-times", "--null nil", "--charset windows-1252"],
  "psql.jsonl": ["--round-times"],
  "sqlite3.csv": ["--round-times", "--null ", "--time-zone Europe/Berlin"],
  "pandas.csv": ["--round-times", "--null <NA>"],
  "duckdb.csv": ["--round-times", "--null "],
  "mongoexport.jsonl": ["--types _id=skip"],
  "mongoexport-canonical.jsonl": ["--types _id=skip"],
};

for (const [name, options] of Object.entries(FILES)) {
  test(`${name} arrives exactly with the options that its refusals name`, async () => {
    same(await whole.values(fixture(name), options.join(" ")), ROWS);
    for (const option of options) {
      const others = options.filter((one) => one !== option).join(" ");
      await whole.refuses(fixture(name), others, new RegExp(option.split(" ")[0]!));
    }
  });
}

test("any texts and NULLs arrive from CSV and from PostgreSQL's text format", async () => {
  const texts = of("a: z.string().nullable(), b: z.string().nullable()");
  const unit = fc.constantFrom(...'",;|\t\r\n\\N a'.split(""), "é", "🔥", "NULL");
  const cell = fc.option(fc.string({ unit, maxLength: 5 }));
  const inCsv = (text: string | null): string =>
    text === null ? "" : /^$|[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  const inText = (text: string | null): string =>
    text?.replaceAll(/[\\\t\r\n]/g, (one) => JSON.stringify(one).slice(1, -1)) ?? "\\N";
  const formats = [
    [",", inCsv, "--null  --quoting csv"],
    ["\t", inText, "--quoting backslash"],
  ] as const;
  const anyRows = fc.array(fc.record({ a: cell, b: cell }, { noNullPrototype: true }), {
    minLength: 150,
    maxLength: 200,
  });
  await fc.assert(
    fc.asyncProperty(anyRows, fc.constantFrom("\n", "\r\n", "\n\n"), async (rows, end) => {
      for (const [delimiter, written, flags] of formats) {
        const lines = [
          ["a", "id", "b"],
          ...rows.map(({ a, b }, id) => [written(a), id, written(b)]),
        ];
        same(
          await texts.values(saved(lines.map((line) => line.join(delimiter)).join(end)), flags),
          rows,
        );
      }
    }),
    { numRuns: 4 },
  );
});

test("quotation marks never join rows unasked", async () => {
  const titles = of("title: z.string()");
  const rows = ['"Wait', "Morning", 'he left"', '"Ace"'].map((title) => ({ title }));
  for (const delimiter of ["\t", "|", ","]) {
    const file = saved(
      `id${delimiter}title\n${rows.map(({ title }, id) => id + delimiter + title).join("\n")}`,
    );
    await titles.refuses(file, "", /line 2\b.*--quoting none/);
    same(await titles.values(file, "--quoting none"), rows);
  }
  same(await titles.values(saved('id\ttitle\n1\t12" deep')), [{ title: '12" deep' }]);
  same(await titles.values(saved('id,title\n1,"Hello\nAda, hi"')), [{ title: "Hello\nAda, hi" }]);
  same(await titles.values(saved('id,title\n1,"a\n2,b"'), "--quoting csv"), [{ title: "a\n2,b" }]);
  same(await titles.values(saved("1|a,b"), "--columns id,title --delimiter |"), [{ title: "a,b" }]);
  await titles.refuses(saved("id\ttitle\n1\tC:\\"), "--quoting backslash", /begins no escape/);
  await titles.refuses(saved("id,title\n1,a"), "--columns id,title", /line 1 is a header/);
});

test("a delimiter within a cell moves no cells, also if the last one is empty", async () => {
  const people = of("name: z.string(), note: z.string().optional()");
  for (const rows of ["1|Ada|\n2|a|b|", "2|a|b|\n1|Ada|"])
    await people.refuses(
      saved(`id|name|note\n${rows}`),
      "--quoting none",
      /line 3 has . cells, and line 2 has/,
    );
  same(await people.values(saved("id,name,note\n1,Ada,,\n2,a,b,")), [
    { name: "Ada" },
    { name: "a", note: "b" },
  ]);
});

test("NULL becomes null or no field, and a default or an empty text only if that is certain or asked", async () => {
  const fields = of(
    `a: z.string().optional(), b: z.string().default("DE"), c: z.string(), d: z.int().nullish()`,
  );
  const file = saved('id,a,b,c,d\n1,,,,\n2,"","",NA,""');
  await fields.refuses(file, "", /line 2, column b: .*--default ''/);
  same(await fields.values(file, "--default "), [
    { b: "DE", c: "", d: null },
    { a: "", b: "", c: "NA", d: null },
  ]);
  same(await fields.values(saved('"id","a","c"\n"1","","x"'), '--null ""'), [{ b: "DE", c: "x" }]);
  same(await fields.values(saved("id\ta\tb\tc\n1\t\t\t"), "--default  --quoting csv"), [
    { b: "DE", c: "" },
  ]);
  await fields.refuses(saved('"id","a","c"\n"1","","x"'), "", /column a: .*quotes every cell/);
  same(await fields.values(saved("id,c,d\n1,,"), "--default  --null NA"), [{ b: "DE", c: "" }]);
  await fields.refuses(saved('id,c\n1,""\n2,'), "", /line 3, column c: .*both NULL and empty/);
  await fields.refuses(saved("id,c\n1,"), "--null ", /line 2, column c: "" stands for NULL/);
  await fields.refuses(saved("id,a,c\n1,NA,x"), "", /column a: "NA" may stand for NULL/);
  await fields.refuses(
    saved("id\ta\tc\n1\t\tx"),
    "",
    /column a: .*NULL or an empty text.*--quoting/,
  );
  const bare = saved("id,a\n1,");
  await loose.refuses(bare, "--types *=string", /column a: .*--null '' for null/);
  same(await loose.values(bare, "--null  --types *=string"), [{ id: 1, a: null }]);
  same(await loose.values(bare, "--null NA --types *=string"), [{ id: 1, a: "" }]);
});

test("a time has any offset, and is neither guessed nor cut, also by a schema that coerces", async () => {
  const times = of("at: z.coerce.date()");
  const forms = [
    "11:00:00+0100",
    "11:00+01",
    "10:00:00 UTC",
    "10:00:00.000000Z",
    "10:53:28+00:53:28",
    "05:00:00 -05:00",
  ];
  for (const fileOf of [
    (all: string[]) => saved(`id,at\n${all.map((at, id) => `${id},${at}`).join("\n")}`),
    (all: string[]) => saved(all.map((at, id) => JSON.stringify({ id, at })).join("\n")),
  ]) {
    const values = await times.values(fileOf(forms.map((time) => `2026-03-01 ${time}`)));
    same(
      values,
      forms.map(() => ({ at: new Date("2026-03-01T10:00Z") })),
    );
    const bad = ["2026-03-01 10:00:00", "2026-03-01T10:00:00.0001Z", "2026-02-30T10:00Z"];
    await times.refuses(
      fileOf(bad),
      "",
      / at: .*--time-zone.*\n.*--round-times\n.*not a date.*\n.*3 bad lines/,
    );
    await times.refuses(
      fileOf(["2026-10-25 02:30:00"]),
      "--time-zone Europe/Berlin",
      /twice or never/,
    );
  }
});

test("a schema that coerces changes no null and no text of JSON", async () => {
  const coerced = of(`at: z.coerce.date().optional(), n: z.coerce.number().optional(),
    ok: z.coerce.boolean().optional(), s: z.coerce.string().optional(),
    may: z.coerce.date().nullish()`);
  const file = (...fields: string[]): string =>
    saved(fields.map((field, id) => `{"id":${id},${field}}`).join("\n"));
  const nulls = ["at", "n", "ok", "s"].map((name) => `"${name}":null`);
  const texts = ['"at":"03/01/2026"', '"at":"2026-02-30"', '"n":""', '"n":"9007199254740993"'];
  await coerced.refuses(
    file(...nulls, ...texts, '"ok":"false"'),
    "",
    /line 1: the null in at would be stored as "1970-.*--types 'ok=boolean'.*9 bad lines/s,
  );
  same(
    await coerced.values(
      file('"at":"2026-03-01","n":"1.5","ok":"false","s":7,"may":null'),
      "--types ok=boolean",
    ),
    [{ at: new Date("2026-03-01"), n: 1.5, ok: false, s: "7", may: null }],
  );
});

test("a schema that coerces makes no integer of other text, and no text of an object", async () => {
  const coerced = of("big: z.coerce.bigint().optional(), s: z.coerce.string().optional()");
  const fields = [
    '"big":""',
    '"big":"0x10"',
    '"big":[]',
    '"s":{"a":1}',
    '"s":{"$date":"2026-03-01T10:00:00.123Z"}',
    '"s":1500000000123456768.0',
  ];
  const lines = fields.map((field, id) => `{"id":${id},${field}}`);
  await coerced.refuses(
    saved(lines.join("\n")),
    "",
    /would be stored as "\[object Object\]".*6 bad lines/s,
  );
  same(await coerced.values(saved('{"id":1,"big":"16"}'), ""), [{ big: 16n }]);
});

test("a number keeps its digits, or is refused", async () => {
  const id = "1500000000123456800";
  const numbers = of(
    "big: z.coerce.bigint().optional(), list: z.array(z.bigint()).optional(), n: z.coerce.number().optional()",
  );
  const line = (fields: string): string => saved(`{"id":1,${fields}}`);
  same(await numbers.values(line(`"big":${id},"list":[${id},1],"n":0.10000000000000001`)), [
    { big: BigInt(id), list: [BigInt(id), 1n], n: 0.1 },
  ]);
  await numbers.refuses(line('"big":1.5000000001234568e18'), "", /field big: .*is not an integer/);
  for (const file of [line('"big":9007199254740992.0'), saved("id,big\n1,9007199254740992.0")])
    await numbers.refuses(file, "", / big: .*a float that may have lost digits/);
  same(await numbers.values(saved("id,big\n1.0,3.0")), [{ big: 3n }]);
  await numbers.refuses(line('"n":9007199254740993'), "--round-numbers", /field n: .*more digits/);
  for (const file of [line('"n":12345678901234567.89'), saved("id,n\n1,12345678901234567.89")]) {
    await numbers.refuses(file, "", / n: .*--round-numbers/);
    same(await numbers.values(file, "--round-numbers"), [{ n: 12345678901234568 }]);
  }
  same(await loose.values(line(`"a":${id}`)), [{ id: 1, a: BigInt(id) }]);
  const json = table(`key: ["integer"], value: codecs.json()`);
  await json.refuses(line(`"a":${id}`), "", /--types 'a=string'/);
  same(await json.values(line(`"a":${id}`), "--types a=string,id=skip"), [{ a: id }]);
});

test("columns and fields are matched, renamed and skipped, and no header is guessed", async () => {
  const flights = of("flightDay: z.string(), gate: z.string().optional()");
  const expected = [{ flightDay: "Mon" }];
  same(await flights.values(saved(",ID,FLIGHTDAY\n0,7,Mon")), expected);
  same(
    await flights.values(
      saved(',"Day,local",x\n7,Mon,1'),
      "--rename =id --rename Day,local=flightDay --types x=skip",
    ),
    expected,
  );
  same(
    await flights.values(
      saved('{"no":7,"day":"Mon","x":1}'),
      "--rename no=id,day=flightDay --types *=skip",
    ),
    expected,
  );
  await flights.refuses(saved("id,flightDay,\n7,Mon,A"), "", /column 3 has a cell.*--rename/);
  await flights.refuses(saved("id,FlightDay,flightday\n7,a,b"), "", /two columns have the name/);
  await flights.refuses(
    saved('{"id":7,"flightDay":""}'),
    "--rename gat=gate",
    /gat, which no record has/,
  );
  assert.not.match(
    await flights.refuses(saved("code,state\nA,Florida"), "", /--rename 'COLUMN=id'/),
    "line 2",
  );
  const mongo = table(
    `key: ["string"], value: z.object({ id: z.string(), data: z.instanceof(Uint8Array) })`,
  );
  const document = saved(
    '{"_id":{"$oid":"6b41"},"data":{"$binary":{"base64":"AP8=","subType":"00"}}}',
  );
  for (const [file, flags] of [
    [document, "--rename _id=id"],
    [saved("id,data\n6b41,\\x00ff"), ""],
    [saved("id,data\n6b41,AP8="), "--types data=bytes"],
  ] as const)
    same(await mongo.values(file, flags), [{ id: "6b41", data: Uint8Array.of(0, 255) }]);
  await mongo.refuses(saved("id,data\n6b41,abcd"), "", /may be base64.*--types 'data=bytes'/);
});

test("a refusal lists the first 20 bad lines of all kinds, and their total", async () => {
  const rows = Array.from({ length: 85 }, (_, id) => (id % 2 === 0 ? `${id},x` : "1000,1"));
  const said = await of("n: z.int()").refuses(
    saved(`id,n\n1000,1\n\r\n${rows.join("\n")}`),
    "",
    /has 85 bad lines/,
  );
  same(
    [...said.matchAll(/error: line (\d+)/g)].map(([, line]) => Number(line)),
    Array.from({ length: 20 }, (_, i) => i + 4),
  );
});

test("rows are limited whatever their cells are, and many columns and blank lines are read", async () => {
  const flags = "--types *=skip";
  await loose.refuses(
    saved(`id,a\n1,a${",".repeat(1 << 20)}`),
    flags,
    /line 2: a row has more than 262144 cells/,
  );
  await loose.refuses(
    saved(`id,a\n1,${"\x01".repeat(11 << 20)}`),
    flags,
    /line 2: a row has more than 64 MiB/,
  );
  await loose.refuses(
    saved(`id,a\n1,"[${"0,".repeat(300_000)}0]"`),
    "--types a=json",
    /column a: .*262144 JSON values/,
  );
  const names = Array.from({ length: 50_000 }, (_, i) => `c${i}`).join();
  same(await loose.values(saved(`id,${names}${"\n \n".repeat(250_000)}1,${names}`), flags), [
    { id: 1 },
  ]);
});

test.run();
