import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { BUGS } from "../../tools/planted/bugs.ts";
import type { Hunted } from "../../tools/planted/hunt.ts";
import { lineOf, rowOf } from "../../tools/planted/report.ts";

const test = suite("planted bugs: report");

const bug = BUGS.find(({ id }) => id === "R01")!;

const caughtAfter = (seeds: number, check = "answers"): Hunted => ({
  seeds,
  cpuSeconds: seeds,
  caught: { scenario: "calm", seed: String(seeds), check },
  falseAlarms: [],
});
const inVain = (seeds: number): Hunted => ({ ...caughtAfter(seeds), caught: undefined });

test("seeds are told by the hunt in the middle and the longest, and checks by how often", () => {
  const hunts = [
    caughtAfter(50, "tables"),
    caughtAfter(10, "recovery"),
    caughtAfter(20, "tables"),
    caughtAfter(40, "answers"),
  ];
  const { median, ninetieth, checks, survived } = rowOf(hunts, 60);
  assert.equal([median, ninetieth, survived], [20, 50, 0]);
  assert.equal(checks, ["tables", "answers", "recovery"]);
});

test("a bug has survived when the seeds are used up, not when the time is", () => {
  const row = rowOf([inVain(60), inVain(7), caughtAfter(3)], 60);
  assert.equal([row.hunts, row.survived, row.brokenOff], [3, 1, 1]);
  assert.equal([row.median, row.ninetieth], [Infinity, Infinity]);
  assert.is(
    lineOf(bug, row),
    "R01        –      –        –  SURVIVED 1 of 3 hunts, out of time in 1 of 3 hunts, answers",
  );
});

test.run();
