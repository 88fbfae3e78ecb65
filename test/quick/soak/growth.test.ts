import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { growthOf, judge, MINUTES_PER_DAY, type Sample } from "../../tools/soak/growth.ts";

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

/** The heap warms up, and holds a log that is compacted every seven minutes. */
const hourWith = (leak: Partial<Sample>): Sample[] =>
  Array.from({ length: 60 }, (_, minute) => ({
    liveMib: 47 - 1 / (minute + 1) + 0.05 * (minute % 7) + minute * (leak.liveMib ?? 0),
    residentMib: 160 + minute * (leak.residentMib ?? 0),
    descriptors: 54 + minute * (leak.descriptors ?? 0),
  }));

test("an hour shows a leak of 100 MiB a day, and one of native memory or descriptors", () => {
  assert.ok(judge(hourWith({})).isLevel);
  assert.not(judge(hourWith({ liveMib: 100 / MINUTES_PER_DAY })).isLevel);
  assert.not(judge(hourWith({ residentMib: 1 })).isLevel);
  assert.not(judge(hourWith({ descriptors: 1 })).isLevel);
});

test("too few samples are refused", () => {
  assert.throws(() => growthOf([1, 1, 1]), /run for more minutes/);
});

test.run();
