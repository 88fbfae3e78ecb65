/** Bugs in work on whole tables: ingestion, excision, compaction and summaries. */
import type { PlantedBug } from "./bug.ts";

export const WHOLE_TABLE_BUGS: readonly PlantedBug[] = [
  {
    id: "G01",
    name: "a follower reports staged tables before its manifest lists them",
    source: "design note 026",
    tier: 1,
    edits: [
      {
        file: "engine/store/import/receive.ts",
        find: '  stepDisk(turn, { type: "stage", staged });\n',
        replace:
          '  stepDisk(turn, { type: "stage", staged });\n  answer(turn, staged, sender, STAGED);\n',
      },
    ],
    scenarios: ["table-ingestion"],
  },
  {
    id: "G02",
    name: "an excision removes a table that crosses the border of its range",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/manifest/next-edit.ts",
        find: " && !old.some(({ table }) => crosses(table, replaces))",
        replace: " && old.every(({ table }) => crosses(table, replaces) || table.size > 0)",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "G03",
    name: "a compaction installs its output in a range that was excised while it ran",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/manifest/next-edit.ts",
        find: "if (isExcised) return plainEdit(now);",
        replace: "if (isExcised && result.tables.length === 0) return plainEdit(now);",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "G04",
    name: "a summary overlooks a key with two versions, so GC skips its table",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/summary.ts",
        find: "if (this.hasVersion) this.noteGarbage();",
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "G05",
    name: "GC leaves out two tables that have versions of the same key",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/store/gc/candidates.ts",
        find: "if (!isFree(clean, userKeysOf(table))) return false;",
        replace: "if (!isFree([], userKeysOf(table))) return false;",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "G06",
    name: "a compaction keeps a table that a newer range tombstone hides in part",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/jobs/merge.ts",
        find: "input.isPartlyHidden || table.rangeTombstones",
        replace: "table.rangeTombstones",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "G07",
    name: "snapshots ignore the rate limit, and take the time of clients",
    source: "design note 038",
    tier: 1,
    edits: [
      {
        file: "engine/region/snapshot/send.ts",
        find: "!isRepeated && !admitsBulk(turn)) return",
        replace: "isRepeated && !admitsBulk(turn)) return",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G08",
    name: "a snapshot repeats a piece that still waits on a slow link",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/in-transit.ts",
        find: "? { ...one, sending } : one",
        replace: "&& to < 0 ? { ...one, sending } : one",
      },
    ],
    scenarios: ["struck-snapshots"],
  },
  {
    id: "G09",
    name: "an ingestion repeats a piece that still waits on a slow link",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/import/send.ts",
        find: "follower.peer !== piece.to",
        replace: "follower.peer !== -piece.to",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
  {
    id: "G10",
    name: "a store waits without a limit for backup storage that hangs",
    source: "design note 033",
    tier: 1,
    edits: [
      {
        file: "engine/br/data-files.ts",
        find: "Promise.race([writing, late])",
        replace: "Promise.race([writing, late.then(() => writing)])",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
  {
    id: "G20",
    name: "a lock's delete leaves no tombstone while the filter of its table is being read",
    source: "design note 009",
    tier: 1,
    edits: [
      {
        file: "engine/region/apply.ts",
        find: 'return read.type === "value" ? read.value : undefined;',
        replace: 'return read.type === "value" ? read.value : operations.map(() => false);',
      },
    ],
    scenarios: ["swarm"],
  },
];
