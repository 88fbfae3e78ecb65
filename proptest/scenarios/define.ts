/** Apart from `compile.ts`, so that the package needs no declarations of the workloads. */
import type { ScenarioDefinition } from "../../sim/frontends/custom/definition.ts";
import { compileScenario } from "./compile.ts";

/**
 * Checks a scenario and returns it, to be the default export of a file for `rutile sim`. Throws a
 * `TypeError` that names the first wrong field.
 */
export function defineScenario<State = undefined>(
  definition: ScenarioDefinition<State>,
): ScenarioDefinition<State> {
  compileScenario(definition);
  return definition;
}
