import type { Scenario } from "../sim/runs/scenario.ts";
import { CHANCE } from "./common.ts";
import { leaseSupport } from "./lease-support.ts";

const always = { chance: CHANCE, steady: true } as const;

/** Each server has an election timeout of 1, 2, 4 or 8 s, and a restart may change it. */
export const unequalTimeouts: Scenario = {
  ...leaseSupport,
  name: "unequal-timeouts",
  summary: "leaders are cut off from followers that have, or restart with, shorter timeouts",
  cluster: { stores: [3], members: [1, 3], replicas: [3] },
  faults: [
    {
      type: "partition",
      shapes: ["bridge", "one_way"],
      among: "stores",
      ...always,
      every: [3000, 6000],
      lasts: [2000, 4500],
    },
    { type: "reconfigure", of: "servers", ...always, every: [2000, 5000], lasts: [5, 200] },
    { type: "transfer_leader", ...always, every: [500, 2000], lasts: [1, 1] },
  ],
  safetyMs: 30_000,
  livenessMs: 80_000,
  knobs: { electionMs: 4000, unequalSettings: true, tickMs: 100 },
};
