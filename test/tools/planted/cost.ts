/** Planted bugs that change no result, and only waste work. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/design/storage.md", tier: 1, scenarios: ["cost"] });

export const COST_BUGS: readonly PlantedBug[] = [
  bug("E01", "Bloom filters exclude nothing", {
    file: "engine/storage/table/filter.ts",
    find: "return lineHas(filter, lineOf(hash.line, last /",
    replace: "return size > 0 || lineHas(filter, lineOf(hash.line, last /",
  }),
  bug("E02", "every flush is compacted at once, down to the last level", {
    file: "engine/storage/lsm/compaction/due-levels.ts",
    find: "if (score >= 1) due.push({ cf, level: 0,",
    replace: "if (score > 0) due.push({ cf, level: 0,",
    also: [
      {
        file: "engine/storage/lsm/compaction/due-levels.ts",
        find: "last > 0 && score >= 1)",
        replace: "last > 0)",
      },
    ],
  }),
  bug("E03", "compactions keep no table", {
    source: "docs/design/regions.md",
    file: "engine/storage/lsm/jobs/merge.ts",
    find: "input.isPartlyHidden || table.rangeTombstones.length > 0",
    replace: "input.isPartlyHidden || table.rangeTombstones.length >= 0",
  }),
  bug("E04", "an incremental backup reads all tables", {
    source: "docs/design/backups.md",
    file: "engine/store/backup/changed-sources.ts",
    find: "summary.newestTs > baseTs ||",
    replace: "summary.newestTs + baseTs > 0n ||",
  }),
  bug("E05", "GC skips no table", {
    source: "docs/design/regions.md",
    file: "engine/store/gc/candidates.ts",
    find: "    const { summary } = table;\n",
    replace: "    const summary = table.size > 0 ? undefined : table.summary;\n",
  }),
  bug("E06", "scans skip no deleted keys", {
    file: "engine/mvcc/read/skipping.ts",
    find: "if (reverse || at === position) return at;",
    replace: "if (reverse || at >= position) return position;",
  }),
  bug("E07", "the recheck of a region's size never ends on a slow disk", {
    file: "engine/store/split/checker.ts",
    find: "  else recheck(turn, replica);\n",
    replace: "",
  }),
  bug("E08", "the deleted jobs of a queue wait with the other garbage of their region", {
    file: "engine/store/gc/estimate.ts",
    find: "isDeleted = complete && dropped === found;",
    replace: "isDeleted = complete && dropped > found;",
  }),
  bug("E09", "a scan that ends in its first slice records no empty range", {
    file: "engine/store/reads/empty-ranges.ts",
    find: '"done" && found.length === 0',
    replace: '"done" && (isNew || found.length === 0)',
  }),
  bug("E10", "small runs are merged with the last level when all places are taken", {
    file: "engine/storage/lsm/compaction/picking.ts",
    find: "const gathered = all\n",
    replace: "const gathered = all || level > 0\n",
  }),
  bug("E11", "an idle store skips no tick", {
    source: "docs/design/raft.md",
    file: "engine/store/idle-ticks.ts",
    find: "longest - 1, MAX_SKIPPED)",
    replace: "longest - 1, MAX_SKIPPED, 0)",
  }),
  bug("E12", "stores send keepalives at every tick", {
    source: "docs/design/raft.md",
    file: "engine/store/leases/liveness.ts",
    find: "setLeases(turn, { keepaliveAt: now })",
    replace: "setLeases(turn, { keepaliveAt })",
  }),
  bug("E13", "hibernating regions report to PD as often as awake ones", {
    source: "docs/design/raft.md",
    file: "engine/store/leases/tick.ts",
    find: "  HEARTBEAT_INTERVALS * regionHeartbeatMs;",
    replace: "  Math.min(1, HEARTBEAT_INTERVALS) * regionHeartbeatMs;",
  }),
];
