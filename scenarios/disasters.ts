/** Losses that the cluster does not survive without an operator. */
import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

const FAULTS: readonly Fault[] = [
  { type: "merge_region", chance: 800_000, every: [500, 2500], lasts: [1, 1], steady: true },
  {
    type: "crash",
    of: "servers",
    power: "sometimes",
    chance: 600_000,
    every: [500, 3000],
    lasts: [50, 1000],
    steady: true,
  },
  { type: "transfer_leader", chance: 500_000, every: [500, 4000], lasts: [1, 1], steady: true },
];

export const unsafeRecovery: Scenario = {
  name: "unsafe-recovery",
  summary: "most stores fail while regions split, merge and move; only reported ranges lose writes",
  weight: 4,
  cluster: { stores: [3, 4, 5, 5], members: [1, 1, 3], replicas: [3, 3, 3, 5] },
  workload: { ...NO_WORKLOAD, inserts: 5, thinkMs: 120 },
  disaster: "stores",
  faults: [
    ...FAULTS,
    { type: "rearrange_region", chance: 700_000, every: [200, 1500], lasts: [1, 1], steady: true },
    {
      type: "partition",
      shapes: ["isolate", "deaf"],
      among: "stores",
      chance: 600_000,
      every: [1500, 5000],
      lasts: [500, 4000],
      steady: true,
    },
    {
      type: "trap",
      of: "stores",
      chance: 400_000,
      every: [500, 3000],
      lasts: [50, 500],
      steady: true,
    },
  ],
  network: "calm",
  safetyMs: 16_000,
  livenessMs: 90_000,
  settings: "drawn",
  extreme: [],
  // At least two stores fail, and one must survive.
  supports: { stores: [3, MAX_STORES] },
};

export const lostPlacement: Scenario = {
  ...unsafeRecovery,
  name: "lost-placement",
  supports: {},
  summary:
    "the placement driver loses all its disks under a bank load, and is rebuilt from the stores",
  weight: 9,
  cluster: { stores: [3, 3, 4], members: [1, 3], replicas: [3] },
  workload: {
    ...NO_WORKLOAD,
    bank: 2,
    timestamps: 1,
    collectors: 1,
    lifeTimesMs: [1000],
    thinkMs: 120,
    splits: 6,
  },
  disaster: "placement",
  faults: FAULTS,
  safetyMs: 14_000,
};

export const oldCopies: Scenario = {
  ...lostPlacement,
  name: "old-copies",
  summary: "the placement driver, then a store, is restored from an older copy while regions split",
  weight: 2,
  cluster: { stores: [4], members: [1, 3], replicas: [3] },
  workload: { ...NO_WORKLOAD, bank: 2, timestamps: 1, thinkMs: 200, splits: 24 },
  disaster: "old-copies",
  faults: FAULTS.filter(({ type }) => type !== "crash"),
  safetyMs: 25_000,
};

export const lostTimestamps: Scenario = {
  ...oldCopies,
  name: "lost-timestamps",
  summary: "timestamps jump ahead, and the placement driver is then restored from an earlier copy",
  weight: 21,
  cluster: { stores: [1, 3], members: [1, 1, 3], replicas: [1, 3] },
  workload: { ...NO_WORKLOAD, bank: 2, timestamps: 1, thinkMs: 120, splits: 4 },
  disaster: "lost-timestamps",
  faults: FAULTS.filter(({ type }) => type === "transfer_leader"),
  features: ["planned stops"],
  safetyMs: 14_000,
  variants: [
    { name: "", weight: 1, change: (scenario) => scenario },
    {
      name: "replicated",
      weight: 3,
      change: (scenario) => ({
        ...scenario,
        cluster: { stores: [3], members: [1, 1, 3], replicas: [3] },
        workload: { ...scenario.workload, thinkMs: 250, splits: 2 },
        settings: "usual",
      }),
    },
  ],
};
