import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { SERVER_CRASHES, SERVER_PARTITIONS, WORKLOAD } from "./common.ts";
import { withForeignFaults } from "./swarm.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { withEarlyLoadSplits } from "../sim/runs/swarm-features.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

export const balancing: Scenario = {
  ...bank,
  name: "balancing",
  summary:
    "schedulers and an administrator move the regions of a bank while stores fail or slow down",
  weight: 1,
  cluster: { stores: [4, 5, 6], members: [1, 3], replicas: [3] },
  faults: [
    ...bank.faults,
    { type: "drain_store", chance: 500_000, every: [2000, 10_000], lasts: [1000, 8000] },
    {
      type: "slow_disk",
      of: "one",
      times: [200],
      chance: 300_000,
      every: [500, 2000],
      lasts: [5000, 20_000],
    },
  ],
  scheduling: "administrator",
};

/** Small thresholds let a short run split, under the faults and features of other scenarios. */
const earlySplits = (name: string, workload: Scenario["workload"]): Variant => ({
  name,
  weight: 14,
  change: (scenario) =>
    withForeignFaults(
      withEarlyLoadSplits({
        ...scenario,
        cluster: { stores: [3, 4, 5], members: [1], replicas: [3], hosts: [0, 0, 3] },
        workload: { ...workload, thinkMs: 80 },
        faults: [
          { ...SERVER_CRASHES, every: [4000, 7000] },
          { ...SERVER_PARTITIONS, every: [4000, 7000] },
          { type: "merge_region", chance: 400_000, every: [1000, 3000], lasts: [1, 1] },
        ],
        safetyMs: 7000,
        length: "short",
      }),
    ),
});

export const loadSplits: Scenario = {
  ...bank,
  name: "load-splits",
  summary: "writes saturate the store of one region, which is split and spread while servers fail",
  weight: 35,
  cluster: { stores: [4, 6], members: [1], replicas: [3], hosts: [0, 0, 3] },
  workload: { ...WORKLOAD, inserts: 12, registers: 1, replicaReads: 0, splits: 0, thinkMs: 40 },
  faults: [
    { ...SERVER_CRASHES, every: [12_000, 18_000] },
    { ...SERVER_PARTITIONS, every: [12_000, 18_000] },
  ],
  network: "calm",
  settings: "usual",
  safetyMs: 20_000,
  variants: [
    {
      name: "slow stores",
      weight: 2,
      change: (scenario) => ({
        ...scenario,
        timing: { cpuFactor: 40, readUs: 100, pageCachePercent: 100 },
      }),
    },
    earlySplits("raw keys", { ...WORKLOAD, inserts: 3, registers: 2, timestamps: 0, splits: 0 }),
    earlySplits("transactions", { ...NO_WORKLOAD, recorded: 3 }),
    // The next two variants must cause no split.
    {
      name: "light load",
      weight: 1,
      change: (scenario) => ({ ...scenario, workload: { ...scenario.workload, thinkMs: 100 } }),
    },
    {
      name: "ascending keys",
      weight: 1,
      change: (scenario) =>
        withEarlyLoadSplits({ ...scenario, workload: { ...NO_WORKLOAD, inserts: 1, thinkMs: 20 } }),
    },
  ],
};

export const dataCentres: Scenario = {
  ...bank,
  name: "data-centres",
  summary: "three data centres with WAN latency and placement rules lose one and keep serving",
  weight: 1,
  cluster: { stores: [6], members: [3], replicas: [3] },
  workload: { ...bank.workload, collectors: 0, thinkMs: 150, splits: 4 },
  faults: [],
  network: "calm",
  safetyMs: 56_000,
  settings: "usual",
  extreme: ["spreadsReplicas"],
  scheduling: "data-centres",
  supports: { stores: [3, MAX_STORES] },
};

export const administration: Scenario = {
  ...balancing,
  name: "administration",
  summary: "settings, rules, labels and operators are changed and checked while servers fail",
  weight: 6,
  cluster: { stores: [6], members: [1, 3], replicas: [3] },
  workload: { ...NO_WORKLOAD, bank: 2, thinkMs: 300 },
  faults: [
    {
      type: "crash",
      of: "members",
      power: "sometimes",
      chance: 800_000,
      steady: true,
      every: [2000, 6000],
      lasts: [50, 1500],
    },
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 400_000,
      steady: true,
      every: [2000, 6000],
      lasts: [50, 1500],
    },
    ...balancing.faults.filter(({ type }) => type === "partition" || type === "drain_store"),
    { type: "planned_stop", chance: 800_000, every: [1500, 5000], lasts: [50, 1500] },
  ],
  network: "calm",
  safetyMs: 15_000,
  settings: "usual",
  extreme: ["spreadsReplicas", "placementCheckpointEntries"],
  knobs: { tickMs: 100, heartbeatMs: 300, storeLimit: 60 },
  scheduling: "checked-administrator",
};
