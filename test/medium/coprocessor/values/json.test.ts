import * as assert from "uvu/assert";
import { jsonSize } from "../../../../engine/coprocessor/json/binary.ts";
import { documentOf } from "../../../../engine/coprocessor/json/builder.ts";
import { compareJson, jsonKey } from "../../../../engine/coprocessor/json/compare.ts";
import { formatJson, parseJson } from "../../../../engine/coprocessor/json/text.ts";
import { SqlError } from "../../../../engine/coprocessor/types/errors.ts";
import { FieldFlag, MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import { suite } from "../../../harness.ts";
import { check, constant, datetime, json } from "../../../rig/coprocessor/values/calls.ts";

const test = suite("coprocessor/json");
const encode = (text: string): Uint8Array => documentOf(parseJson(text));
const parses = (text: string, expected: string): void =>
  check("CastStringAsJson", [text], expected, { flag: FieldFlag.ParseToJson });

test("documents have TiDB's binary layout", () => {
  const bytes = encode('{"a": [true, "x"]}');
  const object = "01 01000000 28000000 13000000 0100 03 14000000 61";
  const array = "02000000 14000000 04 01000000 0c 12000000 01 78";
  assert.is(Buffer.from(bytes).toString("hex"), (object + array).replaceAll(" ", ""));
  assert.is(jsonSize(bytes, 0), bytes.length);
});

test("damaged bytes give a value or a SQL error", () => {
  const bytes = encode('{"a": [1, {"b": "x"}, [null]], "c": 2.5}');
  for (let at = 0; at < bytes.length; at++) {
    assert.throws(() => formatJson(bytes.subarray(0, at)), /malformed/);
    for (const byte of [0, 1, 3, 8, 17, 255]) {
      try {
        formatJson(bytes.with(at, byte));
      } catch (error) {
        assert.instance(error, SqlError);
      }
    }
  }
});

test("text keeps 64-bit integers and the type of numbers", () => {
  parses(
    "[18446744073709551615,-9223372036854775808,1.0,1e15]",
    "[18446744073709551615, -9223372036854775808, 1.0, 1e15]",
  );
  parses('{"b":1,"aa":2,"b":3}', '{"aa": 2, "b": 3}');
  parses('"\\ud83d\\ude00\\u2028\\ud800\\n"', '"\xf0\x9f\x98\x80\\u2028\xef\xbf\xbd\\n"');
  for (const text of ["", "[1,]", "1e999"]) parses(text, "error 3140");
  parses("[".repeat(50_000) + "]".repeat(50_000), "error 3157");
  parses(`{"${"k".repeat(65_536)}":1}`, "error 8129");
});

test("values sort by type, then by value", () => {
  const sorted =
    'null -1 0.5 18446744073709551615 "A" "a" {"b":1} {"a":1,"b":1} [] [1,2] [2] false true'
      .split(" ")
      .map(encode);
  for (const [i, a] of sorted.entries()) {
    for (const [j, b] of sorted.entries()) assert.is(compareJson(a, b), Math.sign(i - j));
  }
  assert.is(new Set(sorted.map(jsonKey)).size, sorted.length);
  assert.is(jsonKey(encode("[1]")), jsonKey(encode("[1.0]")));
});

test("paths select members, elements, ranges and descendants", () => {
  const document = json('{"a": [1, 2, {"a": 3}], "c d": 4}');
  for (const [path, expected] of Object.entries({
    '$."c d"[0]': "4",
    "$.a[last - 1]": "2",
    "$.a[0 to 1]": "[1, 2]",
    "$.a**.a": "[3]",
    "$**[0]**[1]": "[2]",
    "$.b": "NULL",
    "$**": "error 3143",
    "$[2 to 1]": "error 3143",
  }))
    check("JsonExtractSig", [document, path], expected);
  check("JsonLengthSig", [document, "$.a"], "3");
  check("JsonContainsSig", [document, json("[2, 1.0]"), "$.a"], "1");
  check("JsonLengthSig", [document, "$.*"], "error 3149");
});

test("`[last]` of a scalar and the appending of an array follow TiDB 8.5, and not MySQL", () => {
  check("JsonExtractSig", [json('{"tag": "a"}'), "$.tag[last]"], "NULL");
  check("JsonExtractSig", [json('{"tag": "a"}'), "$.tag[0]"], '"a"');
  check("JsonSetSig", [json('"a"'), "$[last]", json("5")], '["a", 5]');
  check("JsonReplaceSig", [json('"a"'), "$[last]", json("5")], '"a"');
  check("JsonArrayAppendSig", [json("[1]"), "$", json("[2, [3]]")], "[1, 2, [3]]");
  check("JsonArrayAppendSig", [json("{}"), "$", json("{}")], "[{}, {}]");
  check("JsonInsertSig", [json("[1]"), "$[1]", json("[2]")], "[1, [2]]");
});

test("edits and merges follow MySQL", () => {
  const edits = [json('{"a": 1}'), "$.a", json("2"), "$.b", null];
  check("JsonSetSig", edits, '{"a": 2, "b": null}');
  check("JsonInsertSig", edits, '{"a": 1, "b": null}');
  check("JsonReplaceSig", edits, '{"a": 2}');
  check("JsonArrayAppendSig", edits, '{"a": [1, 2]}');
  check("JsonRemoveSig", [json("[1, 2, 3]"), "$[last]", "$[0]"], "[2]");
  check("JsonRemoveSig", [json("1"), "$"], "error 3153");
  check(
    "JsonMergeSig",
    [json('{"a": 1}'), json('{"a": 2}'), json("3")],
    '[{"a": [1, 2]}, 3] !1681',
  );
  check("JsonMergePatchSig", [null, json("1"), json('{"a": null, "b": 1}')], '{"b": 1}');
  check("JsonObjectSig", [null, json("1")], "error 3158");
});

test("casts keep SQL's types inside JSON", () => {
  check("CastTimeAsJson", [datetime("2024-02-29 10:30:59")], '"2024-02-29 10:30:59.000000"');
  check(
    "CastStringAsJson",
    [constant(MysqlType.String, "ab", { flen: 4 })],
    '"base64:type254:YWIAAA=="',
  );
  check("CastIntAsJson", [constant(MysqlType.LongLong, 1, { flag: FieldFlag.IsBoolean })], "true");
  check("CastJsonAsInt", [json('"-1.5x"')], "-2 !1292");
  check("CastJsonAsReal", [json("[1]")], "0 !1292");
  check("CastJsonAsDecimal", [json('"1.5x"')], "1.5 !1265");
  check("CastJsonAsTime", [json("20240229")], "NULL !1292");
});

test("the character set, not the collation, makes a string an opaque value", () => {
  for (const [charset, expected] of [
    ["utf8mb4", '"C"'],
    ["binary", '"base64:type15:Qw=="'],
  ] as const)
    check("CastStringAsJson", [constant(MysqlType.Varchar, "C", { charset })], expected);
});

test.run();
