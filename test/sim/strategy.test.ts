import { setImmediate as drain } from "node:timers/promises";
import fc from "fast-check";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { DEFAULT_OPTIONS, type Options } from "../../sim/build.ts";
import { runRounds } from "../../sim/cli/rounds.ts";
import { byName } from "../../sim/scenario.ts";
import { type Job, lostJob, replayCommand, runNameOf } from "../../sim/cli/summary.ts";
import { decodeSchedule, encodeSchedule } from "../../sim/decisions/file.ts";
import { KINDS, laidDown } from "../../sim/decisions/laid-down.ts";
import { searchedBy } from "../../sim/decisions/schedule.ts";
import { createDecisionLog } from "../../sim/decisions/decision-log.ts";
import { type RunResult, runSeed } from "../../sim/run.ts";
import { endOfRound, guideOf, learn, planFor } from "../../sim/search/guide.ts";
import { parseStrategy, RANDOM, type Strategy, strategyText } from "../../sim/search/strategy.ts";
import { formatLine } from "../../sim/trace/trace.ts";
import { suite } from "../harness.ts";

const test = suite("sim/search/strategy");

const scenario = { ...byName(SCENARIOS, "deposed-leaders"), safetyMs: 4000 };

const run = (options: Partial<Options>, seed: string = "3"): Promise<RunResult> =>
  runSeed(scenario, seed, drain, { ...DEFAULT_OPTIONS, ...options });

const storyOf = ({ lines }: RunResult): string => lines.map(formatLine).join("\n");

const turns: Strategy = { type: "turns", turns: [{ atUs: 2_000_000, seed: 17 }] };
const OTHERS: readonly Strategy[] = [{ type: "pct" }, { type: "hold" }, turns];

test("a strategy is written and read back, on the command line and in files", () => {
  const ascending = fc
    .uniqueArray(fc.nat(), { minLength: 1, maxLength: 4 })
    .map((times) => times.sort((a, b) => a - b));
  fc.assert(
    fc.property(ascending, fc.nat(), (times, seed) => {
      const strategy: Strategy = { type: "turns", turns: times.map((atUs) => ({ atUs, seed })) };
      assert.equal(parseStrategy(strategyText(strategy)), strategy);
    }),
    { includeErrorInReport: true },
  );
  for (const strategy of OTHERS) {
    assert.equal(parseStrategy(strategyText(strategy)), strategy);
    const head = { scenario: "calm", seed: "1", check: "", text: "" };
    const decoded = decodeSchedule(encodeSchedule({ ...head, schedule: searchedBy(strategy) }));
    assert.ok(decoded.ok);
    assert.equal(decoded.file.schedule.strategy, strategy);
  }
  for (const text of ["", "luck", "turns:", "turns:5.1,4.1", "turns:1", "turns:1.2.3"]) {
    assert.is(parseStrategy(text), undefined, text);
  }
});

test("a strategy makes another run of the seed, which its command repeats", async () => {
  const plain = await run({});
  for (const strategy of OTHERS) {
    const [one, two] = [await run({ schedule: searchedBy(strategy) }), await run({})];
    assert.is(one.violation?.text, undefined);
    assert.is.not(one.trace, plain.trace, strategy.type);
    assert.is(two.trace, plain.trace);
    const job = { scenario: "s", seed: "3", schedule: searchedBy(strategy) };
    const again = parseStrategy(replayCommand(runNameOf(job)).split(" --strategy ")[1] ?? "");
    const repeated = await run({ schedule: searchedBy(again ?? RANDOM) });
    assert.is(repeated.trace, one.trace, strategy.type);
  }
});

test("what a strategy does is laid down by its names, and can be left out", async () => {
  const plain = await run({ schedule: laidDown(await taken(RANDOM)) });
  for (const strategy of OTHERS) {
    const searched = await run({ schedule: searchedBy(strategy) });
    const schedule = laidDown(await taken(strategy), Infinity, { strategy });
    assert.is(storyOf(await run({ schedule })), storyOf(searched), strategy.type);
    const without = { ...laidDown(await taken(RANDOM)), strategy, drawn: KINDS };
    assert.is((await run({ schedule: without })).trace, plain.trace, strategy.type);
  }
});

async function taken(strategy: Strategy): Promise<ReturnType<typeof createDecisionLog>> {
  const decisionLog = createDecisionLog();
  await run({ schedule: searchedBy(strategy), decisionLog });
  return decisionLog;
}

test("links that fall are mostly between a leader and a follower, or between client and store", async () => {
  const ends = new Map<string, number>();
  for (let seed = 1; seed <= 24; seed++) {
    const schedule = searchedBy({ type: "pct" });
    const { lines } = await run({ schedule, untilUs: 4_000_000 }, String(seed));
    for (const { text } of lines) {
      const [, from, to] = /^messages from (.*) to (.*) come behind all others$/.exec(text) ?? [];
      if (from === undefined || to === undefined) continue;
      assert.is.not(from, to);
      const kinds = [from, to].map((name) => name.replace(/ ?\d+$/, "")).sort();
      const link = kinds.join(" and ");
      ends.set(link, (ends.get(link) ?? 0) + 1);
    }
  }
  const { "store and store": stores = 0, "pd and pd": members = 0 } = Object.fromEntries(ends);
  const others = ends.get("client and store") ?? 0;
  assert.is(
    [...ends.values()].reduce((sum, one) => sum + one, 0),
    stores + members + others,
  );
  assert.ok(stores > 0 && members > 0 && stores + members > 2 * others, [...ends].join(" "));
});

