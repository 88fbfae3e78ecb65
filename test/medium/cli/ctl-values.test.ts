/** What `rutile ctl --decode` shows. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { showValue, valueText } from "../../../cli/ctl/live/values.ts";
import { codecs, subspace } from "../../../client/index.ts";
import { printable } from "../../../runtime/printable.ts";
import { clientOf } from "../../rig/client/schema-support.ts";
import { suite } from "../../harness.ts";

const test = suite("rutile ctl: decoded values");

const FORMATS = ["json", "msgpack"] as const;

function textOf(bytes: Uint8Array, decode: (typeof FORMATS)[number]): string {
  const flags = { encoding: "escaped", decode } as const;
  return valueText(showValue(bytes, flags), flags);
}

test("a value of a subspace is shown as JSON, with its stored defaults", async () => {
  const output = z.looseObject({ role: z.string().default("user") });
  const value = { path: "C:\\\u202e", at: new Date(0), id: 2n ** 60n, bytes: Uint8Array.of(255) };
  const expected = {
    ...value,
    at: value.at.toJSON(),
    id: `${value.id}`,
    bytes: "/w==",
    role: "user",
  };
  for (const decode of FORMATS) {
    for (const version of [undefined, 3]) {
      const cell = { bytes: new Uint8Array(0) };
      const space = subspace("a", {
        key: ["integer"],
        value: codecs[decode](z.any()),
        output,
        version,
      });
      await space.putInput(clientOf(cell), [1], value);
      assert.equal(JSON.parse(textOf(cell.bytes, decode)), expected);
      assert.not.match(textOf(cell.bytes, decode), /[^ -~]/);
      assert.is(showValue(cell.bytes, { encoding: "hex", decode }).version, version);
    }
  }
});

test("the format is never guessed, and no integer is rounded", () => {
  assert.equal(
    FORMATS.map((decode) => textOf(Buffer.from("5"), decode)),
    ["5", "53"],
  );
  assert.is(textOf(Buffer.from("null"), "json"), "null");
  assert.is(textOf(Buffer.from("a\n"), "json"), "(not json) a\\x0a");
  assert.is(
    textOf(Buffer.from('[9007199254740993, "\\"9007199254740993", 0.1234567890123456]'), "json"),
    '["9007199254740993","\\"9007199254740993",0.1234567890123456]',
  );
  assert.match(textOf(Buffer.from("[".repeat(1e5) + "]".repeat(1e5)), "json"), /^\(not json\) /);
});

test("any bytes give one printable line", async () => {
  const property = fc.property(fc.uint8Array(), fc.constantFrom(...FORMATS), (bytes, decode) => {
    const text = textOf(bytes, decode);
    assert.is(printable(text), text);
  });
  await fc.assert(property);
});

test.run();
