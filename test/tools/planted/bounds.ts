/** Wrong bounds and wasted work, which a client sees only after a second rare event, if at all. */
import type { Edit, PlantedBug } from "./bug.ts";

const bug = (id: string, name: string, scenario: string, edit: Edit): PlantedBug => ({
  id,
  name,
  source: "Rutile",
  tier: 1,
  edits: [edit],
  scenarios: [scenario],
});

export const BOUND_BUGS: readonly PlantedBug[] = [
  bug("I41", "a table's summary ignores overwritten versions", "mvcc-storage", {
    file: "engine/mvcc/summary.ts",
    find: "if (this.hasVersion) this.noteGarbage();",
    replace: "if (this.hasVersion && length < 0) this.noteGarbage();",
  }),
  bug("I42", "a split forgets up to when deletes were collected", "churn-transactions", {
    file: "engine/region/split.ts",
    find: "collectedTs: parent.collectedTs,",
    replace: "collectedTs: parent.collectedTs && 1n,",
  }),
  bug("I43", "a new leader's max_ts counts as synced before PD answers", "transaction-stories", {
    file: "engine/store/timestamps/max-ts.ts",
    find: "if (isSynced(turn, replica)) return;",
    replace: `const point = { term: current, mergedAt: replica.mergedAt };
  turn.timestamps.synced = idMap.set(turn.timestamps.synced, region, point);
  if (isSynced(turn, replica)) return;`,
  }),
  bug("I44", "secondary keys stay locked if their region has changed", "bank", {
    file: "client/core/commit/commit.ts",
    find: 'return sent.type === "moved" ? items : [];',
    replace: 'return sent.type === "moved" ? items.slice(0, 0) : [];',
  }),
  bug("I45", "all keys are prewritten again if one region has changed", "transaction-stories", {
    file: "client/core/commit/commit.ts",
    find: "batches.filter((_, i) => done[i] !== true).flatMap",
    replace: "batches.flatMap",
  }),
  bug("I46", "a flush that found no space is repeated at every tick", "full-disks", {
    file: "engine/store/storage-events.ts",
    find: "turn.now.monotonicMs + RETRY_MS;",
    replace: "turn.now.monotonicMs - RETRY_MS;",
  }),
];
