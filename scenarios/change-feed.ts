import type { Scenario } from "../sim/runs/scenario.ts";
import { calm } from "./calm.ts";
import { CHANCE, LATE_TRANSACTION_CALLS, STORE_PARTITIONS } from "./common.ts";
import { mergesTransactions, merges } from "./merges.ts";

const STEADY = { chance: CHANCE, steady: true } as const;

export const changeFeed: Scenario = {
  ...merges,
  name: "change-feed",
  summary: "watches follow transactions while regions split, merge and change their leaders",
  weight: 27,
  workload: { ...mergesTransactions.workload, recorded: 2, watchers: 3, thinkMs: 80, splits: 6 },
  faults: [
    ...merges.faults,
    LATE_TRANSACTION_CALLS,
    { ...STORE_PARTITIONS, chance: 600_000 },
    { type: "pause", of: "stores", chance: 300_000, every: [2000, 6000], lasts: [500, 4000] },
  ],
  safetyMs: 12_000,
  extreme: ["readSliceWork"],
};

/**
 * A commit is applied again only if it was the last entry of its region, so writes are sparse. The
 * slow disk lets watches register between the election and that.
 */
export const feedRestarts: Scenario = {
  ...changeFeed,
  name: "feed-restarts",
  summary: "watches register with restarted leaders that have not applied their logs yet",
  weight: 2,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...changeFeed.workload, recorded: 1, thinkMs: 2000, splits: 6 },
  faults: [
    {
      type: "crash",
      of: "stores",
      power: "never",
      every: [4000, 6000],
      lasts: [50, 300],
      ...STEADY,
    },
    {
      type: "slow_disk",
      of: "one",
      times: [2500],
      every: [100, 300],
      lasts: [6000, 9000],
      ...STEADY,
    },
  ],
  network: "calm",
  safetyMs: 40_000,
  settings: "usual",
};

export const watchDelay: Scenario = {
  ...calm,
  name: "watch-delay",
  summary: "a watch of regions on several stores gets each event at once",
  weight: 2,
  cluster: { stores: [3], members: [1], replicas: [1, 3] },
  workload: { recorded: 1, thinkMs: 250, timedWatchers: 1 },
  knobs: { mergeIntervalMs: 3_600_000, resolveMs: 1000 },
  safetyMs: 8000,
};
