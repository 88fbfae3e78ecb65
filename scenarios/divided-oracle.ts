import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, LATE_HEARTBEAT_RESPONSES, WORKLOAD } from "./common.ts";

/**
 * The placement driver's leader and some clients are cut off from the others, who elect another
 * leader, while late answers let the first one believe that it still leads. Clients of both ask for
 * timestamps.
 */
export const dividedOracle: Scenario = {
  name: "divided-oracle",
  summary: "two PD members act as leader at once, and both get timestamp requests",
  weight: 2,
  cluster: { stores: [1], members: [3, 3, 5], replicas: [1] },
  workload: { ...WORKLOAD, registers: 0, inserts: 1, timestamps: 8, thinkMs: 15, splits: 0 },
  faults: [
    LATE_HEARTBEAT_RESPONSES,
    {
      type: "partition",
      shapes: ["halves"],
      among: "everyone",
      chance: CHANCE,
      every: [500, 2500],
      lasts: [1000, 4000],
    },
    { type: "pause", of: "members", chance: 300_000, every: [200, 3000], lasts: [50, 4000] },
    { type: "clock_drift", chance: 300_000, every: [200, 3000], lasts: [1, 1] },
  ],
  network: "any",
  safetyMs: 20_000,
  livenessMs: 40_000,
  settings: "drawn",
  extreme: [],
};
