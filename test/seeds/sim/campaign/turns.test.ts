import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { DEFAULT_BATCH, SCENARIOS } from "../../../../scenarios/index.ts";
import { Ledger } from "../../../../sim/frontends/campaign/ledger.ts";
import { NO_LAST, type Plan } from "../../../../sim/frontends/campaign/plan.ts";
import { Turns } from "../../../../sim/frontends/campaign/turns.ts";
import { suite } from "../../../harness.ts";
import { runCommand } from "../../../tools/mutation/command.ts";
import { machine, onMachine } from "../../../rig/sim/campaign/machine.ts";

const test = suite("sim/campaign/turns");

const planOf = (scenarios: readonly string[]): Plan => ({
  scenarios,
  first: 1,
  last: NO_LAST,
  shard: { index: 0, count: 1 },
  byReference: false,
});

/** Deals out time to scenarios with such runs and weights; gives the seconds that each has had. */
function deal(
  lasts: readonly number[],
  weights: readonly number[],
  seconds: number,
  reserve = 0,
  first = 1,
): number[] {
  const plan = { ...planOf(lasts.map((_, i) => String(i))), first };
  const turns = new Turns(plan, Object.fromEntries(weights.entries()), {}, reserve);
  const ledger = new Ledger(plan.scenarios);
  while (ledger.total(({ wallSeconds }) => wallSeconds) < seconds) {
    const turn = turns.next(ledger);
    assert.ok(turn !== undefined);
    assert.not(ledger.scenarios.get(turn.scenario)!.done.has(turn.seed), "no run is given twice");
    const wallSeconds = lasts[Number(turn.scenario)]!;
    const nothing = { at: 0, events: 0, operations: 0, virtualSeconds: 0, excused: false };
    ledger.add({ type: "run", ...turn, ...nothing, trace: "t", wallSeconds, counts: [] });
    turns.ended(turn);
  }
  return Array.from(ledger.scenarios.values(), ({ wallSeconds }) => wallSeconds);
}

test("each scenario has time by its weight, however long its runs are", async () => {
  const scenario = fc.tuple(fc.integer({ min: 1, max: 40 }), fc.nat(9));
  await fc.assert(
    fc.property(fc.array(scenario, { minLength: 2, maxLength: 12 }), (scenarios) => {
      const lasts = scenarios.map(([tenths]) => tenths / 10);
      const weights = scenarios.map(([, bugs]) => 1 + bugs);
      const perShare = deal(lasts, weights, 1000).map((had, i) => had / weights[i]!);
      assert.ok(Math.max(...perShare) - Math.min(...perShare) <= 4.001, String(perShare));
    }),
    { numRuns: 30 },
  );
});

test("a worker stays with its scenario until that is a quarter ahead", () => {
  const plan = planOf(["a", "b"]);
  const [turns, ledger] = [new Turns(plan, {}, {}, 0), new Ledger(plan.scenarios)];
  const nothing = { at: 0, events: 0, operations: 0, virtualSeconds: 0, excused: false };
  const ran: string[] = [];
  while (ran.length < 1000) {
    const turn = turns.next(ledger, ran.at(-1))!;
    ledger.add({ type: "run", ...turn, ...nothing, trace: "t", wallSeconds: 1, counts: [] });
    turns.ended(turn);
    ran.push(turn.scenario);
  }
  assert.ok(ran.filter((name, i) => name !== ran[i - 1]).length < 30);
  const share = ran.filter((name) => name === "a").length / ran.length;
  assert.ok(Math.abs(share - 1 / 2) < 0.06, String(share));
});

test("the reserve gives first runs to scenarios of the least weight, beginning by the seed", () => {
  const dealt = (reserve: number, first: number): number[] =>
    deal([1, 1, 1, 1, 1], [100, 1, 1, 1, 1], 12, reserve, first);
  assert.equal(dealt(1 / 6, 1), [10, 1, 1, 0, 0]);
  assert.equal(dealt(1 / 6, 3), [10, 0, 0, 1, 1]);
  assert.equal(dealt(1, 1), [8, 1, 1, 1, 1]);
});

test("a campaign of all scenarios runs each before it repeats one", async () => {
  const { ran } = await onMachine(machine(), "all --seconds 1000 --jobs 2");
  const first = [...new Set(ran)].slice(0, SCENARIOS.length).map((run) => run.split("/")[0]);
  assert.is(new Set(first).size, SCENARIOS.length);
});

test("without a reserve, a short campaign leaves out the scenarios with a low yield", () => {
  assert.equal(deal([3, 3, 3], [0, 9, 4], 18), [0, 12, 6]);
});

test("a time limit alone runs the default batch once, and then scenarios by their yield", async () => {
  const { ran } = await onMachine(machine(), "--seconds 1000");
  const first = ran.slice(0, DEFAULT_BATCH.length).map((run) => run.split("/")[0]);
  assert.equal(
    first,
    DEFAULT_BATCH.map(({ name }) => name),
  );
  const runsOf = (name: string): number => ran.filter((run) => run.startsWith(`${name}/`)).length;
  const ranked = SCENARIOS.toSorted((a, b) => b.weight! - a.weight!).map(({ name }) => name);
  assert.ok(runsOf(ranked[0]!) > 3 * runsOf(ranked.at(-1)!));
  assert.ok(SCENARIOS.every(({ name }) => runsOf(name) > 0));
});

test("a timed batch runs cost early, and gives the short runs the largest share", async () => {
  const ran: string[] = [];
  const visit = ({ scenario }: { scenario: string }): Promise<number> => {
    hunter.spentSeconds = ran.push(scenario);
    return Promise.resolve(1);
  };
  const hunter = { spentSeconds: 0, isOver: false, visit };
  await runCommand({ seconds: 270, firstSeed: 1, scenarios: [], jobs: 1 }, hunter);
  assert.is(ran.indexOf("cost"), DEFAULT_BATCH.length);
  assert.not.ok(ran.includes("cost-tenfold"));
  const runsOf = (name: string): number => ran.filter((one) => one === name).length;
  assert.is(runsOf("rare-states"), Math.max(...ran.map(runsOf)));
  assert.ok(runsOf("rare-states") > 270 / 10);
});

test("each scenario of the default batch has three of a timed batch's first 200 runs", async () => {
  const ran: string[] = [];
  const visit = ({ scenario }: { scenario: string }): Promise<number> => {
    hunter.spentSeconds = ran.push(scenario);
    return Promise.resolve(1);
  };
  const hunter = { spentSeconds: 0, isOver: false, visit };
  await runCommand({ seconds: 200, firstSeed: 1, scenarios: [], jobs: 1 }, hunter);
  const runsOf = (name: string): number => ran.filter((one) => one === name).length;
  const rare = DEFAULT_BATCH.map(({ name }) => name).filter((name) => runsOf(name) < 3);
  assert.equal(rare, []);
  assert.is(runsOf("cost"), 1);
});

test("a timed batch with too few stores leaves out cost", async () => {
  for (const flag of ["", "--stores 3"]) {
    const { ran, status, err } = await onMachine(machine(), `--seconds 200 ${flag}`);
    assert.is(status, 0, err);
    assert.is(
      ran.some((run) => run.startsWith("cost")),
      flag === "",
    );
  }
});

test.run();
