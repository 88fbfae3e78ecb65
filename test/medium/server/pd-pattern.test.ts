import * as assert from "uvu/assert";
import { matching } from "../../../server/pd-api/pattern.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/PD patterns");
const TEXTS = ["zone", "Zone-2", "host", "zone"];
const found = (pattern: string, flags: "" | "i" = ""): string[] =>
  matching(TEXTS, pattern, flags, String);

test("RE2's syntax and JavaScript's both work", () => {
  assert.equal(found("^zone", "i"), ["zone", "Zone-2", "zone"]);
  assert.equal(found("[[:upper:]]"), ["Zone-2"]);
  assert.equal(found("^(?!z).o(?<=ho)"), ["host"]);
  assert.equal(found(`${"a{1000}".repeat(30)}|host`), ["host"]);
  assert.throws(() => found("("), /invalid pattern/);
});

test("a pattern that backtracks for ever in JavaScript has an answer", () => {
  assert.equal(matching([`${"a".repeat(200)}!`], "^(a+)+$", "", String), []);
});

test.run();
