/** Tuple keys on the command line, and the lines of `ctl export`. */
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { pack } from "fdb-tuple";
import * as assert from "uvu/assert";
import { formatKey, parseKey } from "../../../cli/common/keys.ts";
import { readBatches } from "../../../cli/ctl/export/reader.ts";
import { formatRecord, parseRecord } from "../../../cli/ctl/export/record.ts";
import { RepeatFinder } from "../../../cli/ctl/export/repeats.ts";
import { Spool } from "../../../cli/ctl/export/spool.ts";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { printable } from "../../../runtime/printable.ts";
import { suite } from "../../harness.ts";

const test = suite("tuple keys and JSON lines");

const TUPLE = { encoding: "tuple" } as const;
const anyText = fc.oneof(fc.string(), fc.string({ unit: "binary" }), fc.constant("\ufffd\xa0"));
const anyBytes = fc.oneof(
  fc.uint8Array(),
  anyText.map((text) => Buffer.from(text)),
);
const anyElement = fc.oneof(
  anyText,
  fc.maxSafeInteger(),
  fc.bigInt(),
  fc.bigInt(-(2n ** 64n), 2n ** 64n),
  fc.boolean(),
  fc.double().map((value) => ({ type: "double", value }) as const),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
);
const anyKey = fc
  .oneof(
    anyBytes,
    fc.array(anyElement).map((elements) => pack(elements)),
  )
  .map(keyFromBytes);

/** The file arrives byte by byte. */
async function read(file: string | Buffer): Promise<string[]> {
  const chunks = Readable.from([...Buffer.from(file)].map((byte) => Buffer.of(byte)));
  const batches: string[] = [];
  for await (const batch of readBatches(chunks))
    batches.push(
      batch.map(({ line, key, value }) => `${line}:${key}=${Buffer.from(value).toString()}`).join(),
    );
  return batches;
}

test("every printed key can be passed back", async () => {
  await fc.assert(
    fc.property(anyKey, (key) => parseKey(printable(formatKey(key, TUPLE)), TUPLE, "it") === key),
    { numRuns: 1000 },
  );
  assert.is(parseKey(' [ "a,]" , 1 ] ', TUPLE, "it"), "\x02a,]\x00\x15\x01");
  assert.is(formatKey(Key('["a"]'), TUPLE), '\\x5b"a"]');
  for (const text of [
    "[links]",
    "['a']",
    '["a"',
    '["a",]',
    '["a" 1]',
    "[]",
    "[null]",
    '["\\ud800"]',
  ])
    assert.throws(() => parseKey(text, TUPLE, "--end"), /^--end is not a tuple/, text);
});

test("every pair keeps its bytes, also through another JSON tool", async () => {
  await fc.assert(
    fc.property(anyKey, anyBytes, fc.constantFrom(0, 2e12), (key, value, expiresAtMs) => {
      const back = parseRecord(
        JSON.stringify(JSON.parse(formatRecord({ key, value, expiresAtMs }))),
      );
      assert.equal([back.key, [...back.value], back.expiresAtMs], [key, [...value], expiresAtMs]);
    }),
    { numRuns: 1000 },
  );
  const key = keyFromBytes(
    pack(["a", 1, { type: "double", value: 2 }, 2n ** 60n, Buffer.of(0), true]),
  );
  assert.is(
    formatRecord({ key, value: Uint8Array.of(255), expiresAtMs: 2e12 }),
    '{"key":["a",1,{"float":2},{"bigint":"1152921504606846976"},{"base64":"AA=="},true],"value":{"base64":"/w=="},"expiresAtMs":2000000000000}',
  );
});

test("a file may have a byte order mark, CRLF, blank lines and repeated keys", async () => {
  const file =
    '\ufeff{"key":"a","value":"é"}\r\n\r\n{"value":"","key":"b"}\n{"key":"a","value":"2"}';
  assert.equal(await read(file), ["1:a=é,3:b=", "4:a=2"]);
});

test("a bad line is named with its cause", async () => {
  for (const [line, cause] of [
    ['{"key":"a","val', "one JSON object on each line"],
    ['[{"key":"a","value":"b"}]', "expected one object"],
    ['{"key":"a"}', '"value" is missing'],
    ['{"key":[],"value":"b"}', "it has no elements"],
    ['{"key":"a","value":{"b":1}}', "must be a string"],
    ['{"key":"a","value":"\\ud800"}', "surrogate"],
    ['{"key":"a","value":{"base64":"!"}}', "not valid base64"],
    ['{"key":["a",9007199254740993],"value":""}', "key[1] must be"],
    ['{"key":"a","value":"b","ttl":5}', 'unknown field "ttl"'],
    ['{"key":"a","value":"b","expiresAtMs":2000000000}', "Unix milliseconds"],
    [Buffer.from('{"key":"é","value":""}', "latin1"), "not UTF-8"],
    [Buffer.from("\ufeff{}", "utf16le"), "not UTF-8"],
  ] as const) {
    const message = await read(Buffer.concat([Buffer.from("\n"), Buffer.from(line)])).then(
      String,
      String,
    );
    assert.match(message, "line 2: ");
    assert.match(message, cause);
  }
});

test("a line that no store accepts is refused before it is parsed or encoded", async () => {
  for (const [line, cause] of [
    [`{"key":"${"k".repeat(5 << 20)}","value":""}`, "line 1: a key of 5242880 bytes"],
    [`{"key":[${"1,".repeat(300_000)}1],"value":""}`, "line 1: expected one record"],
    [`{"key":"k","value":"${"v".repeat(65 << 20)}"}`, "line 1: the key and value have more"],
  ] as const) {
    const first = readBatches([Buffer.from(line)]).next();
    assert.match(await first.then(() => "accepted", String), cause);
  }
  const value = '",[{\\'.repeat(300_000);
  const { done } = await readBatches([Buffer.from(JSON.stringify({ key: "", value }))]).next();
  assert.is(done, false);
});

test("only a raw key may expire after the greatest timestamp", () => {
  const line = formatRecord({ key: Key("k"), value: Uint8Array.of(), expiresAtMs: 1e15 });
  assert.is(parseRecord(line, true).expiresAtMs, 1e15);
  assert.throws(() => parseRecord(line), /Unix milliseconds/);
});

test("the first line that gives a key another value is found, also among spooled lines", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(9), fc.nat(1))), (lines) => {
      const spool = new Spool();
      const finder = new RepeatFinder(spool, 3);
      for (const [i, [key, value]] of lines.entries())
        finder.add({ key: Key(`${key}`), value: Uint8Array.of(value), expiresAtMs: 0, line: i });
      const firstOf = (key: number): number => lines.findIndex(([other]) => other === key);
      const line = lines.findIndex(([key, value]) => lines[firstOf(key)]![1] !== value);
      const expected = line < 0 ? undefined : { line, earlierLine: firstOf(lines[line]![0]) };
      assert.equal(finder.first(), expected);
      spool.close();
    }),
  );
});

test("a file of UTF-16 has the same records, unless it is cut off", async () => {
  const text = '{"key":"é","value":"🔥"}\r\n{"key":"b","value":""}\r\n';
  const utf16 = () => Buffer.from(`\ufeff${text}`, "utf16le");
  for (const bytes of [utf16(), utf16().swap16()])
    assert.equal(await read(bytes), await read(Buffer.from(text)));
  assert.match(await read(utf16().subarray(0, -1)).then(String, String), "is cut off");
});

test.run();
