import type { Scenario } from "../sim/scenario.ts";
import { CHANCE, LATE_TRANSACTION_CALLS, STORE_PARTITIONS } from "./common.ts";
import { mergesTransactions, merges } from "./merges.ts";

export const changeFeed: Scenario = {
  ...merges,
  name: "change-feed",
  summary: "watches follow transactions while regions split, merge and change their leaders",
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

/** A commit is applied again only if it was the last entry of its region, so writes are sparse. */
export const feedRestarts: Scenario = {
  ...changeFeed,
  name: "feed-restarts",
  summary: "watches register with restarted leaders that have not applied their logs yet",
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...changeFeed.workload, recorded: 1, thinkMs: 800, splits: 12 },
  faults: [
    { type: "blackout", chance: CHANCE, every: [3000, 6000], lasts: [50, 300], steady: true },
    {
      type: "hold",
      types: ["append_response"],
      chance: CHANCE,
      every: [500, 2000],
      lasts: [200, 700],
      steady: true,
    },
  ],
  network: "calm",
  safetyMs: 25_000,
  settings: "usual",
};
