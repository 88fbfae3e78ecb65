/**
 * `rutile/sim/fast-check`: worlds for property tests. Apart from `rutile/sim`, which needs no
 * fast-check.
 */
import fc from "fast-check";
import { FAULT_NAMES, type FaultName } from "../../sim/simulation/faults.ts";
import type { SimulationOptions } from "../../sim/simulation/options.ts";
import { SimulationError } from "./index.ts";
import { warnUnknownOptions } from "./unknown-options.ts";

export interface ScenarioConstraints {
  /** Which faults there may be; all where it is not given. */
  readonly faults?: readonly FaultName[];
  /** Most of them at once; 3 where it is not given, as many at once hide what few would show. */
  readonly maxFaults?: number;
  /** Most stores; 5 where it is not given. */
  readonly maxStores?: number;
}

/**
 * An arbitrary of `simulate`'s options. It shrinks to fewer faults, a smaller cluster and usual
 * settings; the seed stays, since another one would be another story and no smaller.
 */
export function arbitraryScenario({
  faults = FAULT_NAMES,
  maxFaults = 3,
  maxStores = 5,
  ...unknown
}: ScenarioConstraints = {}): fc.Arbitrary<Required<Pick<SimulationOptions, Drawn>>> {
  warnUnknownOptions("arbitraryScenario()", unknown, ["faults", "maxFaults", "maxStores"]);
  return fc.record({
    seed: fc.noShrink(fc.nat()),
    faults: fc.subarray([...faults], { maxLength: Math.min(maxFaults, faults.length) }),
    stores: fc.integer({ min: Math.min(3, maxStores), max: maxStores }),
    members: fc.constantFrom(1, 3),
    settings: fc.constantFrom("usual", "drawn"),
  });
}

type Drawn = "seed" | "faults" | "stores" | "members" | "settings";

/**
 * The `asyncReporter` of an `fc.assert`: reports as usual, but of a simulation that has failed with
 * as few faults as will do (`SimulationError.shrink`). fast-check itself can only leave out kinds.
 */
export async function shrinkFaults<Ts>(run: fc.RunDetails<Ts>): Promise<void> {
  if (!run.failed) return;
  const { errorInstance: error } = run;
  const cause = error instanceof SimulationError ? await error.shrink() : error;
  throw new Error(await fc.asyncDefaultReportMessage(run), { cause });
}
