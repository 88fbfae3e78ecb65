/** What all commands share: text files, the line of progress, tables and durations. */
import * as assert from "uvu/assert";
import { parseDurationMs } from "../../../engine/base/duration.ts";
import { tableLines } from "../../../engine/base/text-table.ts";
import { ERASE_LINE, ProgressLine } from "../../../runtime/progress-line.ts";
import { asUtf8, decodeText } from "../../../runtime/text-file.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/plumbing");

test("a text is the same in UTF-8 and in both orders of UTF-16", () => {
  const text = 'name = "é🔥"\r\n';
  const utf16 = () => Buffer.from(`\ufeff${text}`, "utf16le");
  const files = [Buffer.from(text), Buffer.from(`\ufeff${text}`), utf16(), utf16().swap16()];
  for (const bytes of files) {
    assert.is(decodeText(bytes), text);
    assert.is(decodeText(asUtf8(bytes)), text);
  }
});

function drawn(isTTY: boolean, term: string): string {
  const saved = process.env["TERM"] ?? "";
  let out = "";
  const write = (text: unknown) => Boolean((out += String(text)));
  const line = new ProgressLine({ isTTY, columns: 11, write });
  process.env["TERM"] = term;
  line.erase();
  line.show("a\nb and much more");
  line.erase();
  line.erase();
  process.env["TERM"] = saved;
  return out;
}

test("a line of progress is plain text that fits the terminal, and is erased once", () => {
  assert.is(drawn(true, "xterm"), `${ERASE_LINE}a\\x0ab and${ERASE_LINE}`);
});

test("a pipe and a dumb terminal get no line of progress", () => {
  assert.equal([drawn(false, "xterm"), drawn(true, "dumb")], ["", ""]);
});

test("a table aligns each column, and a long cell does not widen its column", () => {
  const rows = [
    ["north", "7"],
    ["a very long name", "1200"],
  ];
  assert.equal(tableLines(["id", "n"], rows, { isRight: (i) => i === 1, maxWidth: 8 }), [
    "id        n",
    "north     7",
    "a very long name  1200",
  ]);
});

test("a duration has a unit in each term, and nothing else", () => {
  const texts = ["250us", "2.5s", " 1m 30s ", ".5h", "1d", "0s"];
  assert.equal(texts.map(parseDurationMs), [0.25, 2500, 90_000, 1_800_000, 86_400_000, 0]);
  for (const text of ["", " ", "5", "1m30", "5min", "-1s", "s", "1,5s"])
    assert.is(parseDurationMs(text), undefined, text);
});

test.run();
