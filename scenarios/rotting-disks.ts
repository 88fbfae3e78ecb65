import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, STORE_PARTITIONS, WORKLOAD } from "./common.ts";

/**
 * Disks lose what they were given, at most a minority of each region's at once. No damaged byte may
 * reach a client; what is damaged is put out of service and made anew from the others.
 */
export const rottingDisks: Scenario = {
  name: "rotting-disks",
  summary: "bit flips, bad sectors and misdirected writes, on a minority of each region's disks",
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
  cluster: { stores: [1, 3, 3], members: [1], replicas: [1, 3] },
  workload: { ...WORKLOAD, registers: 3, timestamps: 0, thinkMs: 60, splits: 2 },
  faults: [
    { type: "bad_reads", chance: CHANCE, every: [700, 2500], lasts: [50, 1200], steady: true },
    { type: "merge_region", chance: 300_000, every: [500, 3000], lasts: [1, 1] },
    { type: "rearrange_region", chance: 300_000, every: [500, 3000], lasts: [1, 1] },
    STORE_PARTITIONS,
  ],
  knobs: { memtableBytes: 2048, tickMs: 50, heartbeatMs: 150, electionMs: 500 },
  safetyMs: 5000,
};
