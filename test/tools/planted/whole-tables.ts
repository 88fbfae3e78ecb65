/** Bugs in work on whole tables: ingestion, excision, compaction and summaries. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const compressionBug = bugsWith({
  source: "docs/design/storage.md#compression",
  tier: 1,
  scenarios: ["mvcc-storage"],
});

export const WHOLE_TABLE_BUGS: readonly PlantedBug[] = [
  {
    id: "G01",
    name: "a follower reports staged tables before its manifest lists them",
    source: "docs/design/regions.md#ingestion",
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
    source: "docs/design/regions.md#bulk-data",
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
    source: "docs/design/regions.md#bulk-data",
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
    source: "docs/design/regions.md#bulk-data",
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
    source: "docs/design/regions.md#bulk-data",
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
    source: "docs/design/regions.md#bulk-data",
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
    name: "snapshots ignore the rate limit, and delay clients",
    source: "docs/design/regions.md#bulk-data",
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
    source: "docs/design/backups.md#backups",
    tier: 1,
    edits: [
      {
        file: "backup/core/br/data-files.ts",
        find: "Promise.race([writing, late])",
        replace: "Promise.race([writing, late.then(() => writing)])",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
  {
    id: "G30",
    name: "a snapshot repeats a piece that its receiver still writes",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/region/snapshot/send.ts",
        find: "{ ...sending, sentAt: turn.now.monotonicMs }",
        replace: "sending",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G31",
    name: "a follower drops partial tables while their next piece is on a slow link",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/import/receive.ts",
        find: "!isWriting && mayContinue",
        replace: "isWriting && mayContinue",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G32",
    name: "a repeated range deletion starts again at its first key",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/deleted-ranges.ts",
        find: "return deleted === undefined ?",
        replace: "return deleted === undefined || led.region > 0 ?",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G33",
    name: "a repeated range deletion skips a key that was written since the last one",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/deleted-ranges.ts",
        find: "if (end === one.end) return one;",
        replace: "if (end <= one.end) return one;",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "G34",
    name: "a store reports its configured capacity as available, whatever it uses",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/disk/usage.ts",
        find: "Math.max(1, capacity - usedSize)",
        replace: "capacity",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G35",
    name: "the removal of a store compares uncompressed sizes with free disk space",
    source: "release 0.6.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/admin/redundancy/capacity.ts",
        find: "Math.floor(replica * (used / all))",
        replace: "replica",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G36",
    name: "a region forgets raw writes without noting it, so a repeated one is applied again",
    source: "docs/design/regions.md",
    tier: 1,
    edits: [
      {
        file: "engine/region/apply.ts",
        find: "record && forget(record, command.untilUs)",
        replace: "record && { ...record, slots: forget(record, command.untilUs).slots }",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "G20",
    name: "a lock's delete leaves no tombstone while the filter of its table is being read",
    source: "docs/design/storage.md#the-lsm-tree",
    tier: 1,
    edits: [
      {
        file: "engine/region/lock-tombstones.ts",
        find: 'return read.type === "value" ? read.value : undefined;',
        replace: 'return read.type === "value" ? read.value : operations.map(() => false);',
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "G21",
    name: "the range tombstone of deleted locks covers the live lock before them",
    source: "docs/design/storage.md#the-lsm-tree",
    tier: 2,
    edits: [
      { file: "engine/region/lock-tombstones.ts", find: "keyAfter(below)", replace: "below" },
    ],
    scenarios: ["rare-sequences"],
  },
  compressionBug("G37", "a table of an older release is never rewritten with zstd", {
    file: "engine/storage/table/compression.ts",
    find: '(codec === "zstd" && !hasTriedZstd)',
    replace: '(codec === "zstd" && hasTriedZstd === true && summary === undefined)',
  }),
  compressionBug("G38", "a store writes zstd below feature level 14", {
    file: "engine/storage/lsm-scheduler/work.ts",
    find: 'allows(log.level, "zstd_tables")',
    replace: 'allows(log.level, "etcd")',
    scenarios: ["rolling-upgrade"],
  }),
  compressionBug("G39", "a part of a block answers the lookup of a key before it", {
    file: "engine/storage/table/block-parts.ts",
    find: "key > after)",
    replace: "key !== after)",
  }),
];
