/** Regions are split and merged all the time, and stores fail in each phase of a merge. */
import { CERTAIN } from "../sim/base/random.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { ANY_CLUSTER, WORKLOAD, CHANCE } from "./common.ts";
import { isolation } from "./isolation.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

const FAULTS: readonly Fault[] = [
  { type: "merge_region", chance: CHANCE, every: [300, 2000], lasts: [1, 1], steady: true },
  {
    type: "ambush",
    at: "merges",
    triggerEffects: ["isolate", "mute", "deaf", "crash", "power", "pause"],
    chance: 600_000,
    every: [0, 1500],
    lasts: [50, 4000],
    steady: true,
  },
  { type: "transfer_leader", chance: 700_000, every: [200, 2000], lasts: [1, 1] },
  { type: "rearrange_region", chance: 300_000, every: [1000, 5000], lasts: [1, 1] },
  {
    type: "crash",
    of: "servers",
    power: "sometimes",
    chance: 300_000,
    every: [1000, 6000],
    lasts: [50, 2000],
  },
  {
    type: "partition",
    shapes: ["isolate", "bridge"],
    among: "stores",
    chance: 300_000,
    every: [2000, 8000],
    lasts: [500, 5000],
  },
  {
    type: "hold",
    types: ["merge_ready", "append_request", "vote_request", "answer Tso", "call RegionHeartbeat"],
    chance: 400_000,
    every: [1000, 5000],
    lasts: [500, 4000],
  },
  { type: "damage", kinds: ["rot"], chance: 300_000, every: [500, 4000], lasts: [1, 1] },
  {
    type: "retry",
    operation: "merge",
    chance: 300_000,
    every: [5000, 9000],
    lasts: [5000, 8000],
    steady: true,
  },
];

export const merges: Scenario = {
  name: "merges",
  summary: "regions are split and merged under raw load, and stores fail in each phase of a merge",
  weight: 2,
  cluster: ANY_CLUSTER,
  workload: { ...WORKLOAD, registers: 4, thinkMs: 50, splits: 20 },
  faults: FAULTS,
  network: "any",
  safetyMs: 25_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["retainedEntries", "freezeLogBytes"],
};

export const mergesTransactions: Scenario = {
  ...merges,
  name: "merges-transactions",
  summary: "the same under recorded transactions, checked for isolation",
  weight: 1,
  workload: { ...isolation.workload, recorded: 4, splits: 20 },
  faults: [
    ...FAULTS,
    { type: "hold_transactions", chance: 400_000, every: [500, 4000], lasts: [500, 4000] },
  ],
  extreme: ["resolveMs"],
};

export const overlaps: Scenario = {
  ...mergesTransactions,
  name: "overlaps",
  summary: "a merge, a snapshot and the resolution of locks are open at once, and end in any order",
  weight: 1,
  cluster: { stores: [4, 5], members: [1], replicas: [3] },
  workload: { ...mergesTransactions.workload, recorded: 3, splits: 40 },
  faults: [
    { type: "overlap", chance: CERTAIN, every: [2000, 4000], lasts: [1500, 3500] },
    { type: "hold_window", chance: 500_000, every: [500, 2000], lasts: [1000, 2000] },
    ...FAULTS.filter(({ type }) => ["ambush", "transfer_leader", "crash"].includes(type)),
  ],
  network: "calm",
  safetyMs: 12_000,
};

/** A store misses the commit, and needs a snapshot of the target by the time it is back. */
export const missedMerges: Scenario = {
  ...merges,
  name: "missed-merges",
  summary: "stores are cut off between the seal and the commit of a merge; regions have learners",
  weight: 8,
  cluster: { stores: [4], members: [1], replicas: [3] },
  workload: { ...merges.workload, inserts: 0, timestamps: 0, thinkMs: 80 },
  hasLearners: true,
  faults: [
    { type: "merge_region", chance: CHANCE, every: [200, 1000], lasts: [1, 1], steady: true },
    {
      type: "ambush",
      at: "sealed_merges",
      triggerEffects: ["isolate", "isolate", "deaf", "power"],
      chance: CHANCE,
      every: [0, 200],
      lasts: [500, 6000],
      steady: true,
    },
    { type: "transfer_leader", chance: 700_000, every: [200, 1000], lasts: [1, 1], steady: true },
  ],
  network: "calm",
  safetyMs: 18_000,
  settings: "usual",
  // The learner needs a store beside those of three voters.
  supports: { stores: [4, MAX_STORES] },
};
