import * as assert from "uvu/assert";
import { isUneven, progressAt } from "../../../sim/liveness/balance.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/balance");

test("counts are uneven beyond one region and the schedulers' tolerance", () => {
  assert.equal([isUneven(2, 1), isUneven(100, 98)], [false, false]);
  assert.equal([isUneven(3, 1), isUneven(99, 97), isUneven(100, 97)], [true, true, true]);
});

test("a move towards balance extends the deadline, and moves back and forth do not", () => {
  const first = progressAt(undefined, 0, [9, 1]);
  let progress = progressAt(first, 5, [8, 2]);
  for (let i = 0; i < 6; i++)
    progress = progressAt(progress, 10 + i, i % 2 === 0 ? [9, 1] : [8, 2]);
  assert.is(progressAt(progress, 20, [2, 8]).deadlineUs, first.deadlineUs + 5);
});

test.run();
