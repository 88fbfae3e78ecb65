import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE, WORKLOAD } from "./common.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

/** The introductory scenario: one region and one fault, so that the whole log fits on a screen. */
export const failover: Scenario = {
  name: "failover",
  summary:
    "the leader's store loses power; another store is elected and no acknowledged write is lost",
  weight: 1,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, registers: 2, mix: WORKLOAD.mix, inserts: 1, thinkMs: 100 },
  faults: [],
  faultRules: [
    {
      type: "power-loss",
      targets: ["leader"],
      delay: [6000, 6000],
      repeats: false,
      lasts: [4000, 4000],
      chance: CHANCE,
    },
  ],
  network: "calm",
  safetyMs: 13_000,
  livenessMs: 30_000,
  settings: "usual",
  extreme: [],
};
