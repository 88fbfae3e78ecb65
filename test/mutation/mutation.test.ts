import { spawnSync } from "node:child_process";
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { suite } from "../harness.ts";
import { Journal } from "./journal.ts";
import { ORDERS, runsOf } from "./order.ts";
import { instrument, PROBE, sampleOf, sitesOf } from "./sites.ts";
import { type Measurement, type Result, tryMutant } from "./trial.ts";

const test = suite("mutation");

const SOURCE = `type Unused = number;
export function f(a: number, b: number): number {
  assert(a >= 0, "not mutated");
  if (a < b) return 0;
  if (a === 7) b += 1;
  return b;
}`;
const SITES = sitesOf("raft", "f.ts", SOURCE);

test("sites are early exits and comparisons outside assertions, at their source positions", () => {
  assert.equal(
    SITES.map(({ id }) => id),
    ["f.ts:4:11:comparison", "f.ts:4:3:guard", "f.ts:5:13:comparison"],
  );
  assert.match(instrument("f.ts", SOURCE, SITES), `if (${PROBE}(1, ${PROBE}(0, a < b))) return 0;`);
});

test("a sample is uniform, and a larger count extends it", () => {
  const firsts = Array.from({ length: 900 }, (_, seed) => sampleOf(SITES, `${seed}`, 1)[0]);
  for (const site of SITES)
    assert.ok(Math.abs(firsts.filter((first) => first === site).length - 300) < 50);
  assert.equal(sampleOf(SITES, "x", 9).slice(0, 2), sampleOf(SITES, "x", 2));
});

test("every scenario of an order exists", () => {
  const unknown = Object.values(ORDERS)
    .flat()
    .filter((name) => !SCENARIOS.some((one) => one.name === name));
  assert.equal(unknown, []);
});

const PASSED: Measurement = {
  cpuSeconds: 1,
  failure: undefined,
  trace: "a",
  reached: [1],
  differed: [1],
};
const failure = { check: "votes", text: "" };

const trial = (unchanged: Partial<Measurement>, mutated: Partial<Measurement>): Promise<Result> =>
  tryMutant(0, runsOf(["calm"]), 3, {
    unchanged: () => Promise.resolve({ ...PASSED, ...unchanged }),
    mutated: () => Promise.resolve({ ...PASSED, ...mutated }),
  });

test("a failure counts only within the budget, and if the unchanged engine passes", async () => {
  assert.is((await trial({}, { failure })).outcome, "caught");
  assert.is((await trial({}, { failure, cpuSeconds: 4 })).outcome, "other trace");
  assert.is((await trial({ failure }, { failure })).outcome, "never reached");
});

test("survivors are told apart, and skipped runs are charged", async () => {
  assert.is((await trial({}, { trace: "b" })).outcome, "other trace");
  assert.is((await trial({}, {})).outcome, "same trace");
  assert.is((await trial({ differed: [0] }, { failure })).outcome, "never differs");
  const { outcome, runs } = await trial({ reached: [0], differed: [0] }, { failure });
  assert.equal([outcome, runs], ["never reached", 3]);
});

function withJournal(body: (path: string) => void): void {
  const directory = mkdtempSync(join(tmpdir(), "rutile-mutation-"));
  try {
    body(join(directory, "journal"));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("a journal survives a torn line, and ignores results of other conditions", async () => {
  const result = await trial({}, { failure });
  withJournal((path) => {
    new Journal(path, "old").add("a", result);
    appendFileSync(path, '{"cond');
    new Journal(path, "new").add("b", result);
    const journal = new Journal(path, "new");
    assert.equal([journal.get("a"), journal.get("b")], [undefined, result]);
  });
});

test("the command applies a mutant at load time, and the simulator catches it", () => {
  const file = "engine/raft/step.ts";
  const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
  const site = sitesOf("raft", file, source).find(
    ({ kind, condition }) => kind === "comparison" && condition === "now < draft.heartbeatAtMs",
  );
  withJournal((path) => {
    const main = fileURLToPath(new URL("main.js", import.meta.url));
    const args = [main, site?.id ?? "", "--journal", path, "--scenario", "steady-reads"];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    assert.is(status, 0, stderr);
    assert.match(stdout, "Caught 1 of 1");
  });
});

test.run();
