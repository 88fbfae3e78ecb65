import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, STORE_PARTITIONS, WORKLOAD, SERVER_CRASHES } from "./common.ts";
import { DEVICE_FAULTS } from "../sim/disk/read-fault.ts";

/**
 * Disks lose what they were given, at most a minority of each region's at once. No damaged byte may
 * reach a client; what is damaged is put out of service and made anew from the others.
 */
export const rottingDisks: Scenario = {
  name: "rotting-disks",
  summary: "bit flips, bad sectors and misdirected writes, on a minority of each region's disks",
  weight: 1,
  cluster: { stores: [3, 3, 4, 5], members: [1, 3], replicas: [3, 3, 5] },
  workload: { ...WORKLOAD, thinkMs: 10, splits: 3 },
  faults: [
    {
      type: "damage",
      kinds: ["rot", "bad_sector", "stray_write"],
      chance: CHANCE,
      every: [200, 2000],
      lasts: [1, 1],
    },
    { type: "transfer_leader", chance: 600_000, every: [300, 2000], lasts: [1, 1] },
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 600_000,
      every: [500, 4000],
      lasts: [20, 2000],
    },
    STORE_PARTITIONS,
  ],
  network: "any",
  safetyMs: 25_000,
  livenessMs: 40_000,
  settings: "drawn",
  extreme: [],
};

/** No byte is lost, so every region must serve all its data again without an operator. */
export const badReads: Scenario = {
  ...rottingDisks,
  name: "bad-reads",
  summary:
    "read errors, wrong reads and absent files that pass, also on all replicas or the only one",
  weight: 6,
  cluster: { stores: [1, 3, 3], members: [1], replicas: [1, 3] },
  workload: { ...WORKLOAD, registers: 3, timestamps: 0, thinkMs: 60, splits: 2 },
  faults: [
    { type: "bad_reads", chance: CHANCE, every: [700, 2500], lasts: [50, 1200], steady: true },
    { type: "merge_region", chance: 300_000, every: [500, 3000], lasts: [1, 1] },
    { type: "rearrange_region", chance: 300_000, every: [500, 3000], lasts: [1, 1] },
    STORE_PARTITIONS,
  ],
  knobs: { memtableBytes: 2048, tickMs: 50, heartbeatMs: 150, electionMs: 500 },
  verification: 400_000,
  safetyMs: 5000,
};

export const failingDevices: Scenario = {
  ...badReads,
  name: "failing-devices",
  summary: "reads fail after seconds, file sizes cannot be read, and file descriptors run out",
  weight: 9,
  faults: [
    {
      type: "bad_reads",
      kinds: DEVICE_FAULTS,
      chance: 1_000_000,
      every: [700, 2500],
      lasts: [200, 5000],
      steady: true,
    },
  ],
};

/** No client reads, and compactions are rare, so only verification finds most of the damage. */
export const latentDamage: Scenario = {
  ...rottingDisks,
  name: "latent-damage",
  summary: "tables that nobody reads rot on two of three stores, which must find and repair them",
  weight: 19,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { coldWriters: 1, thinkMs: 100, splits: 1 },
  faults: [
    {
      type: "damage",
      kinds: ["rot", "bad_sector"],
      regardless: true,
      sparesFirst: true,
      chance: CHANCE,
      every: [100, 600],
      lasts: [1, 1],
      steady: true,
    },
    { ...SERVER_CRASHES, every: [2000, 5000], steady: true },
    {
      type: "ambush",
      at: "repairs",
      triggerEffects: ["deaf", "isolate", "power"],
      chance: CHANCE,
      every: [0, 5],
      lasts: [1500, 2500],
      steady: true,
    },
  ],
  network: "calm",
  settings: "usual",
  knobs: {
    memtableBytes: 2048,
    valueBytes: 200,
    blockBytes: 256,
    levelZeroTables: 8,
    tickMs: 100,
    heartbeatMs: 300,
    regionHeartbeatMs: 3000,
    resolveMs: 3000,
  },
  verification: CHANCE,
  features: ["planned stops"],
  safetyMs: 7000,
  livenessMs: 120_000,
  supports: { stores: [3, 3] },
};
