import fc from "fast-check";
import * as assert from "uvu/assert";
import { formatLine } from "../../runtime/log.ts";
import { printableLines } from "../../runtime/printable.ts";
import { suite } from "../harness.ts";

const test = suite("text for terminals");

test("a log line has no control character, and its quoted text can be parsed", () => {
  const control = fc.constantFrom("\x1b", "\x7f", "\u009b", "\u202e", "\u2028", "\u{e0041}");
  const isEscaped = fc.property(fc.string({ unit: "binary" }), control, (text, last) => {
    const line = formatLine(new Date(0), "info", "m", { key: text + last }).slice(0, -2);
    assert.not.match(line, /[\p{C}\p{Zl}]/u);
    assert.is(JSON.parse(line.slice(line.indexOf('"'))), text + last);
  });
  fc.assert(isEscaped);
});

test("lines keep their breaks and tabs, and no other control character", () => {
  assert.is(printableLines("é\x1b[2J\n\tb\r\u009b\n"), "é\\x1b[2J\n\tb\\x0d\\xc2\\x9b\n");
});

test.run();
