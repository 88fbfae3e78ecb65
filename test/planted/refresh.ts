/**
 * `npm run planted -- --refresh`: replaces the kept schedules that no longer fail after a change of
 * the engine. It tries the cheapest source first: the old schedule with other timing, which needs
 * no shrinking; then the seeds that caught the bug before; then new seeds.
 */
import { BUDGETS, type PlantedBug } from "./bug.ts";
import type { Hunt } from "./hunt.ts";
import { startHunter } from "./hunting.ts";
import { keep, keptOf, replayKept } from "./kept.ts";
import type { Options } from "./options.ts";
import { planting } from "./plant.ts";
import { readHunts } from "./record.ts";
import { reportAlarms } from "./report.ts";
import { keepFirstFailing, variationOf } from "./variations.ts";

const VARIATIONS = 40;
const DEFAULT_SHRINK_RUNS = 60;
const DEFAULT_CPU_SECONDS = 120;

/** Returns why the bug still has no failing schedule, or undefined if it has one. */
export async function refresh(
  root: string,
  bug: PlantedBug,
  options: Options,
): Promise<string | undefined> {
  const problem = await replayKept(root, bug);
  if (problem === undefined) return undefined;
  console.log(`${bug.id}: ${problem}; searching`);
  await planting(root, bug, async (copy) => {
    if (!(await retime(root, copy, bug))) await search(root, copy, bug, options);
  });
  return replayKept(root, bug);
}

async function retime(root: string, copy: string, bug: PlantedBug): Promise<boolean> {
  const kept = keptOf(root, bug);
  if (kept === undefined) return false;
  const variations = Array.from({ length: VARIATIONS }, (_, i) => variationOf(kept, i + 1));
  const nth = await keepFirstFailing(root, copy, bug, variations);
  if (nth !== undefined) console.log(`${bug.id}: kept variation ${nth} of the old schedule`);
  return nth !== undefined;
}

/** With `replaces`, what it finds is kept even if the old schedule is smaller. */
export async function search(
  root: string,
  copy: string,
  bug: PlantedBug,
  options: Options,
  replaces = false,
): Promise<void> {
  const { cpu, seeds = BUDGETS[bug.tier], runs = DEFAULT_SHRINK_RUNS } = options;
  const common = {
    original: root,
    done: 0,
    warmUp: 0,
    cpuSeconds: cpu === Infinity ? DEFAULT_CPU_SECONDS : cpu,
  };
  const kept = keptOf(root, bug);
  const recorded = readHunts(root).flatMap((one) => (one.bug === bug.id ? (one.caught ?? []) : []));
  // Seeds that violated the same check come first: tests name the check of some bugs.
  const known = [...(kept === undefined ? [] : [kept]), ...recorded].sort(
    (a, b) => Number(b.check === kept?.check) - Number(a.check === kept?.check),
  );
  const hunts: readonly Hunt[] = [
    ...known.map(({ scenario, seed }) => ({
      ...common,
      scenarios: [scenario],
      first: Number(seed),
      seeds: 1,
    })),
    { ...common, scenarios: bug.scenarios, first: 1, seeds },
  ];
  const hunter = startHunter(copy);
  try {
    for (const hunt of hunts) {
      const hunted = await hunter.ask(hunt);
      reportAlarms(hunted);
      if (hunted.caught !== undefined)
        return console.log(await keep(copy, root, bug, hunted.caught, runs, replaces));
    }
    console.log(`${bug.id}: no seed fails within the limits; raise --cpu or --seeds`);
  } finally {
    hunter.end();
  }
}
