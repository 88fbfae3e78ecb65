/** The budget of each phase of the cost scenario. An item without a budget must not occur. */
import { COUNTS, GETS_PER_SECOND, type PhaseName, PHASES } from "./phases.ts";
import {
  type Budgets,
  coldGets,
  commits,
  progressRecords,
  REQUEST_BUDGETS,
} from "./request-budgets.ts";
import { ROW_RECORDS, SHORT_ROW_BYTES, smallWrites, STORED_ROW_BYTES } from "./request-budgets.ts";
import { KEY_BYTES, LONG_BYTES, ROW_BYTES } from "./rows.ts";
import { BACKUP_SIZES, BLOCK_BYTES, DISK, scaled } from "./scale.ts";
import * as unit from "./unit-costs.ts";
import { type Facts, FAMILIES, FOLLOWERS, REPLICAS, TABLE_BYTES, usedOf } from "./unit-costs.ts";
import { type Amounts, sum, times } from "./usage.ts";

/** On every item, for the accidents of timing that the unit costs leave out. */
const MARGIN = 1.1;
/** A sixth of the limit for snapshots and backups, which a busy store keeps to. */
const LEAST_BULK_RATE = scaled(100 << 20) / 6;
/** The description of a data file in its header, and in the manifest of its backup. */
const FILE_BYTES = 700;

const has = ({ done }: Facts, name: PhaseName): number => Number(done.includes(name));

const loadedRows = (facts: Facts): number =>
  facts.rows * (has(facts, "sorted load") + has(facts, "random load"));

/** The loaded rows at `rowBytes` each, of which the share `compressed` has lost its zeros. */
const loadedBytes = (facts: Facts, rowBytes: number, compressed: number): number =>
  loadedRows(facts) * rowBytes -
  has(facts, "random load") * facts.rows * compressed * ((ROW_BYTES - KEY_BYTES) / 2);

const queueBytes = COUNTS.jobs * (SHORT_ROW_BYTES + unit.RECORD_BYTES);
const backupBytes = (facts: Facts): number => loadedBytes(facts, ROW_BYTES + 10, 1);
const backupFiles = (facts: Facts): number =>
  Math.ceil((loadedRows(facts) * ROW_BYTES) / BACKUP_SIZES.fileBytes) + facts.regions;

/** The tables of one store. Half of the random rows are compressed in the last level. */
function storedBytes(facts: Facts): number {
  const { transactions, bursts, callers, updates, enclosedRows } = COUNTS;
  return (
    loadedBytes(facts, STORED_ROW_BYTES, 1 / 2) +
    has(facts, "restore") * loadedBytes(facts, STORED_ROW_BYTES, 1) +
    (has(facts, "queue") - (has(facts, "queue gc") * 3) / 4) * queueBytes +
    (4 * transactions + bursts * callers + 3 * updates + enclosedRows) * SHORT_ROW_BYTES +
    progressRecords(facts) * LONG_BYTES
  );
}

/** Each of its up to four reads may queue behind the longest read-ahead of other work. */
const clientGets = (facts: Facts): Amounts =>
  sum(
    { ...coldGets(facts, usedOf(facts, "client.gets")), seconds: 0 },
    {
      "client.gets": GETS_PER_SECOND * usedOf(facts, "seconds"),
      "client.slowestGetMs": (4 * (256 << 10) * 1000) / DISK.sharedBytesPerSecond!,
    },
  );

/** A command finds the stores and regions, and holds GC back. */
const command = ({ regions }: Facts): Amounts => ({
  "client.pdCalls": 6 + REPLICAS + regions,
  "client.timestamps": 2,
  "pd.syncs": 2,
});

/** One request makes each file, and one leaves the backup's mark in each region. */
const backup = (facts: Facts, files: number, bytes: number): Amounts =>
  sum(
    command(facts),
    unit.requests(files + facts.regions + 1, files * 100),
    unit.adminEntries(facts.regions),
    coldGets(facts, 4),
    {
      "backup.messages": files,
      "backup.sentBytes": bytes,
      "volume.writtenBytes": bytes + (files + 2) * FILE_BYTES,
      "store.yields": 2 * files,
    },
  );

function fullBackup(facts: Facts): Amounts {
  const files = backupFiles(facts);
  const work = loadedRows(facts) * (STORED_ROW_BYTES + unit.ENTRY_WORK / 2);
  // Each table is opened and read once. At the end of a file, one of each family is read again.
  const tables = facts.tables / REPLICAS + FAMILIES * files;
  return sum(
    backup(facts, files, backupBytes(facts)),
    clientGets(facts),
    // The client asks the followers whether the leader of a slow request still leads.
    unit.redirects(FOLLOWERS * files),
    {
      "backup.reads": 3 * tables,
      "backup.readBytes": storedBytes(facts) + FAMILIES * files * TABLE_BYTES,
      "store.readWork": work,
      seconds: work / LEAST_BULK_RATE,
    },
  );
}

