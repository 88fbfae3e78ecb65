import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/**
 * Stores lose their disks one after another, or what is on them, more than anybody can survive.
 * What is lost by it must be told by name; what is not must go on.
 */
export const lostQuorums: Scenario = {
  name: "lost-quorums",
  summary: "disk loss and corruption may destroy a quorum; unrecoverable regions are reported",
  weight: 1,
  cluster: { stores: [3, 4, 5, 6], members: [1, 3], replicas: [1, 3, 3] },
  workload: { ...WORKLOAD, splits: 6 },
  faults: [
    // What is spread over the stores is not lost at once.
    { type: "rearrange_region", chance: 800_000, every: [200, 2000], lasts: [1, 1] },
    { type: "wipe", regardless: true, chance: CHANCE, every: [4000, 20_000], lasts: [100, 3000] },
    {
      type: "damage",
      regardless: true,
      kinds: ["rot", "bad_sector", "stray_write"],
      chance: 300_000,
      every: [100, 2000],
      lasts: [1, 1],
    },
    { type: "transfer_leader", chance: 300_000, every: [300, 3000], lasts: [1, 1] },
    {
      type: "crash",
      of: "stores",
      power: "sometimes",
      chance: 300_000,
      every: [1000, 5000],
      lasts: [50, 2000],
    },
  ],
  network: "any",
  safetyMs: 25_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
};
