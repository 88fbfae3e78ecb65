import * as assert from "uvu/assert";
import { enqueue, itemsOf, queueOf } from "../../../engine/base/queue.ts";
import { suite } from "../../harness.ts";

const test = suite("base: queue");

test("items come out oldest first, and earlier versions do not change", () => {
  const two = enqueue(queueOf([1]), 2);
  const [left, right] = [enqueue(enqueue(two, 3), 4), enqueue(two, 5)];
  assert.equal([two, left, right].map(itemsOf), [
    [1, 2],
    [1, 2, 3, 4],
    [1, 2, 5],
  ]);
  assert.equal([queueOf().length, two.length, left.length], [0, 2, 4]);
});

test("adding an item shares all earlier ones", () => {
  const before = enqueue(queueOf([1, 2]), 3);
  const after = enqueue(before, 4);
  assert.is(after.front, before.front);
  assert.is(after.back?.older, before.back);
});

test.run();
