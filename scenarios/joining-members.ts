import type { Scenario } from "../sim/runs/scenario.ts";
import { lostMembers } from "./lost-members.ts";

/** Frequent checkpoints and small chunks make a new member start from a chunked snapshot. */
export const joiningMembers: Scenario = {
  ...lostMembers,
  name: "joining-members",
  summary: "placement members join, are removed while they run, and join again with empty disks",
  weight: 1,
  cluster: { stores: [1], members: [3, 4, 5], replicas: [1], founders: [1, 1, 3] },
  workload: { ...lostMembers.workload, splits: 10 },
  extreme: ["placementCheckpointEntries", "catalogChunkBytes"],
};
