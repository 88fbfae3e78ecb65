import * as assert from "uvu/assert";
import { withFields } from "../../runtime/client/typed/fields.ts";
import { suite } from "../harness.ts";

const test = suite("client: fields of values");

test("a copy keeps and replaces fields with inherited names, and keeps its prototype", () => {
  const value: unknown = JSON.parse('{"__proto__":{"a":1},"constructor":2,"b":3}');
  const copy = withFields(value, [
    [["__proto__", "a"], 4],
    [["toString"], 5],
    [["b"], undefined],
  ]);
  assert.is(JSON.stringify(copy), '{"__proto__":{"a":4},"constructor":2,"toString":5}');
  assert.is(Object.getPrototypeOf(copy), Object.prototype);
});

test.run();
