import * as assert from "uvu/assert";
import { captureStack, sourceOf } from "../../../proptest/callers.ts";
import { suite } from "../../harness.ts";

const test = suite("simulation/callers");

test("a report does not take Rutile's frames in a bundle for the user's", () => {
  const bundled = "Error\n at captureStack (/shop/bundle.js:10:1)\n at put (/shop/bundle.js:20:1)";
  assert.is(sourceOf({ stack: bundled }), undefined);
  const stack = `${bundled}\n at buy (/shop/test.js:3:1)`;
  assert.is(sourceOf({ stack }), "buy (/shop/test.js:3)");
});

test("a call's source is found behind many frames that are not the user's", () => {
  let capture: () => unknown = captureStack;
  for (let i = 0; i < 14; i++) capture = Array.prototype.flatMap.bind([0], capture);
  const [stack] = capture() as [Error];
  assert.match(String(sourceOf(stack)), /test.slow.proptest.callers/);
});

test.run();
