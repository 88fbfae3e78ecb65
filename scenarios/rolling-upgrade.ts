import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/** Nodes are upgraded and rolled back one by one. The level rises after the last upgrade. */
export const rollingUpgrade: Scenario = {
  ...bank,
  name: "rolling-upgrade",
  summary: "nodes are upgraded and rolled back one by one under a bank load",
  weight: 1,
  workload: { ...bank.workload, oldClients: 1 },
  cluster: { stores: [3, 4], members: [1, 3, 3], replicas: [3] },
  faults: [
    { type: "upgrade", chance: CHANCE, steady: true, every: [300, 2000], lasts: [50, 600] },
    { type: "drain_store", chance: 400_000, every: [3000, 8000], lasts: [1000, 4000] },
    ...bank.faults.filter(({ type }) =>
      ["crash", "partition", "hold", "transfer_leader"].includes(type),
    ),
  ],
  extreme: ["placementCheckpointEntries", "catalogChunkBytes"],
};

/** Slower, and with a light load, so that nodes of both builds also hold idle and empty regions. */
export const mixedLevels: Scenario = {
  ...rollingUpgrade,
  name: "mixed-levels",
  summary: "old and new builds run side by side for long, under a light raw load",
  weight: 1,
  workload: { ...WORKLOAD, oldClients: 1, thinkMs: 1000 },
  faults: [
    { type: "upgrade", chance: CHANCE, steady: true, every: [1000, 6000], lasts: [50, 600] },
    ...rollingUpgrade.faults.slice(1),
  ],
  safetyMs: 45_000,
};
