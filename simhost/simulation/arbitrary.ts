/**
 * `rutile/sim/fast-check`: arbitraries for property tests. Separate, so that `rutile/sim` does not
 * need fast-check.
 */
import fc from "fast-check";
import { FAULT_NAMES, type FaultName } from "../../sim/frontends/simulation/faults.ts";
import type { CompleteOptions } from "../../sim/frontends/simulation/options.ts";
import { SimulationError } from "./index.ts";
import { warnUnknownOptions } from "./unknown-options.ts";

export interface ScenarioConstraints {
  /** Allowed faults. Default: all. */
  readonly faults?: readonly FaultName[] | undefined;
  /** Maximum kinds of fault per run. Default: 3, because many faults mask each other. */
  readonly maxFaults?: number | undefined;
  /** Maximum number of stores. Default: 5. */
  readonly maxStores?: number | undefined;
}

/**
 * An arbitrary of `simulate`'s options. It shrinks to fewer faults, a smaller cluster and default
 * settings. The seed is not shrunk: a smaller seed is not a simpler run.
 */
export function arbitraryScenario({
  faults = FAULT_NAMES,
  maxFaults = 3,
  maxStores = 5,
  ...unknown
}: ScenarioConstraints = {}): fc.Arbitrary<Pick<CompleteOptions, Drawn>> {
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
 * An `asyncReporter` for `fc.assert` that removes single fault events (`SimulationError.shrink`)
 * before reporting. fast-check can only remove whole kinds.
 */
export async function shrinkFaults<Ts>(run: fc.RunDetails<Ts>): Promise<void> {
  if (!run.failed) return;
  const { errorInstance: error } = run;
  const cause = error instanceof SimulationError ? await error.shrink() : error;
  throw new Error(await fc.asyncDefaultReportMessage(run), { cause });
}
