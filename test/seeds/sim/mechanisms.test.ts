/**
 * How often the default batch switches each of the newest mechanisms on, and that they then act.
 */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { DEFAULT_BATCH, SCENARIOS } from "../../../scenarios/index.ts";
import { build, type Built } from "../../../sim/build.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";
import { runCommand } from "../../tools/mutation/command.ts";
import { QUICK } from "../../rig/sim/running.ts";

const test = suite("sim: the newest mechanisms");

const RUNS = 150;
const FIRST_SEEDS = [1, 1001, 2001];

/** The clusters among the first runs of a timed batch, if all runs take equally long. */
async function clustersFrom(firstSeed: number): Promise<readonly Built[]> {
  const clusters: Built[] = [];
  const visit = ({ scenario: name, seed }: { scenario: string; seed: string }): Promise<number> => {
    const scenario = SCENARIOS.find((one) => one.name === name && one.part === undefined);
    if (scenario !== undefined) clusters.push(build(scenario, seed, drain, QUICK));
    hunter.spentSeconds += 1;
    return Promise.resolve(1);
  };
  const hunter = { spentSeconds: 0, isOver: false, visit };
  await runCommand({ seconds: RUNS, firstSeed, scenarios: [], jobs: 1 }, hunter);
  return clusters;
}

/** Each with the least mean number of runs. */
const MECHANISMS: readonly (readonly [string, number, (run: Built) => boolean])[] = [
  ["a spike", 8, ({ scenario }) => scenario.workload.spikes !== undefined],
  ["a spike amid faults", 4, ({ scenario }) => scenario.workload.spikes === "brief"],
  ["a comparison with arrival order", 3, ({ scenario }) => scenario.workload.spikes === "compared"],
  ["no overload control", 0.5, ({ world }) => world.knobs.overloadControl === false],
  ["an assumed deadline", 1, ({ world }) => (world.knobs.assumedDeadlineMs ?? 0) > 0],
  ["unsent requests", 10, ({ world }) => world.knobs.reportsUnsent === true],
  ["planned stops", 8, ({ features }) => features.includes("planned stops")],
  [
    "early splits by load",
    3,
    ({ world }) =>
      world.knobs["store.load.detectMs"] === 1000 && "store.load.minGain" in world.knobs,
  ],
  ["verification", 6, ({ world }) => world.knobs.verifyMs !== undefined],
  ["direct calls", 2, ({ scenario }) => scenario.workload.directCalls === true],
  ["dead clients' locks", 1, ({ scenario }) => scenario.workload.crashedWorkers !== undefined],
  ["collections", 2, ({ scenario }) => scenario.workload.collections !== undefined],
  ["range calls", 1, ({ scenario }) => scenario.workload.rangeCallers !== undefined],
  ["lost timestamps", 1, ({ scenario }) => scenario.disaster === "lost-timestamps"],
  ["protected clients", 1, ({ scenario }) => scenario.workload.defectiveClients !== undefined],
];

test("the first runs of a timed batch often have each mechanism", async () => {
  const runs: Built[] = [];
  for (const seed of FIRST_SEEDS) runs.push(...(await clustersFrom(seed)));
  const rare = MECHANISMS.flatMap(([name, least, has]) => {
    const mean = runs.filter(has).length / FIRST_SEEDS.length;
    return mean < least ? `${name}: ${mean} of ${RUNS} runs` : [];
  });
  assert.equal(rare, []);
});

test("the scenarios outside the default batch have about a fifth of a campaign's time", () => {
  const [inside, all] = [DEFAULT_BATCH, SCENARIOS].map((some) =>
    some.reduce((sum, { weight }) => sum + weight!, 0),
  );
  assert.ok(Math.abs(1 - inside! / all! - 1 / 5) < 1 / 20, `${inside} of ${all} shares`);
});

for (const [name, settings, points] of [
  ["latent-damage", {}, ["replica repaired"]],
  [
    "lost-timestamps",
    { variant: "replicated", restore: "after a long jump", "feature/planned stops": true },
    ["registration postponed", "connect to a dead server", "command unsent"],
  ],
] as const) {
  test(`${name} reaches: ${points.join(", ")}`, async () => {
    const options = { ...QUICK, schedule: { ...QUICK.schedule, settings } };
    let missing = [...points];
    for (let seed = 2; seed <= 8 && missing.length > 0; seed++) {
      const { violation, marks } = await runSeed(
        byName(SCENARIOS, name),
        `${seed}`,
        drain,
        options,
      );
      assert.is(violation?.text, undefined);
      missing = missing.filter((point) => !marks.has(point));
    }
    assert.equal(missing, []);
  });
}

test.run();
