import type { Scenario } from "../sim/runs/scenario.ts";
import { merges } from "./merges.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const ingestion: Scenario = {
  ...merges,
  name: "ingestion",
  summary: "indexes are ingested while regions split, merge and move, and stores and disks fail",
  weight: 1,
  workload: { ...NO_WORKLOAD, bank: 1, importers: 3, thinkMs: 150, splits: 4 },
  faults: [
    ...merges.faults,
    { type: "full_disk", of: "any", chance: 200_000, every: [2000, 8000], lasts: [200, 2000] },
    { type: "failing_disk", of: "any", chance: 200_000, every: [2000, 8000], lasts: [50, 500] },
  ],
  network: "calm",
  safetyMs: 12_000,
};

export const tableIngestion: Scenario = {
  ...ingestion,
  name: "table-ingestion",
  summary: "uploads and restores are ingested as tables under the faults of `ingestion`",
  weight: 2,
  workload: { ...ingestion.workload, importers: 2, backups: 1 },
  extreme: [...ingestion.extreme, "ingestBytes"],
};
