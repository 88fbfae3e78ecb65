import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/** Clients that also write stop reading while writes are blocked. These readers never pause. */
export const steadyReads: Scenario = {
  name: "steady-reads",
  summary: "reads never pause while leader transfers fail; timeouts and page limits must hold",
  weight: 8,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: {
    ...WORKLOAD,
    registers: 3,
    mix: [[1, "get"]],
    replicaReads: 0,
    timestamps: 0,
    splits: 0,
    thinkMs: 40,
    limits: true,
  },
  faults: [
    { type: "transfer_leader", chance: CHANCE, every: [200, 1000], lasts: [1, 1], steady: true },
    {
      type: "hold",
      types: ["timeout_now"],
      chance: CHANCE,
      every: [200, 1500],
      lasts: [3000, 5000],
      steady: true,
    },
    { type: "sticking_disk", of: "any", chance: 300_000, every: [1000, 4000], lasts: [500, 3000] },
    { type: "failing_disk", of: "any", chance: 300_000, every: [3000, 8000], lasts: [200, 1000] },
  ],
  network: "calm",
  safetyMs: 12_000,
  livenessMs: 40_000,
  settings: "usual",
  extreme: ["readSliceWork"],
};
