/** The budgets of I/O, messages and requests (docs/design/simulator.md#cost). */
import { watchFailures } from "../sim/checkers/failures.ts";
import { watchIoCounts } from "../sim/checkers/io-counts.ts";
import { watchReadWork } from "../sim/checkers/read-work.ts";
import { costPart } from "../sim/parts/cost/cost.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { partScenario } from "./parts.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

const costScenario = (name: string, gigabytes: number): Scenario => ({
  ...partScenario(
    name,
    1,
    `loads, reads, GC, a move and backups of a scaled ${gigabytes} GB, each within its budget; not part of "all"`,
    (world) => costPart(world, gigabytes),
  ),
  cluster: { stores: [4], members: [1], replicas: [3] },
  // The phase `move` replaces the third store with the fourth.
  supports: { stores: [4, MAX_STORES] },
  knobs: { productionTimers: true, byReference: false },
  timing: { cpuFactor: 1, readUs: 100, pageCachePercent: 0 },
  checkers: [watchFailures, watchReadWork, watchIoCounts],
  runsOnlyByName: true,
});

export const COST_SCENARIOS: readonly Scenario[] = [
  costScenario("cost", 1),
  costScenario("cost-tenfold", 10),
];
