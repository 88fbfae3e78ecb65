import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

const always = { chance: CHANCE, steady: true } as const;

/**
 * Followers wake, restart and are told to lead while their stores go on answering keepalives.
 * Clients mostly read, and the timers are production's, so that no write or leader check renews
 * the support that these events must end.
 */
export const leaseSupport: Scenario = {
  name: "lease-support",
  summary: "hibernating followers wake, restart and vote while clients read under the lease",
  weight: 1,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: {
    ...WORKLOAD,
    registers: 3,
    mix: [
      [8, "put"],
      [92, "get"],
    ],
    replicaReads: 0,
    inserts: 0,
    timestamps: 0,
    thinkMs: 300,
    splits: 6,
  },
  faults: [
    {
      type: "partition",
      shapes: ["bridge", "bridge", "one_way"],
      among: "stores",
      ...always,
      every: [3000, 6000],
      lasts: [2000, 4500],
    },
    {
      type: "crash",
      of: "stores",
      power: "never",
      ...always,
      every: [2500, 6000],
      lasts: [5, 200],
    },
    { type: "transfer_leader", ...always, every: [500, 2000], lasts: [1, 1] },
    { type: "hold", types: ["timeout_now"], ...always, every: [2000, 6000], lasts: [2000, 5000] },
  ],
  network: "any",
  safetyMs: 15_000,
  livenessMs: 40_000,
  settings: "usual",
  extreme: [],
  knobs: { productionTimers: true, tickMs: 100 },
};
