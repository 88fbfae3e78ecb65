/** The options that a scenario supports. `npm test -- long/scenarios` runs it at their limits. */
import type { Scenario, SupportedOptions } from "./scenario.ts";

export const MAX_STORES = 9;

/** By default, a scenario needs the stores that its faults name and that its workload asks for. */
export function supportedOptions(scenario: Scenario): SupportedOptions {
  const { cluster, workload, faultRules = [], part, supports } = scenario;
  const targeted = faultRules.flatMap(({ targets }) =>
    targets.map((target) => Number(/^store (\d+)$/.exec(target)?.[1] ?? 1)),
  );
  const { replicaCounts = [] } = workload;
  const replicas = replicaCounts.length === 0 ? 1 : Math.min(...replicaCounts);
  const hasStores = cluster.stores.some((count) => count > 0);
  return {
    stores: hasStores && [Math.max(replicas, ...targeted), MAX_STORES],
    duration: part === undefined,
    debugger: true,
    ...supports,
  };
}

/** The scenario's range of stores as text, if `count` is outside it. */
export function exceededRange(scenario: Scenario, count: number | undefined): string | undefined {
  const { stores } = supportedOptions(scenario);
  if (stores === false || count === undefined) return undefined;
  return count < stores[0] || count > stores[1] ? stores.join(" to ") : undefined;
}
