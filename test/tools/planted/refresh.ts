/**
 * `npm run planted -- --refresh`: records a kept schedule again on today's engine. It tries first
 * the seeds of a part, whose schedules are the cheapest to replay; then the schedule itself and its
 * variations, which need no shrinking; then its whole run; then new seeds.
 */
import { PART_SCENARIOS } from "../../../scenarios/parts.ts";
import type { ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import type { Player } from "./engines.ts";
import { CANARIES, keep, keepShrunk, keptOf, wholeRunOf } from "./kept.ts";
import type { Options } from "./options.ts";
import { planting } from "./plant.ts";
import { variationsOf } from "./variations.ts";

type Run = Pick<ScheduleFile, "scenario" | "seed">;

const DEFAULT_SHRINK_RUNS = 30;
const DEFAULT_CPU_SECONDS = 120;
/**
 * Shares of the CPU time after which a part's seeds end, after which variations end, and after
 * which any check may catch the bug.
 */
const PART_SHARE = 0.15;
const VARIATIONS_SHARE = 0.4;
const SAME_CHECK_SHARE = 0.8;

/** Returns why the bug still has no failing schedule, or undefined if it has one. */
export async function refresh(
  root: string,
  bug: PlantedBug,
  withBug: Player,
  { cpu, seeds = BUDGETS[bug.tier], runs = DEFAULT_SHRINK_RUNS }: Options,
): Promise<string | undefined> {
  const budget = cpu === Infinity ? DEFAULT_CPU_SECONDS : cpu;
  const old = keptOf(root, bug);
  let spent = 0;
  const attempt = async (candidate: ScheduleFile): Promise<ScheduleFile> => {
    const { file, cpuSeconds } = await withBug(candidate);
    spent += cpuSeconds;
    if (file.check === "" && file.text !== "") console.error(`${bug.id}: ${file.text}`);
    return file;
  };
  const search = async (among: Iterable<Run>, check: string, share: number): Promise<boolean> => {
    for (const run of among) {
      if (spent > budget * share) break;
      const file = await attempt(wholeRunOf({ ...run, check }));
      if (file.check === "" || (check !== "" && file.check !== check)) continue;
      // A replay does not check types, and an outdated edit can cause any other failure.
      if (file.check !== old?.check) await planting(root, bug, () => Promise.resolve());
      if (await keepShrunk(root, bug, withBug, file, runs)) return true;
    }
    return false;
  };
  const canary = CANARIES.find(([, id]) => id === bug.id)?.[0];
  if (canary !== undefined) {
    const clusters = bug.scenarios.filter((scenario) => !isPart(scenario));
    const isKept = await search(seedsOf(clusters, seeds), canary, 1);
    return isKept ? undefined : `no seed violates ${canary}; raise --cpu or --seeds`;
  }
  const parts = old !== undefined && isPart(old.scenario) ? [] : bug.scenarios.filter(isPart);
  if (await search(seedsOf(parts, seeds), "", PART_SHARE)) return undefined;
  for (const candidate of old === undefined ? [] : variationsOf(old)) {
    const file = await attempt(candidate);
    if (file.check === candidate.check && (await keep(root, bug, file))) return undefined;
    if (spent > budget * VARIATIONS_SHARE) break;
  }
  const whole = (): Iterable<Run> => wholeRuns(bug, old, seeds);
  if (old !== undefined && (await search(whole(), old.check, SAME_CHECK_SHARE))) return undefined;
  if (await search(whole(), "", 1)) return undefined;
  return "no seed fails within the limits; raise --cpu or --seeds";
}

function* wholeRuns(bug: PlantedBug, old: ScheduleFile | undefined, seeds: number): Iterable<Run> {
  if (old !== undefined) yield old;
  yield* seedsOf(bug.scenarios, seeds);
}

function* seedsOf(scenarios: readonly string[], seeds: number): Iterable<Run> {
  for (let i = 0; i < seeds && scenarios.length > 0; i++)
    yield { scenario: scenarios[i % scenarios.length]!, seed: String(i + 1) };
}

const isPart = (scenario: string): boolean => PART_SCENARIOS.some(({ name }) => name === scenario);
