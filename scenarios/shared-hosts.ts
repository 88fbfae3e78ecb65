import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/** Hosts and single stores stay down for long enough that PD replaces their peers. */
export const sharedHosts: Scenario = {
  name: "shared-hosts",
  summary:
    "hosts with several stores fail as a whole or in part, while regions are repaired and balanced",
  weight: 2,
  cluster: { stores: [6, 6, 7, 8], hosts: [3, 3, 4], members: [1, 3], replicas: [3, 3, 3, 1] },
  workload: { ...WORKLOAD, registers: 3, timestamps: 0, thinkMs: 150, splits: 5 },
  faults: [
    { type: "rack", chance: 800_000, steady: true, every: [6000, 14_000], lasts: [500, 12_000] },
    {
      type: "crash",
      of: "stores",
      power: "never",
      chance: 600_000,
      steady: true,
      every: [4000, 12_000],
      lasts: [500, 12_000],
    },
    {
      type: "crash",
      of: "members",
      power: "sometimes",
      chance: 400_000,
      every: [3000, 8000],
      lasts: [50, 1000],
    },
    { type: "wipe", regardless: false, chance: 400_000, every: [4000, 12_000], lasts: [100, 2000] },
    {
      type: "drain_store",
      chance: CHANCE,
      steady: true,
      every: [3000, 10_000],
      lasts: [1000, 8000],
    },
    { type: "rearrange_region", chance: 500_000, every: [500, 3000], lasts: [1, 1] },
    { type: "merge_region", chance: 300_000, every: [1000, 4000], lasts: [1, 1] },
  ],
  network: "any",
  safetyMs: 15_000,
  livenessMs: 60_000,
  settings: "usual",
  extreme: [],
  knobs: { storeLimit: 60 },
  scheduling: "balance",
};
