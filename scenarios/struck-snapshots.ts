import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/**
 * Snapshots replace what stores have, and the stores crash at any moment of it: while its tables
 * are only named by the log, and while what was there before is still being flushed.
 */
export const struckSnapshots: Scenario = {
  name: "struck-snapshots",
  summary: "stores crash while snapshots are applied",
  weight: 1,
  cluster: { stores: [3, 4, 4], members: [1], replicas: [2, 3] },
  workload: { ...WORKLOAD, splits: 8, replicaCounts: [1, 2, 2, 3, 3] },
  faults: [
    {
      type: "ambush",
      at: "snapshots",
      triggerEffects: ["crash", "power"],
      chance: CHANCE,
      every: [0, 400],
      lasts: [50, 1000],
    },
    {
      type: "partition",
      shapes: ["isolate", "deaf", "mute"],
      among: "stores",
      chance: CHANCE,
      every: [200, 2000],
      lasts: [500, 4000],
    },
    { type: "drain_store", chance: 600_000, every: [500, 4000], lasts: [500, 5000] },
    { type: "rearrange_region", chance: 500_000, every: [500, 3000], lasts: [1, 1] },
    { type: "hold", chance: 300_000, every: [500, 4000], lasts: [500, 4000] },
    { type: "slow_link", chance: 400_000, every: [200, 2000], lasts: [1000, 6000] },
  ],
  network: "any",
  safetyMs: 20_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["retainedEntries", "freezeLogBytes"],
};
