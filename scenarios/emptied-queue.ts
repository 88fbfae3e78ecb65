import type { Scenario } from "../sim/runs/scenario.ts";
import { WORKLOAD } from "./common.ts";

/** Reads take many steps, during which tables are compacted, regions split and leaders move. */
export const emptiedQueue: Scenario = {
  name: "emptied-queue",
  summary: "scans cross thousands of tombstones; no step may exceed its work budget",
  weight: 2,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...WORKLOAD, registers: 2, timestamps: 0, thinkMs: 50, queue: true },
  faults: [
    { type: "transfer_leader", chance: 500_000, every: [500, 3000], lasts: [1, 1] },
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 300_000,
      every: [1000, 5000],
      lasts: [100, 2000],
    },
  ],
  network: "calm",
  safetyMs: 6000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: ["readSliceWork"],
};
