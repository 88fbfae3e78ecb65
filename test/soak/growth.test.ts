import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { growthOf } from "./growth.ts";

const test = suite("soak: growth");

test("a leak counts as growth, but a warm-up and garbage do not", () => {
  const level = [10, 50, 90, 100, 140, 120, 170, 100, 180];
  assert.is(growthOf(level), 0);
  assert.is(growthOf(level.map((mib, round) => mib + 5 * round)), 20);
});

test("one low sample neither counts as growth nor hides a leak", () => {
  const level = Array.from({ length: 60 }, () => 140);
  const leak = level.map((mib, round) => mib + round);
  assert.is(growthOf(level.with(39, 87)), 0);
  assert.is(growthOf(leak), 20);
  assert.is(growthOf(leak.with(59, 87)), 19);
});

test("too few samples are refused", () => {
  assert.throws(() => growthOf([1, 1, 1]), /run for more minutes/);
});

test.run();
