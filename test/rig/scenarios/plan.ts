/**
 * Which runs `npm test -- long/scenarios` makes of a scenario. They do not depend on the machine.
 */
import type { Summary } from "../../../sim/frontends/batch/summary.ts";
import type { Seeds } from "../../../sim/frontends/campaign/plan.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { supportedOptions } from "../../../sim/runs/supported-options.ts";

export const USES = ["own", "least", "greatest", "debugger"] as const;
export type Use = (typeof USES)[number];

type Outcome = Pick<Summary, "passed" | "events">;

/** The extreme numbers of stores that `uses` asks for, unless all its own runs have that number. */
export function sizesOf(scenario: Scenario, uses: readonly Use[]): readonly number[] {
  const { cluster, variants } = scenario;
  const isOwn = (size: number): boolean =>
    variants === undefined && cluster.stores.every((count) => count === size);
  const sizes = (supportedOptions(scenario).stores || []).filter(
    (size, i) =>
      uses.includes(i === 0 ? "least" : "greatest") && !(uses.includes("own") && isOwn(size)),
  );
  return [...new Set(sizes)];
}

/**
 * Runs the seeds. With `maxEvents` they run in turn, until they have had that many events or one
 * has failed. So a scenario with long runs gets fewer seeds, and at least one.
 */
export async function runSeeds(
  { first, last }: Seeds,
  run: (seed: number) => Promise<Outcome>,
  maxEvents?: number,
): Promise<void> {
  if (maxEvents === undefined) {
    await Promise.all(Array.from({ length: last - first + 1 }, (_, i) => run(first + i)));
    return;
  }
  let total = 0;
  for (let seed = first; seed <= last && total < maxEvents; seed++) {
    const { passed, events } = await run(seed);
    if (!passed) return;
    total += events;
  }
}
