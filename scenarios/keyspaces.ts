import type { Scenario } from "../sim/runs/scenario.ts";
import { merges } from "./merges.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const keyspaces: Scenario = {
  ...merges,
  name: "keyspaces",
  summary: "keyspaces in regions that split, merge and move are collected separately",
  weight: 2,
  workload: { ...NO_WORKLOAD, keyspaces: true, thinkMs: 150 },
  network: "calm",
  safetyMs: 12_000,
  extreme: [...merges.extreme, "placementCheckpointEntries"],
  deviations: {
    "store.region.raw.apiV2": "keyspaces need API version 2",
    "store.region.raw.ttlEnabled": "API version 2 needs TTL",
  },
};
