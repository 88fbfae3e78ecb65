/** Planted bugs of read budgets. */
import type { PlantedBug } from "./bug.ts";

export const STORE_BUGS: readonly PlantedBug[] = [
  {
    id: "Q01",
    name: "a scan checks its budget only at live entries, so tombstones stall the store",
    source: "TiKV #1179",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/reading/budgeted-cursor.ts",
        find: "if (this.#isScan && budget.used >=",
        replace: "if (this.#isScan && merge.entry !== TOMBSTONE && budget.used >=",
      },
    ],
    scenarios: ["emptied-queue"],
  },
  {
    id: "D30",
    name: "a leader that is cut off from its peers holds its callers' writes",
    source: "Rutile 0.4.0",
    tier: 1,
    edits: [
      {
        file: "engine/region/deposed.ts",
        find: "return entry.deposedAt > limit ?",
        replace: "return entry.deposedAt > limit - 60_000 ?",
      },
    ],
    scenarios: ["partitions"],
  },
];
