import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/** Frequent checkpoints make a lagging member serve its watches from a snapshot. */
export const etcdWatches: Scenario = {
  name: "etcd-watches",
  summary: "etcd writes, compactions, leases and slow watches while PD leadership changes",
  weight: 8,
  cluster: { stores: [1], members: [3, 3, 5], replicas: [1] },
  workload: { ...WORKLOAD, registers: 0, thinkMs: 500, splits: 0, etcd: true },
  faults: [
    { type: "transfer_leader", chance: CHANCE, every: [300, 4000], lasts: [1, 1] },
    { type: "pause", of: "members", chance: 600_000, every: [2000, 7000], lasts: [50, 4000] },
    {
      type: "crash",
      of: "members",
      power: "sometimes",
      chance: 700_000,
      every: [2000, 7000],
      lasts: [20, 2000],
    },
    {
      type: "partition",
      shapes: ["isolate", "halves", "mute", "deaf"],
      among: "members",
      chance: 700_000,
      every: [2000, 7000],
      lasts: [100, 6000],
    },
    { type: "clock_step", chance: 500_000, every: [500, 4000], lasts: [1, 1] },
    { type: "lagging_leader", chance: 500_000, every: [1000, 5000], lasts: [2000, 5000] },
  ],
  features: ["planned stops"],
  network: "any",
  safetyMs: 25_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["placementCheckpointEntries"],
};
