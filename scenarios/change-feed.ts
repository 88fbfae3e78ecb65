import type { Scenario } from "../sim/scenario.ts";
import { LATE_TRANSACTION_CALLS, STORE_PARTITIONS } from "./common.ts";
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
