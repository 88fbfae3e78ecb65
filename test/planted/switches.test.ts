import { runInNewContext } from "node:vm";
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { SWITCH, withSwitches } from "./switches.ts";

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

test.run();
