import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { PART_SCENARIOS } from "../../../../scenarios/parts.ts";
import { createDecisionLog } from "../../../../sim/base/decisions/decision-log.ts";
import {
  explicitSchedule,
  withLoggedChoices,
} from "../../../../sim/base/decisions/explicit-schedule.ts";
import { DEFAULT_OPTIONS } from "../../../../sim/build.ts";
import { GENERATORS } from "../../../../sim/parts/states/catalog.ts";
import { runSeed } from "../../../../sim/run.ts";
import { byName } from "../../../../sim/runs/scenario.ts";
import { suite } from "../../../harness.ts";
import { said } from "../../../rig/sim/command-line.ts";

const test = suite("sim/parts: rare-states");

const scenario = byName(PART_SCENARIOS, "rare-states");

test("a schedule that names a state reaches it, and the stores recover from it", async () => {
  for (const state of Object.keys(GENERATORS)) {
    const operations = [{ client: "part", number: 0, atUs: 1, choices: { state } }];
    const options = {
      ...DEFAULT_OPTIONS,
      schedule: { ...explicitSchedule(createDecisionLog()), operations },
    };
    for (let [seed, isReached] = [1, false]; !isReached; seed++) {
      assert.ok(seed <= 10, `no seed reaches the state ${state}`);
      const result = await runSeed(scenario, String(seed), drain, options);
      assert.is(result.violation?.text, undefined);
      isReached = result.operations.get(`state: ${state}`)?.ok === 1;
    }
  }
});

test("the cluster's checkers and the check of first attempts judge the runs", async () => {
  const left = new Set([
    "first attempts",
    "election safety",
    "equal replicas",
    "read results",
    "linearizability",
    "backups",
    "change feed",
  ]);
  for (let seed = 1; left.size > 0 && seed <= 20; seed++) {
    const { violation, checks } = await runSeed(scenario, String(seed), drain);
    assert.is(violation?.text, undefined);
    for (const check of checks.keys()) left.delete(check);
  }
  assert.equal([...left], []);
});

test("a store's own split size does not divide the ranges of clients", async () => {
  const sizes = { drawn: new Set<string>(), used: new Set<string>() };
  const part: typeof scenario.part = (world) => {
    const note = (found: Set<string>): void => {
      for (const { config } of world.stores)
        found.add(JSON.stringify([config.split.keys, config.split.bytes]));
    };
    note(sizes.drawn);
    const run = scenario.part!(world);
    note(sizes.used);
    return run;
  };
  const { violation } = await runSeed({ ...scenario, part }, "1044800140", drain);
  assert.equal([violation?.text, sizes.drawn.size, sizes.used.size], [undefined, 2, 1]);
});

test("a schedule replays its seed, and runs with steps left out", async () => {
  const decisionLog = createDecisionLog();
  const { trace } = await runSeed(scenario, "4", drain, { ...DEFAULT_OPTIONS, decisionLog });
  const whole = explicitSchedule(decisionLog);
  const replay = (operations = whole.operations) =>
    runSeed(scenario, "4", drain, { ...DEFAULT_OPTIONS, schedule: { ...whole, operations } });
  assert.is((await replay()).trace, trace);
  assert.is(
    (await replay(whole.operations.filter((_, i) => i % 5 < 2))).violation?.text,
    undefined,
  );
});

test("a step is logged when it starts, so a failure at that instant keeps it", async () => {
  const decisionLog = createDecisionLog();
  const operations = [{ client: "part", number: 3, atUs: 900e6, choices: { kind: "start" } }];
  const schedule = { ...explicitSchedule(createDecisionLog()), operations };
  let startUs = 0;
  const part: typeof scenario.part = (world) => ({
    ...scenario.part!(world),
    step: () => {
      startUs = world.timeUs;
      throw new Error("a bug");
    },
  });
  const failing = { ...scenario, part };
  const { violation } = await runSeed(failing, "1", drain, { ...DEFAULT_OPTIONS, decisionLog });
  assert.is(explicitSchedule(decisionLog, violation!.timeUs).operations.length, 1);
  const replayed = createDecisionLog();
  await runSeed(failing, "1", drain, { ...DEFAULT_OPTIONS, schedule, decisionLog: replayed });
  assert.is(withLoggedChoices(schedule, replayed).operations[0]!.atUs, startUs);
});

test("a replay warns only about the edited steps that it could not follow", async () => {
  const text = `rutile schedule 2
    scenario rare-states
    seed 3
    900s part operation 0 kind=generate state="sealed merge"
    900s part operation 12 kind=generate state="seeled merge"
    900s part operation 59
    1s part operation 60`;
  const files = new Map([["a", Buffer.from(text)]]);
  const { out, err } = await said(["replay", "a"], undefined, false, files);
  assert.match(out, "3 of 4 faults and operations");
  assert.match(err, /^sim: a:5: .* ran with state=.*\nsim: a:7: .* had stopped .*\n$/);
});

test.run();