test("whoever is starved would get, or send, what is held", async () => {
  let [lanes, empty] = [0, 0];
  for (let seed = 1; seed <= 12; seed++) {
    const decisionLog = createDecisionLog(() => true);
    const schedule = searchedBy({ type: "hold" });
    const { lines } = await run({ schedule, decisionLog, untilUs: 4_000_000 }, String(seed));
    for (const { timeUs, text } of lines) {
      const [, type, from, to] = /^messages "(.*)" from (.*) to (.*) are starved$/.exec(text) ?? [];
      if (type === undefined || timeUs > 3_000_000) continue;
      const isMet = decisionLog.fates.some(({ lane, atUs }) => {
        const [, sender, receiver, name] = /^net\/(.*)>([^/]*)\/(.*)$/.exec(lane) ?? [];
        const isLane = [sender, "anybody"].includes(from) && [receiver, "anybody"].includes(to);
        return atUs >= timeUs && isLane && name?.startsWith(type) === true;
      });
      lanes += 1;
      if (!isMet) empty += 1;
    }
  }
  assert.ok(lanes > 10 && empty * 3 <= lanes, `${empty} of ${lanes} lanes hold nothing`);
});

test("up to a turn a run is what it was, and something else from there on", async () => {
  const late = (seed: number): Strategy => ({ type: "turns", turns: [{ atUs: 2_000_000, seed }] });
  const stories = await Promise.all(
    [1, 2].map(async (seed) => run({ schedule: searchedBy(late(seed)), recorded: true })),
  );
  const [a, b] = stories.map(({ recording }) => recording?.hashes ?? []);
  assert.ok(a !== undefined && b !== undefined);
  const parted = a.findIndex((hash, i) => hash !== b[i]);
  assert.ok(parted > 100 && parted < a.length, `they part at event ${parted}`);
  const before = (result: RunResult): string[] =>
    result.lines.filter(({ timeUs }) => timeUs < 2_000_000).map(formatLine);
  assert.equal(before(stories[0] as RunResult), before(await run({})));
});

test("counting abstract states changes nothing, and they come again and again", async () => {
  const [plain, counted] = [await run({}, "2"), await run({ novelty: true }, "2")];
  assert.is(plain.novelty.size, 0);
  assert.is(counted.trace, plain.trace);
  const [states, events] = [counted.novelty.size, counted.events];
  assert.ok(states > 5 && states < events / 10, `${states} states in ${events} events`);
});

test("three of ten runs go back to where something new was met, once a round has taught it", () => {
  const guide = guideOf("s");
  const first = endOfRound(0);
  for (let place = 0; place < first; place++) {
    assert.equal(planFor(guide, place, place), { seed: String(place), strategy: RANDOM });
  }
  learn(guide, { seed: "4", strategy: RANDOM }, new Map([[1, 50_000]]));
  learn(guide, { seed: "5", strategy: RANDOM }, new Map([[1, 70_000]]));
  const plans = Array.from({ length: 10 }, (_, i) => planFor(guide, first + i, first + i));
  const guided = plans.filter(({ strategy }) => strategy.type === "turns");
  assert.is(guided.length, 3);
  for (const { seed, strategy } of guided) {
    assert.is(seed, "4", "what was known before is not news");
    assert.ok(strategy.type === "turns" && strategy.turns[0]?.atUs === 50_000);
  }
});

test("guided runs go to the states that the fewest runs have met", () => {
  const guide = guideOf("s");
  const met = (seed: string, ...states: readonly number[]): void =>
    learn(guide, { seed, strategy: RANDOM }, new Map(states.map((one) => [one, one * 1000])));
  met("1", 10, 20);
  met("2", 10, 30);
  met("3", 20, 30, 40);
  met("4", 10, 20);
  for (let seed = 0; seed < 100; seed++) {
    const { seed: gone, strategy } = planFor(guide, 12, seed);
    const turn = { atUs: 40_000, seed };
    assert.equal([gone, strategy], ["3", { type: "turns", turns: [turn] }]);
  }
});

test("the first rounds are short", () => {
  const ends = [0, 5, 10, 20, 40].map(endOfRound);
  assert.equal(ends, [5, 10, 20, 40, 60]);
});

test("a guided batch is the same whoever is done first", async () => {
  const batch = async (delayOf: (i: number) => number): Promise<string[]> => {
    let started = 0;
    const answer = async (job: Job): ReturnType<Parameters<typeof runRounds>[1]> => {
      for (let turns = delayOf(started++); turns > 0; turns--) await drain();
      const novelty = [0, 1, 2].map((i) => [Number(job.seed) * 7 + i, 1000 * (i + 1)] as const);
      return { ...lostJob(job, ""), novelty };
    };
    const command = {
      type: "many",
      scenarios: ["a", "b"],
      first: 1,
      last: 70,
      jobs: 2,
      json: undefined,
      byReference: false,
      novelty: true,
      strategy: { type: "guided" },
    } as const;
    const jobs = await runRounds(command, answer);
    return jobs.map((job) => `${job.scenario} ${job.seed} ${runNameOf(job).strategy}`);
  };
  const one = await batch(() => 0);
  assert.is(one.length, 140);
  // Of each scenario two of the places 5 to 9, then three of every ten.
  assert.is(one.filter((job) => job.includes("turns:")).length, 2 * (2 + 18));
  assert.equal(await batch((i) => (i * 7) % 5), one);
});

test.run();
