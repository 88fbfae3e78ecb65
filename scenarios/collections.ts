/** The indexes of collections, with production's settings. */
import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { CHANCE, LATE_TRANSACTION_CALLS, SERVER_CRASHES, STORE_PARTITIONS } from "./common.ts";

const CLIENTS = { users: 3, operators: 2 };

export const collections: Scenario = {
  name: "collections",
  summary: "releases of a collection write side by side, while indexes are built and dropped",
  weight: 25,
  cluster: { stores: [1, 1, 1, 3], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, collections: CLIENTS, thinkMs: 75 },
  faults: [
    { type: "crash_client", chance: 600_000, every: [300, 2000], lasts: [1, 1] },
    { type: "transfer_leader", chance: 500_000, every: [500, 2000], lasts: [1, 1] },
    { type: "merge_region", chance: CHANCE, every: [500, 2000], lasts: [1, 1] },
    { ...LATE_TRANSACTION_CALLS, chance: 500_000, every: [1500, 4000], lasts: [300, 1500] },
    { ...SERVER_CRASHES, chance: 300_000, every: [2000, 5000], lasts: [50, 500] },
    { ...STORE_PARTITIONS, chance: 200_000, every: [2000, 5000], lasts: [200, 1200] },
  ],
  network: "calm",
  // A drop waits for two leases of one second each, and a build for one.
  safetyMs: 4500,
  livenessMs: 60_000,
  settings: "usual",
  extreme: [],
  variants: [
    { name: "", weight: 10, change: (scenario) => scenario },
    { name: "any network", weight: 1, change: (scenario) => ({ ...scenario, network: "any" }) },
    {
      name: "large",
      weight: 1,
      change: (scenario) => ({
        ...scenario,
        workload: { ...scenario.workload, collections: { ...CLIENTS, isLarge: true } },
      }),
    },
    {
      name: "edge cases",
      weight: 2,
      change: (scenario) => ({
        ...scenario,
        workload: { ...scenario.workload, collections: { ...CLIENTS, hasEdgeCases: true } },
        faults: [],
        // Each edge case begins at once, and the run waits for its end.
        safetyMs: 200,
      }),
    },
  ],
};
