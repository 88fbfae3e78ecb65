import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { tableKeyText } from "../../../engine/base/table-key-text.ts";
import { readableKey } from "../../../engine/base/tuple-text.ts";
import { suite } from "../../harness.ts";

const test = suite("base: keys of TiDB's tables");

const TABLE = "t\x80\0\0\0\0\0\0v";
const int = (last: string): string => `\x80\0\0\0\0\0\0${last}`;

test("tables, rows and index entries read as in SHOW TABLE REGIONS", () => {
  for (const [rest, text] of [
    ["", "t_118_"],
    ["_r", "t_118_r"],
    [`_r${int("*")}`, "t_118_r_42"],
    [`_r\x7f${"\xff".repeat(7)}`, "t_118_r_-1"],
    ["_r\x01ab", "t_118_r_016162"],
    [`_i${int("\x03")}`, "t_118_i_3_"],
    [`_i${int("\x03")}\x01\xfa`, "t_118_i_3_01fa"],
    ["_i\x80", "t_118_5f6980"],
  ] as const)
    assert.is(readableKey((TABLE + rest) as Key), text);
});

test("no other key is taken for a table's", () => {
  for (const key of ["", "t", "tenant/000000001", TABLE.slice(0, 8), `m${TABLE.slice(1)}`])
    assert.is(tableKeyText(key as Key), undefined, key);
});

test.run();
