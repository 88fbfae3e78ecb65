import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/** Small memtables and no cache make reads find corruption at once; short logs force snapshots. */
export const replicaRepair: Scenario = {
  name: "replica-repair",
  summary: "corrupt and lagging replicas get delayed snapshots while regions split, merge and move",
  weight: 1,
  cluster: { stores: [3, 4], members: [1], replicas: [3] },
  workload: { ...WORKLOAD, registers: 3, timestamps: 0, thinkMs: 60, splits: 6 },
  faults: [
    {
      type: "damage",
      kinds: ["rot", "bad_sector"],
      chance: CHANCE,
      every: [100, 600],
      lasts: [1, 1],
      steady: true,
    },
    {
      type: "hold",
      types: ["snapshot_chunk", "snapshot_ack", "snapshot"],
      chance: CHANCE,
      every: [500, 2500],
      lasts: [200, 1500],
      steady: true,
    },
    { type: "transfer_leader", chance: CHANCE, every: [300, 1500], lasts: [1, 1], steady: true },
    { type: "merge_region", chance: 600_000, every: [500, 2000], lasts: [1, 1], steady: true },
    { type: "rearrange_region", chance: 400_000, every: [1000, 3000], lasts: [1, 1] },
    {
      type: "partition",
      shapes: ["isolate", "mute"],
      among: "stores",
      chance: 600_000,
      every: [2000, 6000],
      lasts: [500, 2500],
    },
    {
      type: "slow_disk",
      of: "any",
      times: [30, 200],
      chance: 500_000,
      every: [500, 3000],
      lasts: [300, 2000],
    },
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 400_000,
      every: [2000, 6000],
      lasts: [20, 1000],
    },
  ],
  network: "any",
  safetyMs: 15_000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: ["chunkBytes", "maxAppendBytes", "maxInflightMessages", "maxApplyBytes", "batchBytes"],
  knobs: { cacheBytes: 0, memtableBytes: 4000, freezeLogBytes: 3000, retainedEntries: 2 },
  buggify: true,
};
