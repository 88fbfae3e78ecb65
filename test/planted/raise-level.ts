/**
 * `npm run planted -- --raise-level`: records the schedules of earlier feature levels again, at the
 * current level and configuration. The old schedule stays unless the same check catches the bug and
 * the correct engine passes.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { DEFAULT_SETTINGS } from "../../engine/placement/policy/settings.ts";
import type { ScheduleFile } from "../../sim/schedule-file.ts";
import type { PlantedBug } from "./bug.ts";
import { fileOf, keptOf } from "./kept.ts";
import type { Options } from "./options.ts";
import { planting } from "./plant.ts";
import { search } from "./refresh.ts";
import { keepFirstFailing, variationOf } from "./variations.ts";

/** These stay at their level, to test that old schedules replay. */
export const COMPATIBILITY: readonly string[] = ["C01", "R17", "T20", "M03", "X01"];

const DEFAULT_VARIATIONS = 4;

/** Settings that users can choose, and under which PD and the stores do as little as they did. */
const QUIET = {
  schedulers: false,
  rawBorders: true,
  mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"],
};

export const levelOf = ({ schedule }: ScheduleFile): number =>
  Number(schedule.settings?.["featureLevel"] ?? LATEST_LEVEL);

/** The old schedule at the current level, then its variations; each also with `QUIET` settings. */
export function candidatesOf(old: ScheduleFile, variations: number): readonly ScheduleFile[] {
  const { featureLevel: _, ...settings } = old.schedule.settings ?? {};
  const merges = old.schedule.strikes.some(({ strike }) => strike.type === "merge_region");
  const choices = merges ? [{}, { schedulers: false }] : [{}, QUIET];
  return Array.from({ length: variations + 1 }, (_, nth) =>
    choices.map((more) => {
      const file = { ...old, schedule: { ...old.schedule, settings: { ...more, ...settings } } };
      return nth === 0 ? file : variationOf(file, nth);
    }),
  ).flat();
}

/** Says what became of the bug's schedule, if it is of an earlier level. */
export async function raiseLevel(
  root: string,
  bug: PlantedBug,
  options: Options,
): Promise<string | undefined> {
  const old = keptOf(root, bug);
  if (old === undefined || levelOf(old) === LATEST_LEVEL) return undefined;
  const stays = `stays at level ${levelOf(old)}`;
  if (COMPATIBILITY.includes(bug.id)) return `${stays} as a compatibility test`;
  const { raiseLevel: given, cpu } = options;
  const candidates = candidatesOf(old, typeof given === "number" ? given : DEFAULT_VARIATIONS);
  const raise = async (copy: string): Promise<string> => {
    const tries = await keepFirstFailing(root, copy, bug, candidates);
    if (tries !== undefined) return `raised to level ${LATEST_LEVEL} by try ${tries}`;
    if (cpu !== Infinity) {
      const bytes = readFileSync(fileOf(root, bug));
      await search(root, copy, bug, options, true);
      const found = keptOf(root, bug)!;
      if (levelOf(found) === LATEST_LEVEL && found.check === old.check)
        return `raised to level ${LATEST_LEVEL} by seed ${found.seed}`;
      writeFileSync(fileOf(root, bug), bytes);
    }
    return `${stays}: nothing at level ${LATEST_LEVEL} violates ${old.check}`;
  };
  // Only a known check is accepted, so an outdated edit cannot count as caught.
  return planting(root, bug, raise, false);
}
