import type { Scenario } from "../sim/runs/scenario.ts";
import { ANY_CLUSTER, WORKLOAD } from "./common.ts";

const timing = { chance: 500_000, every: [1000, 6000], lasts: [200, 6000] } as const;

/** Clients are slow, so most faults meet hibernating regions. Some of their reads are stale. */
export const hibernation: Scenario = {
  name: "hibernation",
  summary: "idle regions hibernate, and must fail over, move and serve stale reads",
  weight: 1,
  cluster: ANY_CLUSTER,
  workload: {
    ...WORKLOAD,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    timestamps: 0,
    recorded: 3,
    thinkMs: 800,
    splits: 10,
  },
  faults: [
    { type: "crash", of: "servers", power: "sometimes", ...timing },
    {
      type: "partition",
      shapes: ["isolate", "bridge", "deaf", "mute"],
      among: "stores",
      ...timing,
    },
    { type: "pause", of: "stores", ...timing },
    { type: "hold", types: ["hibernate_request", "hibernate_response", "shared_ts"], ...timing },
    { type: "transfer_leader", ...timing },
    { type: "drain_store", ...timing },
  ],
  network: "any",
  safetyMs: 30_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["hibernateMs"],
  hasSmallLimits: true,
  buggify: true,
};
