/** Variations of a kept schedule, and the search among them for one that shows its bug. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeSchedule, type ScheduleFile } from "../../sim/schedule-file.ts";
import { play } from "../sim/playing.ts";
import type { PlantedBug } from "./bug.ts";
import { startHelper } from "./child.ts";
import { fileOf } from "./kept.ts";
import type { Replayed } from "./replay.ts";

/**
 * Keeps the first candidate that violates its check in `copy`, which has the bug, and passes
 * without the bug. Returns how many were tried, if one was kept.
 */
export async function keepFirstFailing(
  root: string,
  copy: string,
  bug: PlantedBug,
  candidates: readonly ScheduleFile[],
): Promise<number | undefined> {
  const player = startHelper<ScheduleFile, Replayed>(join(copy, "dist/test/planted/replay.js"));
  try {
    for (const [i, file] of candidates.entries()) {
      const { check, text = "" } = await player.ask(file);
      if (check !== file.check || (await play(file)) !== undefined) continue;
      writeFileSync(fileOf(root, bug), encodeSchedule({ ...file, text }));
      return i + 1;
    }
    return undefined;
  } finally {
    player.end();
  }
}

/** Alternates between another seed, and the same seed with all times moved by 1 ms to 1 s. */
export function variationOf(file: ScheduleFile, nth: number): ScheduleFile {
  if (nth % 2 === 0) return { ...file, seed: String(nth / 2) };
  const byUs = Math.ceil(nth / 4) ** 3 * (nth % 4 === 1 ? 1000 : -1000);
  const move = <T extends { readonly atUs: number }>(one: T): T => ({
    ...one,
    atUs: Math.max(0, one.atUs + byUs),
  });
  const { strikes, operations, safetyUs } = file.schedule;
  const moved = {
    strikes: strikes.map(move),
    operations: operations.map(move),
    safetyUs: safetyUs === undefined ? undefined : Math.max(0, safetyUs + byUs),
  };
  return { ...file, schedule: { ...file.schedule, ...moved } };
}
