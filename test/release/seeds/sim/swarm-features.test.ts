import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { manyRegions } from "../../../../scenarios/scale.ts";
import { swarmTransactions } from "../../../../scenarios/swarm.ts";
import { DEFAULT_OPTIONS } from "../../../../sim/build.ts";
import { featuresText } from "../../../../sim/frontends/batch/features.ts";
import { createDecisionLog } from "../../../../sim/base/decisions/decision-log.ts";
import { decisionsOf } from "../../../../sim/base/decisions/decisions.ts";
import { explicitSchedule } from "../../../../sim/base/decisions/explicit-schedule.ts";
import { type Schedule, WHOLE } from "../../../../sim/base/decisions/schedule.ts";
import { runSeed } from "../../../../sim/run.ts";
import type { Scenario } from "../../../../sim/runs/scenario.ts";
import { drawFeatures } from "../../../../sim/runs/swarm-features.ts";
import { suite } from "../../../harness.ts";
import { placedReplicas } from "../../../../sim/cluster/replicas.ts";
import { featureTally } from "../../../../sim/frontends/batch/tally.ts";

const test = suite("sim/swarm-features");

const DRAWN = swarmTransactions.features ?? [];

const featuresOf = (seed: number, schedule: Schedule = WHOLE): readonly string[] =>
  drawFeatures(decisionsOf(`swarm-transactions/${seed}`, schedule), swarmTransactions);

test("any two or three features are on together as often as independence predicts", () => {
  const runs = Array.from({ length: 2000 }, (_, seed) => featuresOf(seed));
  const share = (...names: string[]): number =>
    runs.filter((on) => names.every((name) => on.includes(name))).length / runs.length;
  const check = (...names: string[]): void => {
    const expected = names.reduce((product, name) => product * share(name), 1);
    const deviation = Math.sqrt((expected * (1 - expected)) / runs.length);
    assert.ok(Math.abs(share(...names) - expected) < 4 * deviation, names.join(" + "));
  };
  for (const [i, a] of DRAWN.entries()) {
    assert.ok(share(a) > 0.25 && share(a) < 0.85, a);
    for (const [j, b] of DRAWN.slice(0, i).entries()) {
      check(a, b);
      for (const c of DRAWN.slice(0, j)) check(a, b, c);
    }
  }
});

test("a schedule keeps its features, and one that names none has those that production has", () => {
  const always = ["stale reads", "follower reads", "splits", "merges", "balancing"];
  for (let seed = 1; seed <= 20; seed++) {
    const log = createDecisionLog();
    const drawn = drawFeatures(decisionsOf(`other/${seed}`, WHOLE, log), swarmTransactions);
    assert.equal(featuresOf(seed, explicitSchedule(log)), drawn);
    assert.equal(featuresOf(seed, explicitSchedule(createDecisionLog())), always);
  }
});

test("every feature happens when it is on", async () => {
  const scenario: Scenario = {
    ...swarmTransactions,
    variants: undefined,
    cluster: { stores: [3], members: [1], replicas: [3] },
    workload: { ...swarmTransactions.workload, recorded: 3, thinkMs: 150 },
    faults: swarmTransactions.faults.filter(({ type }) => type === "merge_region"),
    network: "calm",
    settings: "usual",
    knobs: { productionTimers: false },
    buggify: false,
    requestPath: 0,
  };
  let missing: readonly string[] = DRAWN;
  for (let seed = 1; seed <= 8 && missing.length > 0; seed++) {
    const settings = Object.fromEntries(
      DRAWN.map((name) => [`feature/${name}`, missing.includes(name)]),
    );
    // The run with all features is the most expensive by far, and nearly all of them happen early.
    const timed = seed === 1 ? { ...scenario, safetyMs: 8000 } : scenario;
    const { violation, features } = await runSeed(timed, String(seed), drain, {
      ...DEFAULT_OPTIONS,
      schedule: { ...WHOLE, settings },
    });
    assert.is(violation?.text, undefined);
    missing = missing.filter((name) => features[name] !== "happened");
  }
  assert.equal(missing, []);
});

test("a summary counts the runs in which features happened, alone and in pairs", () => {
  const text = featuresText([
    ...featureTally({ GC: "happened", splits: "happened", merges: "unused" }),
    ...featureTally({ GC: "off", splits: "happened", merges: "happened" }),
  ]);
  assert.match(text, /^splits +0 +2 +2\nGC +1 +1 +1\nmerges +0 +2 +1\n/m);
  assert.match(text, "2 of 3 pairs of features happened in one run; rarest: GC + merges (0)");
  assert.match(text, /\(0\)\nnever met: GC \+ merges\n\n$/);
  assert.is(featuresText(featureTally({})), "");
});

test("a workload gets the number of regions that it asks for", async () => {
  const workload = { ...manyRegions.workload, recorded: 1, regions: 40 };
  const { scheduling: _, ...scenario } = { ...manyRegions, workload, features: [], faults: [] };
  let regions = 0;
  await runSeed(scenario, "1", drain, {
    ...DEFAULT_OPTIONS,
    untilUs: 12_000_000,
    inspect: (world) => void (regions = placedReplicas(world).size),
  });
  assert.is(regions, 40);
});

test.run();
