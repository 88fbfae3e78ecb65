import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";

/**
 * Regions are rearranged and led by others before entries are committed and snapshots arrive, so
 * replicas are removed without ever having had any data. What they were sent comes when they are
 * gone.
 */
export const briefStays: Scenario = {
  name: "brief-stays",
  summary: "replicas are removed before they have any data, and messages to them come late",
  weight: 2,
  cluster: { stores: [4], members: [1], replicas: [3] },
  workload: { ...WORKLOAD, registers: 2, inserts: 0, timestamps: 0, thinkMs: 150, splits: 5 },
  faults: [
    { type: "rearrange_region", chance: CHANCE, every: [50, 500], lasts: [1, 1] },
    { type: "transfer_leader", chance: CHANCE, every: [20, 300], lasts: [1, 1] },
    {
      type: "hold",
      types: ["snapshot_chunk"],
      chance: CHANCE,
      every: [50, 500],
      lasts: [500, 3000],
    },
    {
      type: "hold",
      types: ["vote_request"],
      chance: CHANCE,
      every: [20, 200],
      lasts: [500, 3000],
    },
    {
      type: "hold",
      types: ["vote_request", "heartbeat_request"],
      chance: CHANCE,
      every: [50, 500],
      lasts: [500, 3000],
    },
    {
      type: "slow_disk",
      of: "any",
      times: [20, 200],
      chance: CHANCE,
      every: [200, 2000],
      lasts: [500, 4000],
    },
  ],
  network: "any",
  safetyMs: 20_000,
  livenessMs: 40_000,
  settings: "drawn",
  extreme: ["regionHeartbeatMs"],
};
