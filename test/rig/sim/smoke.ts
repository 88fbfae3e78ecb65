/** The runs by which determinism is proved: every scenario, shortened, on a few seeds. */
import { setImmediate } from "node:timers/promises";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { runSeed, type RunResult } from "../../../sim/run.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";

/** Short enough to run three times in the tests, long enough for splits, crashes and elections. */
export const SAFETY_MS = 3000;
const SEEDS: readonly string[] = ["1"];

export interface Smoke {
  readonly scenario: Scenario;
  readonly seed: string;
}

function shortened({ workload, ...scenario }: Scenario): Scenario {
  const fewer = workload.regions === undefined ? workload : { ...workload, regions: 8 };
  return { ...scenario, workload: fewer, safetyMs: SAFETY_MS };
}

export const SMOKES: readonly Smoke[] = SCENARIOS.flatMap((scenario) =>
  SEEDS.map((seed) => ({ scenario: shortened(scenario), seed })),
);

/** Taken out of its module before `withoutAmbience` sets a trap there. */
const drain = setImmediate;

export const runSmoke = ({ scenario, seed }: Smoke, recorded = true): Promise<RunResult> =>
  runSeed(scenario, seed, drain, { ...DEFAULT_OPTIONS, recorded });
