/**
 * `npm run planted -- --refresh`: records a kept schedule again on today's engine. It tries the
 * cheapest source first: the schedule itself and its variations, which need no shrinking; then the
 * seeds that caught the bug before; then new seeds.
 */
import type { ScheduleFile } from "../../sim/runs/schedule-file.ts";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import type { Player } from "./engines.ts";
import { keep, keptOf, wholeRunOf } from "./kept.ts";
import type { Options } from "./options.ts";
import { planting } from "./plant.ts";
import { readHunts } from "./record.ts";
import { variationsOf } from "./variations.ts";

const DEFAULT_SHRINK_RUNS = 30;
const DEFAULT_CPU_SECONDS = 120;
/**
 * Parts of the CPU time after which variations end, and after which any check may catch the bug.
 */
const VARIATIONS_SHARE = 0.3;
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
  for (const candidate of old === undefined ? [] : variationsOf(old)) {
    const file = await attempt(candidate);
    if (file.check === candidate.check && (await keep(root, bug, file))) return undefined;
    if (spent > budget * VARIATIONS_SHARE) break;
  }
  const search = async (check: string, untilSpent: number): Promise<boolean> => {
    for (const run of wholeRuns(root, bug, old, seeds)) {
      if (spent > untilSpent) break;
      const file = await attempt(wholeRunOf({ ...run, check }));
      if (file.check === "" || (check !== "" && file.check !== check)) continue;
      // A replay does not check types, and an outdated edit can cause any other failure.
      if (file.check !== old?.check) await planting(root, bug, () => Promise.resolve());
      const shrunk = (await withBug(file, runs)).file;
      if ((await keep(root, bug, shrunk)) || (await keep(root, bug, file))) return true;
    }
    return false;
  };
  if (old !== undefined && (await search(old.check, budget * SAME_CHECK_SHARE))) return undefined;
  if (await search("", budget)) return undefined;
  return "no seed fails within the limits; raise --cpu or --seeds";
}

function* wholeRuns(
  root: string,
  bug: PlantedBug,
  old: ScheduleFile | undefined,
  seeds: number,
): Iterable<Pick<ScheduleFile, "scenario" | "seed">> {
  if (old !== undefined) yield old;
  yield* readHunts(root)
    .flatMap((one) => (one.bug === bug.id ? (one.caught ?? []) : []))
    .slice(-2);
  for (let i = 0; i < seeds; i++)
    yield { scenario: bug.scenarios[i % bug.scenarios.length]!, seed: String(i + 1) };
}