/** For each changed row: its new record, its value, and its version in the base. */
const incrementalBackup = (facts: Facts): Amounts =>
  sum(
    backup(facts, facts.regions + 1, COUNTS.updates * STORED_ROW_BYTES),
    unit.blockReads("backup", 3 * COUNTS.updates + facts.regions),
    {
      "store.readWork": 4 * (COUNTS.updates + facts.regions) * unit.LOOKUP_WORK,
      "volume.readBytes": 2 * (backupFiles(facts) + 2) * FILE_BYTES,
    },
  );

/** The collector scans each region for locks. Stores learn of it at a poll, and wait two more. */
const safePoint = ({ regions }: Facts): Amounts =>
  sum(unit.requests(regions), unit.redirects(regions), {
    "client.timestamps": 1,
    "client.pdCalls": 4 + regions,
    "pd.syncs": 2,
    "store.readWork": regions * unit.LOOKUP_WORK,
    seconds: 30,
  });

/** 32 samples, each with a seek for its key, show that a changed region has little garbage. */
const estimates = (regions: number): Amounts =>
  unit.blockReads("sampling", REPLICAS * regions * 32 * 2, 2 * BLOCK_BYTES);

/** Each store deletes `records`, which lie in `tables`, and purges those tables and its deletes. */
function garbage(facts: Facts, records: number, tables: number): Amounts {
  const all = REPLICAS * tables;
  return sum(
    // The sweep reads a table twice at most, because a batch may end inside its read-ahead.
    unit.blockReads("gc", 8 * all, TABLE_BYTES / 4),
    smallWrites(facts, records, records * unit.RECORD_BYTES),
    // A small table of deletes may be purged again after each of those.
    unit.rewrites("purge", 3 * all, 2 * all * TABLE_BYTES),
    unit.rewrites("compaction", all, all * TABLE_BYTES),
    // A table with tombstones has four times the samples.
    unit.samples(all + 4 * usedOf(facts, "flush.tables", "compaction.tables")),
    { seconds: 2 * 5 },
  );
}

/** The old versions of the updated rows and of the progress record. */
function littleGarbage(facts: Facts): Amounts {
  const records = progressRecords(facts);
  return sum(
    garbage(
      facts,
      2 * records + COUNTS.updates * ROW_RECORDS,
      FAMILIES * (1 + (records * LONG_BYTES) / TABLE_BYTES),
    ),
    // The old version of an updated row is found by a seek.
    unit.blockReads("gc", 2 * REPLICAS * COUNTS.updates),
  );
}

function restart(facts: Facts): Amounts {
  const { updates, downSeconds } = COUNTS;
  const bytes = updates * SHORT_ROW_BYTES;
  return sum(
    commits(updates, updates, bytes),
    smallWrites(facts, updates, bytes, 2),
    // The client looks for a leader during two election timeouts.
    unit.redirects(20, SHORT_ROW_BYTES),
    unit.requests(FOLLOWERS),
    unit.awake(2 * facts.regions + downSeconds),
    times(2, unit.adminEntries(facts.regions / REPLICAS)),
    // The samples were in memory. Catching up tries eight batches of GC.
    unit.samples(facts.tables / REPLICAS),
    // It may find the garbage that has waited.
    times(1 / REPLICAS, sum(estimates(facts.regions), littleGarbage(facts))),
    unit.blockReads("gc", 8 * 16, TABLE_BYTES / 3),
    {
      // Its third of the leaders moves away and back.
      "store.elections": 2 * Math.ceil(facts.regions / REPLICAS + 1),
      // It registers, asks for its regions, and polls at each quarter of its uptime for 30 s.
      "placement.messages": 4 + facts.regions + 24,
      "recovery.reads": 4,
      "recovery.readBytes": otherFileBytes(facts),
      "repeat.messages": updates,
      "repeat.sentBytes": 2 * bytes,
      seconds: downSeconds + 30,
    },
  );
}

/** The bytes of tables go to so many stores, in pieces that are read, acknowledged and written. */
function transfer(
  cause: "snapshot" | "import",
  stores: number,
  bytes: number,
  tables: number,
): Amounts {
  const pieces = bytes / unit.PIECE_BYTES + tables;
  return times(
    stores,
    sum(unit.manifestTables(tables), {
      [`${cause}.reads`]: pieces,
      [`${cause}.readBytes`]: bytes,
      [`${cause}.messages`]: 2 * pieces,
      [`${cause}.sentBytes`]: bytes + 80 * pieces,
      [`${cause}.writtenBytes`]: bytes,
      [`${cause}.syncs`]: tables,
    }),
  );
}

