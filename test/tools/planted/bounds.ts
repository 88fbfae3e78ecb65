/** Wrong bounds and wasted work, which a client sees only after a second rare event, if at all. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "Rutile", tier: 1, scenarios: ["transaction-stories"] });

export const BOUND_BUGS: readonly PlantedBug[] = [
  bug("I41", "a table's summary ignores overwritten versions", {
    scenarios: ["mvcc-storage"],
    file: "engine/mvcc/summary.ts",
    find: "if (this.hasVersion) this.noteGarbage();",
    replace: "if (this.hasVersion && length < 0) this.noteGarbage();",
  }),
  bug("I42", "a split forgets up to when deletes were collected", {
    scenarios: ["churn-transactions"],
    file: "engine/region/split.ts",
    find: "collectedTs: parent.collectedTs,",
    replace: "collectedTs: parent.collectedTs && 1n,",
  }),
  bug("I43", "a new leader's max_ts counts as synced before PD answers", {
    file: "engine/store/timestamps/max-ts.ts",
    find: "if (isSynced(turn, replica)) return;",
    replace:
      "const point = { term: current, mergedAt: replica.mergedAt };\n  turn.timestamps.synced = idMap.set(turn.timestamps.synced, region, point);\n  if (isSynced(turn, replica)) return;",
  }),
  bug("I44", "secondary keys stay locked if their region has changed", {
    scenarios: ["bank"],
    file: "client/core/commit/commit.ts",
    find: 'return sent.type === "moved" ? items : [];',
    replace: 'return sent.type === "moved" ? items.slice(0, 0) : [];',
  }),
  bug("I45", "all keys are prewritten again if one region has changed", {
    file: "client/core/commit/commit.ts",
    find: "batches.filter((_, i) => done[i] !== true).flatMap",
    replace: "batches.flatMap",
  }),
  bug("I46", "a flush that found no space is repeated at every tick", {
    scenarios: ["full-disks"],
    file: "engine/store/storage-events.ts",
    find: "turn.now.monotonicMs + RETRY_MS;",
    replace: "turn.now.monotonicMs - RETRY_MS;",
  }),
];
