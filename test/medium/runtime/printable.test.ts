import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { formatLine } from "../../../runtime/log.ts";
import { printableLines } from "../../../runtime/printable.ts";
import { suite } from "../../harness.ts";

const test = suite("text for terminals");

test("a log line has no control character, and its quoted text can be parsed", async () => {
  const control = fc.constantFrom("\x1b", "\x7f", "\u009b", "\u202e", "\u2028", "\u{e0041}");
  const isEscaped = fc.property(fc.string({ unit: "binary" }), control, (text, last) => {
    const line = formatLine(new Date(0), "info", "m", { key: text + last }).slice(0, -2);
    assert.not.match(line, /[\p{C}\p{Zl}]/u);
    assert.is(JSON.parse(line.slice(line.indexOf('"'))), text + last);
  });
  await fc.assert(isEscaped);
});

test("lines keep their breaks and tabs, and no other control character", () => {
  assert.is(printableLines("é\x1b[2J\n\tb\r\u009b\n"), "é\\x1b[2J\n\tb\\x0d\\xc2\\x9b\n");
});

test("lines keep the spaces and joiners of ordinary text, but no direction override", () => {
  const text = "sim 'my\u3000test.mjs' \u26a0\ufe0f 1\u202f000 \u06cc\u200c\u062e";
  assert.is(printableLines(`${text}\u202e`), `${text}\\xe2\\x80\\xae`);
});

test("lines lose their colours, and that leaves no other escape sequence", () => {
  assert.is(printableLines("\x1b[32m+ actual\x1b[39m \x1b\x1b[m[2J"), "+ actual \\x1b[2J");
});

test.run();
