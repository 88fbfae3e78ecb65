import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/**
 * Members of the placement driver lose their disks, are started with empty ones, and are replaced.
 * The others go down and are cut off meanwhile: whoever has forgotten what it had promised would
 * make a majority with one that never had it.
 */
export const lostMembers: Scenario = {
  name: "lost-members",
  summary: "placement members lose their disks, start empty and are replaced, a minority at once",
  weight: 2,
  cluster: { stores: [1], members: [3, 3, 5], replicas: [1] },
  workload: { ...WORKLOAD, registers: 0, inserts: 1, timestamps: 4, splits: 0 },
  faults: [
    { type: "wipe_member", chance: CHANCE, every: [1000, 8000], lasts: [50, 3000] },
    {
      type: "crash",
      of: "members",
      power: "sometimes",
      chance: 800_000,
      every: [500, 4000],
      lasts: [50, 4000],
    },
    {
      type: "partition",
      shapes: ["isolate", "halves", "mute", "deaf"],
      among: "members",
      chance: 700_000,
      every: [500, 4000],
      lasts: [100, 4000],
    },
    { type: "transfer_leader", chance: 400_000, every: [300, 3000], lasts: [1, 1] },
    { type: "hold", chance: 400_000, every: [500, 4000], lasts: [500, 4000] },
  ],
  network: "any",
  safetyMs: 30_000,
  livenessMs: 40_000,
  settings: "drawn",
  extreme: [],
};