function move(facts: Facts): Amounts {
  const { regions } = facts;
  const [bytes, tables] = [storedBytes(facts), facts.tables / REPLICAS];
  // Only the tables that cross a border are rewritten, by the sender and by the old store.
  const crossing = 2 * FAMILIES * regions;
  return sum(
    clientGets(facts),
    unit.redirects(usedOf(facts, "store.elections") + regions),
    transfer("snapshot", 1, bytes, tables + crossing + regions),
    // A learner is added, the joint configuration is entered and left, and the old peer is removed.
    // The region has four replicas meanwhile.
    times(4 / 3, unit.adminEntries(4 * regions)),
    unit.awake((regions * 1.5 * unit.REGION_BYTES) / LEAST_BULK_RATE / 2),
    unit.rewrites("compaction", 2 * crossing, crossing * TABLE_BYTES),
    unit.rewrites("purge", crossing, crossing * TABLE_BYTES),
    unit.samples(tables),
    {
      "snapshot.jobs": regions,
      // The checksums of a table are verified before it is sent.
      "snapshot.readBytes": bytes + crossing * TABLE_BYTES,
      "snapshot.writtenBytes": (crossing * TABLE_BYTES) / 2,
      // The old store flushes a range tombstone for each.
      "flush.jobs": regions,
      "store.elections": regions + 2,
      // While PD has operators for a store, it is polled five times a second.
      "placement.messages": 5 * usedOf(facts, "seconds"),
      "pd.syncs": 4 * regions + 4,
      // PD's store limit admits 15 regions a minute.
      seconds: 4 * regions + bytes / LEAST_BULK_RATE,
    },
  );
}

function restore(facts: Facts): Amounts {
  const [fileBytes, bytes] = [backupBytes(facts), loadedBytes(facts, STORED_ROW_BYTES, 1)];
  const parts = Math.ceil((loadedRows(facts) * ROW_BYTES) / BACKUP_SIZES.regionBytes) + 1;
  const [uploads, tables] = [usedOf(facts, "import.jobs"), usedOf(facts, "import.tables")];
  return sum(
    command(facts),
    coldGets(facts, 4),
    // Each part is checked for locks and rows, split off, and sent in up to two files.
    unit.requests(5 * parts, fileBytes),
    // A split and a scatter outdate the route, so the first file of a part may be sent twice.
    unit.redirects(2 * parts, fileBytes / parts / 2),
    unit.adminEntries(2 * uploads),
    transfer("import", FOLLOWERS, bytes, tables + 2 * uploads),
    {
      "store.splits": parts,
      "client.timestamps": parts,
      "store.readWork": 8 * parts * unit.LOOKUP_WORK,
      "store.yields": 4 * uploads,
      // The files are checked before they are sent, and read again for a repeated request.
      "volume.readBytes":
        2 * fileBytes + (usedOf(facts, "store.elections") * BACKUP_SIZES.fileBytes) / 4,
      "import.jobs": parts,
      // The leader stages the files, and builds the tables from them.
      "import.readBytes": fileBytes + uploads * FAMILIES * BLOCK_BYTES,
      "import.writtenBytes": fileBytes + bytes,
      seconds: parts + (4 * bytes) / DISK.sharedBytesPerSecond!,
    },
  );
}

const BUDGETS: Budgets = {
  ...REQUEST_BUDGETS,
  "full backup": fullBackup,
  "incremental backup": incrementalBackup,
  gc: (facts) => sum(safePoint(facts), estimates(facts.regions), littleGarbage(facts)),
  idle: (facts) => ({ ...safePoint(facts), seconds: COUNTS.idleSeconds + 1 }),
  "queue gc": (facts) =>
    sum(
      safePoint(facts),
      estimates(4),
      garbage(facts, 2 * COUNTS.jobs, queueBytes / TABLE_BYTES + FAMILIES),
    ),
  restart,
  move,
  restore,
};

/** An idle store keeps two segments of its log. Its manifest is rewritten at 1 MiB. */
const otherFileBytes = (facts: Facts): number =>
  2 * unit.SEGMENT_BYTES + Math.min(1 << 20, storedBytes(facts) / 8);

export function budgetOf(name: PhaseName, facts: Facts): Amounts {
  const written = usedOf(facts, "flush.tables", "compaction.tables", "purge.tables");
  const writes = PHASES[name].isReadOnly !== true;
  // A check samples 256 tables. One walk may be under way; then come those that find the obsolete
  // values, their tombstones, and nothing more.
  const walkSeconds = 4 * 5 * Math.floor(storedBytes(facts) / (TABLE_BYTES / 2) / 256);
  const derived = sum(
    BUDGETS[name]!(facts),
    // An idle store ticks for its keepalives, and for a few slower timers.
    unit.timers(facts, REPLICAS + Number(name === "move"), name === "idle" ? 7 : 20),
    unit.regionChanges(facts),
    unit.files(facts),
    unit.samples(written),
    // After a flush, the size check opens the tables that cross the borders of each region.
    unit.blockReads("sampling", writes ? 2 * FAMILIES * facts.regions : 0, unit.OPENING_BYTES),
    // The load has left these merges for later. A byte meets up to three of the last level.
    unit.rewrites("compaction", (2 * facts.deferredBytes) / TABLE_BYTES, 4 * facts.deferredBytes),
    // An earlier phase may have outdated a route: by a split, and by a new leader of each half.
    unit.redirects(3),
    {
      seconds: writes ? unit.SETTLING_SECONDS + walkSeconds : 0,
      // Any write may fill a region, and PD may move a leader at any time.
      "store.splits": Number(writes),
      "store.elections": 1,
      "pd.hotTransfers": 1,
      "space.tables": REPLICAS * storedBytes(facts),
      "space.other": REPLICAS * otherFileBytes(facts),
    },
  );
  return times(MARGIN, derived);
}
