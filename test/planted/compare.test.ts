import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { comparisonOf, signTest } from "./compare.ts";
import { caughtAfter, inVain } from "./entries.ts";
import type { Race } from "./record.ts";

const test = suite("planted bugs: strategies compared");

/** Hunts by all strategies: the seconds until each catch. */
const race = (first: number, ...seconds: readonly number[]): Race => {
  const hunts = seconds.map((one) => (one === Infinity ? inVain(101) : caughtAfter(one)));
  return { bug: "R01", first, build: "2026-01-01 abc", hunts };
};

const RACES = [
  race(1, 4, 1, 8, 4),
  race(2, 8, 2, Infinity, 8),
  race(3, Infinity, 5, Infinity, Infinity),
];

test("hunts from the same seed are pairs, and one in vain has cost its whole time", () => {
  const [random, pct, hold, guided] = comparisonOf(RACES).split("\n").slice(-4);
  assert.is(random, "| random | 2 of 3 | | | 1 | |");
  // 1/4, 2/8 and 5/100: the cubic root of 1/320.
  assert.is(pct, "| pct | 3 of 3 | 3 | 0 | 0.15 | 0.25 |");
  // 8/4, 100/8 and 100/100: the cubic root of 25.
  assert.is(hold, "| hold | 1 of 3 | 0 | 2 | 2.92 | 0.50 |");
  assert.is(guided, "| guided | 2 of 3 | 0 | 0 | 1.00 | 1.00 |");
});

test("chance makes an even split surely, and ten of ten once in five hundred times", () => {
  assert.is(signTest(5, 5), 1);
  assert.is(signTest(0, 0), 1);
  assert.ok(Math.abs(signTest(10, 0) - 2 / 1024) < 1e-12);
  assert.is(signTest(0, 10), signTest(10, 0));
  assert.ok(Math.abs(signTest(2, 8) - (2 * (1 + 10 + 45)) / 1024) < 1e-12);
});

test.run();
