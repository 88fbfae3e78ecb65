import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { formatBytes, parseBytes } from "../../../cli/common/bytes.ts";
import { connectionOf } from "../../../cli/common/connection.ts";
import { printableJson } from "../../../runtime/printable.ts";
import { parseTimestamp, parseTimestampOrLatest } from "../../../cli/common/time.ts";
import { parseTtl } from "../../../cli/ctl/live/input.ts";
import { parseCursor } from "../../../cli/ctl/live/paging.ts";
import { suite } from "../../harness.ts";

const test = suite("cli bytes and flags");

const special = fc.constantFrom(
  "\\",
  "x41",
  " ",
  "\x1b",
  "\x7f",
  "\x9b",
  "\u202e",
  "\ufeff",
  "\ufffd",
);
const anyText = fc.oneof(fc.string({ unit: "binary" }), fc.string({ unit: special }));
const anyBytes = fc.oneof(
  fc.uint8Array(),
  anyText.map((text) => new TextEncoder().encode(text)),
);

test("all bytes round-trip in every encoding, without control characters", async () => {
  const property = fc.property(anyBytes, (bytes) => {
    for (const encoding of ["escaped", "hex", "base64"] as const) {
      const text = formatBytes(bytes, encoding);
      assert.not.match(text, /\p{C}|^ | $/u);
      assert.equal(parseBytes(text, encoding, "it"), bytes);
    }
  });
  await fc.assert(property, { numRuns: 500 });
  assert.is(formatBytes(Buffer.from("né 東\n\\")), "né 東\\x0a\\\\");
  assert.equal([...parseBytes("t\\200\\xFf", "escaped", "it")], [116, 128, 255]);
});

test("JSON keeps text and 64-bit numbers exact, without control characters", async () => {
  const property = fc.property(anyText, (text) => {
    const line = printableJson([text, 2n ** 64n - 1n]);
    assert.not.match(line, /\p{C}/u);
    assert.equal(JSON.parse(line), [text, "18446744073709551615"]);
  });
  await fc.assert(property);
});

test("malformed bytes are refused by name", () => {
  for (const text of ["a\\", "\\n", "\\x4", "\\400", "\ufffd"]) {
    assert.throws(() => parseBytes(text, "escaped", "--end"), /^--end /);
  }
  for (const text of ["abc", "0x61", "6g"]) assert.throws(() => parseBytes(text, "hex", ""), /hex/);
  assert.throws(() => parseBytes("YQ=!", "base64", ""), /base64/);
});

test("every syntax of a time means the end of its millisecond, and a date must exist", () => {
  const end = (BigInt(Date.UTC(2026, 2, 1, 12, 30) + 1) << 18n) - 1n;
  const texts = ["T12:30:00Z", "T12:30Z", " 13:30:00 +0100", "T11:30:00.000999999-01:00"];
  for (const parse of [parseTimestamp, parseTimestampOrLatest]) {
    for (const text of texts) assert.is(parse(`2026-03-01${text}`), end, text);
    assert.is(parse(String(end - 5n)), end - 5n);
    for (const date of ["2026-11-31", "2026-02-29", "2026-13-01", "2026-01-00", "2026-01-32"])
      assert.throws(() => parse(`${date}T00:00:00Z`), /must be/, date);
  }
  assert.is(parseTimestampOrLatest("latest"), "latest");
  assert.throws(() => parseTimestamp("latest"), /must be/);
});

test("times, cursors and connection flags are checked", () => {
  assert.equal(["90", "1h30m"].map(parseTtl), [90, 5400]);
  assert.is(parseTimestamp("1970-01-01T01:00:01+01:00"), (1001n << 18n) - 1n);
  for (const text of ["0", "-1", "500ms", ""]) assert.throws(() => parseTtl(text), /must be/);
  for (const text of ["1767225600000", "2026-01-01T00:00:00", String(2n ** 64n)]) {
    assert.throws(() => parseTimestamp(text), /must be/);
  }
  for (const text of ["", "1:6", `${2n ** 64n}:`])
    assert.throws(() => parseCursor(text), /must be/);
  const flags = { pd: "a:1, https://b:2", timeout: 5 };
  const expected = { endpoints: ["a:1", "b:2"], options: { tls: {} }, timeoutMs: 5 };
  assert.equal(connectionOf(flags), expected);
  assert.throws(() => connectionOf({ ...flags, pd: "a" }), /host:port/);
  assert.throws(() => connectionOf({ ...flags, pd: "http://a:1,https://b:2" }), /not encrypted/);
  assert.throws(() => connectionOf({ ...flags, timeout: 0 }), /--timeout/);
  assert.throws(() => connectionOf({ ...flags, cert: "c" }), /together/);
  assert.throws(() => connectionOf({ ...flags, cacert: process.argv[1]! }), /not a certificate/);
});

test.run();
