/** The numbers of a schedule, each made round: whole seconds rather than microseconds. */
import type { Schedule } from "../../base/decisions/schedule.ts";

/** From coarse to fine, in microseconds. */
const GRAINS: readonly number[] = [1_000_000, 100_000, 10_000, 1000];

const NUMBERS = [
  ["strikes", "atUs"],
  ["strikes", "lastsUs"],
  ["operations", "atUs"],
  ["fates", "delays"],
] as const;

/**
 * Schedules whose number at place `at` is rounder, the roundest first; undefined behind the last
 * place. Places are counted through `NUMBERS`.
 */
export function roundings(schedule: Schedule, at: number): readonly Schedule[] | undefined {
  let place = at;
  for (const [list, field] of NUMBERS) {
    const items: readonly object[] = schedule[list];
    const item = items[place];
    if (item !== undefined) {
      const numbers = Reflect.get(item, field) as number | readonly number[];
      return rounded([numbers].flat()).map((all) => {
        const changed = { ...item, [field]: Array.isArray(numbers) ? all : all[0] };
        return { ...schedule, [list]: items.with(place, changed) };
      });
    }
    place -= items.length;
  }
  return undefined;
}

/** Rounds `all` to each grain that changes some of the numbers, the coarsest grain first. */
const rounded = (all: readonly number[]): readonly number[][] =>
  GRAINS.filter(
    (grain) => all.some((us) => us % grain !== 0) && all.every((us) => us >= grain / 2),
  ).map((grain) => all.map((us) => round(us, grain)));

const round = (us: number, grain: number): number => Math.max(1, Math.round(us / grain) * grain);
