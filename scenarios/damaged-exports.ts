/** The only copy of transactional data, as in an embedded database. */
import { CHECKERS } from "../sim/checkers/registry.ts";
import { watchSalvage } from "../sim/checkers/salvage.ts";
import { countCoverage } from "../sim/checkers/search/count-coverage.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";

export const damagedExports: Scenario = {
  ...bank,
  name: "damaged-exports",
  summary: "a bank runs on one store, which is then exported with a bad byte in each table in turn",
  weight: 13,
  cluster: { stores: [1], members: [1], replicas: [1] },
  faults: [],
  knobs: { memtableBytes: 2048 },
  safetyMs: 2000,
  checkers: [...CHECKERS, countCoverage, watchSalvage],
  supports: { stores: [1, 1] },
};
