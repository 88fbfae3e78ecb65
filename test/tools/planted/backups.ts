/** Planted bugs of backup and restore. */
import type { PlantedBug } from "./bug.ts";

export const BACKUP_BUGS: readonly PlantedBug[] = [
  {
    id: "B01",
    name: "a backup reads past locks, and misses the secondary keys of committed transactions",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "backup/core/cluster-data.ts",
        find: "timestamp, {});",
        replace: 'timestamp, { isolation: "read_committed" });',
      },
      {
        file: "backup/core/file-requests.ts",
        find: "resolvedLocks: [...this.#passed] }",
        replace: "isolationLevel: 1 }",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B02",
    name: "a resumed log backup forgets the gaps that its last segment lists",
    source: "docs/operate/backup.md",
    tier: 1,
    edits: [
      {
        file: "backup/core/follow.ts",
        find: "last.gaps.map(reported);",
        replace: "[];",
      },
    ],
    scenarios: ["log-backups"],
  },
  {
    id: "B03",
    name: "a restore to a time leaves out the commit at that very timestamp",
    source: "docs/operate/backup.md",
    tier: 1,
    edits: [
      {
        file: "backup/core/point-in-time.ts",
        find: "timestampKey(timestamp + 1n);",
        replace: "timestampKey(timestamp);",
      },
    ],
    scenarios: ["log-backups"],
  },
  {
    id: "B04",
    name: "an incremental backup of BR leaves out deletes",
    source: "the guarantees of BR",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/read/version-filter.ts",
        find: "if (!isWanted) return;",
        replace: 'if (!isWanted || change.write.type === "delete") return;',
      },
    ],
    scenarios: ["mvcc-storage", "br"],
  },
  {
    id: "B05",
    name: "a store ingests from a backup of BR before it has verified all of its files",
    source: "docs/operate/br.md",
    tier: 1,
    edits: [
      {
        file: "backup/core/br/preflight.ts",
        find: "return files.reduce(",
        replace: "return files.splice(1).reduce(",
      },
    ],
    scenarios: ["br"],
  },
  {
    id: "B10",
    name: "a commit that exceeds the buffer of the feed ends the log backup",
    source: "release 0.3.0",
    tier: 1,
    edits: [{ file: "backup/core/follow.ts", find: "isLog: true,", replace: "" }],
    scenarios: ["log-backups"],
  },
  {
    id: "B11",
    name: "a restore leaves out the first files of a large commit",
    source: "docs/design/backups.md#backups",
    tier: 1,
    edits: [
      {
        file: "backup/core/log-segment.ts",
        find: "yield* readBackup(partsOf(backup, parts),",
        replace: "void readBackup(partsOf(backup, parts),",
      },
    ],
    scenarios: ["log-backups"],
  },
  {
    id: "B12",
    name: "a restore in place keeps the keys that were added after the backup",
    source: "docs/design/backups.md#backups",
    tier: 1,
    edits: [
      {
        file: "backup/core/restore.ts",
        find: "return found && {",
        replace: "return saved && found && {",
      },
    ],
    scenarios: ["restore-in-place"],
  },
  {
    id: "B20",
    name: "an incremental backup lists changes although GC has removed a delete",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "engine/store/gc/batch.ts",
        find: "noteCollected(turn, range, collectedTs);",
        replace: "noteCollected(turn, range, collectedTs * 0n);",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "B21",
    name: "an incremental backup lists changes across a range deletion",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "engine/region/collected.ts",
        find: "ts !== 0n && ts <= baseTs",
        replace: "ts >= 0n",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "B22",
    name: "a resumed backup keeps the overlapping files of lost replies",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [{ file: "backup/core/plan.ts", find: "return disjoint;", replace: "return files;" }],
    scenarios: ["backups"],
  },
  {
    id: "B23",
    name: "an incremental backup trusts a base from another history",
    source: "release 0.6.0",
    tier: 2,
    edits: [
      {
        file: "engine/store/reads/data-file.ts",
        find: "hasMark(region, baseMark, baseVersion) &&",
        replace: "(hasMark(region, baseMark, baseVersion) || baseMark > 0n) &&",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B24",
    name: "a data file with few entries takes unbounded work",
    source: "release 0.6.0",
    tier: 2,
    edits: [
      {
        file: "engine/store/reads/file-limits.ts",
        find: "fileWork >= MAX_FILE_SLICES",
        replace: "fileWork >= Infinity * MAX_FILE_SLICES",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B25",
    name: "a log backup continues a log from another history",
    source: "release 0.6.0",
    tier: 2,
    edits: [
      {
        file: "backup/core/follow.ts",
        find: "(isProved = false)",
        replace: "(isProved = true)",
      },
    ],
    scenarios: ["log-backups"],
  },
  {
    id: "B26",
    name: "a resumed backup keeps files from another history",
    source: "release 0.6.0",
    tier: 2,
    edits: [
      {
        file: "backup/core/backup.ts",
        find: "outdated.add(file);",
        replace: "outdated.delete(file);",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B27",
    name: "a backup succeeds although a key was ingested into a range that it had copied",
    source: "release 0.14.0",
    tier: 2,
    edits: [
      {
        file: "backup/core/late-ingestions.ts",
        find: "file === undefined || file.hasUnknownChanges",
        replace: "file === undefined",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B30",
    name: "a restore uploads whole files that an incremental backup has changed",
    source: "docs/design/regions.md#ingestion",
    tier: 2,
    edits: [
      {
        file: "backup/core/chain-files.ts",
        find: "if (changes.nextIn(own) !== undefined) yield*",
        replace: "if (info.puts === 0) yield*",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "B31",
    name: "the tables of a data file hold keys behind the range of its upload",
    source: "docs/design/regions.md#ingestion",
    tier: 2,
    edits: [
      {
        file: "engine/store/disk/restore-job.ts",
        find: "cursor.compareKey(this.#upper) >= 0",
        replace: "cursor.compareKey(this.#upper) > 0",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B32",
    name: "a store restores any file that it finds under the name",
    source: "docs/design/regions.md#ingestion",
    tier: 2,
    edits: [
      {
        file: "backup/core/br/stored-files.ts",
        find: "return isSame ? bytes",
        replace: "return isSame || bytes.length > 0 ? bytes",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B33",
    name: "a backup takes the long value of another version",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "engine/store/backup/entries.ts",
        find: "if (found.charCodeAt(i) !== (~bits & 0xff)) return false;",
        replace: "",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "B34",
    name: "a comparison of data files ignores the last bytes of a value",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "engine/storage/backup-file/reader.ts",
        find: "for (; at < end; at++)",
        replace: "for (; at < 0; at++)",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "B35",
    name: "a raw data file holds the expiry as a part of the value",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "engine/store/backup/raw-entries.ts",
        find: "start + userValue(stored, true).length",
        replace: "end",
      },
    ],
    scenarios: ["protocol-raw"],
  },
  {
    id: "B40",
    name: "a store admits data files beyond its memory for them",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "backup/core/br/file-admission.ts",
        find: "FILE_COPIES * Math.max(bytes, LEAST_COUNTED_BYTES);",
        replace: "FILE_COPIES * Math.min(bytes, LEAST_COUNTED_BYTES);",
      },
    ],
    scenarios: ["backups"],
  },
  {
    id: "B41",
    name: "a data file does not give all its memory back",
    source: "docs/design/backups.md#backups",
    tier: 2,
    edits: [
      {
        file: "backup/core/br/limiters.ts",
        find: "this.#taken -= freed;",
        replace: "this.#taken -= freed - 1;",
      },
    ],
    scenarios: ["backups"],
  },
];
