/** Variants of a scenario. A seed draws one as its setting `variant`. */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import { pickWeighted } from "../base/random.ts";
import type { Scenario } from "./scenario.ts";

/** The scenario is as written in a schedule that names no variant. */
export function withDrawnVariant(decisions: Decisions, scenario: Scenario): Scenario {
  const { variants } = scenario;
  if (variants === undefined) return scenario;
  const weighted = variants.map(({ weight, name }) => [weight, name] as const);
  const drawn = pickWeighted(seededDraws(decisions, "knob/variant"), weighted);
  const name = settle<string>(decisions, "variant", drawn, "");
  return variants.find((one) => one.name === name)?.change(scenario) ?? scenario;
}
