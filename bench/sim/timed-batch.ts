/** Runs seeds of a build until a processor time is used up. Arguments: root, scenarios, seconds. */
import { join } from "node:path";
import { setImmediate as drain } from "node:timers/promises";
import { pathToFileURL } from "node:url";

export interface Totals {
  readonly cpuSeconds: number;
  readonly seeds: number;
  readonly events: number;
  readonly faults: number;
  readonly succeeded: number;
  /** Acknowledged commits in the histories that the isolation checkers have accepted. */
  readonly committed: number;
  /** The sum over runs of the coverage points that each has reached. */
  readonly pointsOfRuns: number;
  /** Distinct coverage points and abstract states. */
  readonly points: number;
  readonly states: number;
  readonly failed: readonly string[];
}

const COMMIT_MODE = /(optimistic|pessimistic) (two-phase|async|one-phase)/;

const [root = "", names = "", seconds] = process.argv.slice(2);
const load = (file: string): Promise<unknown> => import(pathToFileURL(join(root, file)).href);
const { runSeed } = (await load("dist/sim/run.js")) as typeof import("../../sim/run.ts");
const { DEFAULT_OPTIONS } = (await load(
  "dist/sim/build.js",
)) as typeof import("../../sim/build.ts");
const { SCENARIOS } = (await load(
  "dist/scenarios/index.js",
)) as typeof import("../../scenarios/index.ts");
const scenarios = names.split(",").map((name) => {
  const scenario = SCENARIOS.find((one) => one.name === name);
  if (scenario === undefined) throw new Error(`${root} has no scenario ${name}`);
  return scenario;
});

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

const sums = { seeds: 0, events: 0, faults: 0, succeeded: 0, committed: 0, pointsOfRuns: 0 };
const points = new Set<string>();
const states = new Set<number>();
const failed: string[] = [];
// Every scenario gets the same number of seeds.
while (cpuSeconds() < Number(seconds) || sums.seeds % scenarios.length > 0) {
  const scenario = scenarios[sums.seeds % scenarios.length]!;
  const seed = 1 + Math.floor(sums.seeds / scenarios.length);
  sums.seeds += 1;
  const run = await runSeed(scenario, String(seed), drain, {
    ...DEFAULT_OPTIONS,
    novelty: true,
  });
  sums.events += run.events;
  sums.faults += run.lines.filter(({ topic }) => topic === "fault").length;
  sums.succeeded += run.progress.succeeded;
  if (run.violation === undefined && run.checks.has("isolation by data"))
    for (const [kind, { ok }] of run.operations) if (COMMIT_MODE.test(kind)) sums.committed += ok;
  sums.pointsOfRuns += run.marks.size;
  for (const point of run.marks.keys()) points.add(point);
  for (const state of run.novelty.keys()) states.add(state);
  if (run.violation !== undefined) failed.push(`${run.scenario} ${run.seed}`);
}
const totals: Totals = {
  ...sums,
  cpuSeconds: cpuSeconds(),
  points: points.size,
  states: states.size,
  failed,
};
process.send?.(totals);
