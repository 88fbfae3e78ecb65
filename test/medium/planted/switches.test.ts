import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { changesOf, withChanges } from "../../tools/planted/changes.ts";
import { SWITCH, withSwitches } from "../../tools/planted/switches.ts";

const test = suite("switches of planted bugs");

const CODE = `
const base = 1;
const pair = (n) => ({ n: n + base });
class Counter {
  n = 10;
  add(n) { const base = 2; this.n += n * base; }
}
function result() {
  const counter = new Counter();
  counter.add(pair(1).n);
  return counter.n;
}
result();
`;

const BUGS: Readonly<Record<string, string>> = {
  expression: CODE.replace("n + base", "n - base"),
  unshadowed: CODE.replace("const base = 2; ", ""),
  twoPlaces: CODE.replace("n + base", "n + 5").replace("return counter.n", "return -counter.n"),
  constant: CODE.replace("base = 1", "base = 3"),
  parameter: CODE.replace("add(n)", "add(n = 0)"),
  field: CODE.replace("n = 10", "n = 20").replace("n + base", "n"),
};

const { files, ids } = withSwitches(
  new Map([["file", CODE]]),
  new Map(Object.entries(BUGS).map(([id, code]) => [id, new Map([["file", code]])])),
  "one at a time",
);

const resultWith = (planted: string): unknown =>
  runInNewContext(files.get("file")!, { [SWITCH]: (id: string) => id === planted });

test("only a bug that changes nothing but bodies of functions gets a switch", () => {
  assert.equal([...ids], ["expression", "unshadowed", "twoPlaces"]);
});

test("a switch gives the result of its bug alone, and no switch that of the original", () => {
  for (const id of ids) {
    assert.is(resultWith(id), runInNewContext(BUGS[id]!), id);
    assert.is.not(resultWith(id), 14, id);
  }
  assert.is(resultWith("field"), 14);
});

const SUM = `
function sum() {
  let total = 100;
  total += 10 + 20;
  total *= 2;
  total -= 1;
  return total;
}
sum();
`;
type Edit = (code: string) => string;

function together(...edits: readonly Edit[]): string {
  const bugs = new Map(edits.map((edit, i) => [`${i}`, new Map([["file", edit(SUM)]])]));
  return withSwitches(new Map([["file", SUM]]), bugs).files.get("file")!;
}

const replacing =
  (find: string, text: string): Edit =>
  (code) =>
    code.replace(find, text);

test("every subset of the bugs in one function acts, also in one line or around each other", () => {
  const edits: readonly Edit[] = [
    (code) => code.replace("100", "1000").replace("return total", "return -total"),
    replacing("10 +", "13 +"),
    replacing("20", "70"),
    replacing("  total *= 2;\n", ""),
  ];
  const switched = together(...edits);
  for (let subset = 0; subset < 1 << edits.length; subset++) {
    const isOn = (id: string | number): boolean => ((subset >> Number(id)) & 1) === 1;
    const expected = edits.reduce((code, edit, i) => (isOn(i) ? edit(code) : code), SUM);
    assert.is(runInNewContext(switched, { [SWITCH]: isOn }), runInNewContext(expected));
  }
});

test("bugs that cannot act together are refused", () => {
  assert.throws(
    () => together(replacing("20", "21"), replacing("20", "30")),
    /same code; hunt them/,
  );
  const declaring = (before: string): Edit => replacing(before, `const x = 1;\n  ${before}`);
  assert.throws(() => together(declaring("let"), declaring("return")), /do not compile together/);
});

test("the changes between two texts turn the first into the second", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", " ", "\n"), size: "medium" });
  await fc.assert(fc.property(text, text, (a, b) => withChanges(a, changesOf(a, b)) === b));
});

test.run();
