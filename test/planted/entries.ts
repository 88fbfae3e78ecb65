/** Hunts for tests of what is made of them. */
import { BUGS } from "./bugs.ts";
import type { PlantedBug } from "./bug.ts";
import type { Entry } from "./record.ts";

export function bugCalled(id: string): PlantedBug {
  const bug = BUGS.find((one) => one.id === id);
  if (bug === undefined) throw new Error(`there is no bug ${id}`);
  return bug;
}

/** A hunt that has caught the bug after so many seeds, and as many seconds. */
export const caughtAfter = (seeds: number, rest: Partial<Entry> = {}): Entry => ({
  bug: "R01",
  first: 1,
  build: "2026-01-01 abc",
  seeds,
  cpuSeconds: seeds,
  caught: { scenario: "calm", seed: String(seeds), check: "answers" },
  falseAlarms: [],
  ...rest,
});

/** One that has caught nothing yet. */
export const inVain = (seeds: number, rest: Partial<Entry> = {}): Entry => ({
  ...caughtAfter(seeds, rest),
  caught: undefined,
});
