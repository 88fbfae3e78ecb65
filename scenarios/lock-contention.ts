import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, SERVER_CRASHES } from "./common.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

/** No fault stops the clients, so locks and waiters exist at every transfer, split and merge. */
export const lockContention: Scenario = {
  name: "lock-contention",
  summary:
    "pessimistic transactions wait and deadlock while leaders move and regions split and merge",
  weight: 2,
  cluster: { stores: [3, 4], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, bank: 4, sharedLockers: 5, lockResolvers: 1, thinkMs: 30, splits: 6 },
  faults: [
    { type: "transfer_leader", chance: CHANCE, every: [100, 700], lasts: [1, 1], steady: true },
    { type: "merge_region", chance: 600_000, every: [1000, 3000], lasts: [1, 1], steady: true },
    {
      type: "slow_disk",
      of: "any",
      times: [30, 100],
      chance: CHANCE,
      every: [200, 800],
      lasts: [1000, 3000],
      steady: true,
    },
    { type: "hold", types: ["detector"], chance: 500_000, every: [1000, 3000], lasts: [100, 800] },
  ],
  network: "calm",
  safetyMs: 8000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: ["batchBytes", "readSliceWork"],
  knobs: { slots: 3, resolveMs: 100 },
  buggify: true,
};

export const mixedModes: Scenario = {
  name: "mixed-modes",
  summary: "without faults, transactions of all modes contend, and clients die with locks",
  weight: 20,
  cluster: { stores: [1, 3], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, contenders: 6, deadClients: 2, thinkMs: 20 },
  faults: [],
  network: "calm",
  safetyMs: 6000,
  livenessMs: 20_000,
  settings: "usual",
  extreme: [],
};

export const crashedWorkers: Scenario = {
  ...mixedModes,
  name: "crashed-workers",
  summary: "calls with default options wait for dead clients' locks, and claim from one queue",
  weight: 11,
  workload: { ...NO_WORKLOAD, crashedWorkers: 3, thinkMs: 20 },
  safetyMs: 2000,
  livenessMs: 120_000,
  variants: [
    { name: "", weight: 4, change: (scenario) => scenario },
    // A call may then fail, but the waits must end and leave no lock.
    {
      name: "faults",
      weight: 1,
      change: (scenario) => ({
        ...scenario,
        workload: { ...scenario.workload, splits: 2 },
        faults: [
          { ...SERVER_CRASHES, chance: CHANCE, every: [1000, 3000], steady: true },
          { type: "transfer_leader", chance: CHANCE, every: [300, 2000], lasts: [1, 1] },
        ],
        features: ["planned stops"],
        safetyMs: 5000,
      }),
    },
  ],
};
