import { CERTAIN } from "../sim/base/random.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { bank } from "./bank.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

export const encryption: Scenario = {
  ...bank,
  name: "encryption",
  summary: "servers encrypt their disks and change keys while they lose power and run out of space",
  weight: 2,
  encrypted: true,
  workload: { ...NO_WORKLOAD, bank: 3, thinkMs: 100, splits: 2 },
  faults: [
    {
      type: "crash",
      of: "servers",
      power: "sometimes",
      chance: CERTAIN,
      every: [300, 2000],
      lasts: [20, 800],
    },
    { type: "trap", of: "servers", chance: 500_000, every: [300, 3000], lasts: [100, 1000] },
    { type: "full_disk", of: "any", chance: 700_000, every: [500, 3000], lasts: [200, 1500] },
    { type: "failing_disk", of: "any", chance: 300_000, every: [1000, 6000], lasts: [200, 1000] },
  ],
  extreme: ["segmentBytes", "freezeLogBytes", "placementCheckpointEntries"],
  network: "calm",
  safetyMs: 10_000,
};
