/**
 * The budgets of each phase of the cost scenario, for all stores together. Each states a rule of
 * the design. Ticks and heartbeats have budgets only while the cluster is idle.
 */
import { COUNTS, type PhaseName } from "./phases.ts";
import { ROW_BYTES } from "./rows.ts";
import { BACKUP_SIZES, BLOCK_BYTES, DISK } from "./scale.ts";
import * as unit from "./unit-costs.ts";
import { type Facts, FAMILIES, FOLLOWERS, REPLICAS, TABLE_BYTES, usedOf } from "./unit-costs.ts";
import { type Amounts, times } from "./usage.ts";

/** This covers the headers, indexes and filters that the unit costs leave out. */
const MARGIN = 1.1;
const PAGE_ROWS = 256;

const { gets, hotRows, updates, transactions } = COUNTS;

/** A row is logged and flushed once by each replica, and is sent once to each follower. */
function load(facts: Facts): Amounts {
  const bytes = facts.rows * unit.STORED_ROW_BYTES;
  const splits = usedOf(facts, "store.splits");
  return {
    "log.writtenBytes": REPLICAS * bytes,
    "log.sentBytes": FOLLOWERS * bytes,
    "flush.writtenBytes": REPLICAS * bytes,
    "space.tables": REPLICAS * unit.loadedBytes(facts),
    // A new region elects a leader. Then the balancer and the hot scheduler may each move one.
    "store.elections": 1 + 2 * splits + usedOf(facts, "pd.hotTransfers"),
    "pd.hotTransfers": 1 + splits,
  };
}

/**
 * Four flushes become a sorted run. Each run is merged with the earlier ones, at most four times.
 */
function randomLoad(facts: Facts): Amounts {
  const runs = Math.max(1, usedOf(facts, "flush.jobs") / REPLICAS / 4);
  const rewrites = 1 + Math.min(4, (runs + 1) / 2 - 1 / runs);
  return {
    ...load(facts),
    "compaction.writtenBytes": rewrites * usedOf(facts, "flush.writtenBytes"),
  };
}

/** A scan reads its rows, and each page reads ahead by `aheadBytes` in each family. */
function scans(count: number, rows: number, aheadBytes: number): Amounts {
  const bytes = rows * unit.STORED_ROW_BYTES;
  const pages = Math.ceil(rows / PAGE_ROWS) + bytes / unit.REGION_BYTES;
  return { "request.readBytes": count * (bytes + FAMILIES * pages * aheadBytes) };
}

/**
 * Each replica syncs an entry once. A change of a region syncs a vote, an entry and the region's
 * state. A flush lets the log be truncated twice, and a segment be closed, created and removed.
 */
const logEntries = (facts: Facts, count: number): Amounts => ({
  "log.syncs": REPLICAS * (count + 3 * unit.regionChanges(facts)) + 5 * usedOf(facts, "flush.jobs"),
});

function fullBackup(facts: Facts): Amounts {
  const files = (unit.loadedRows(facts) * ROW_BYTES) / BACKUP_SIZES.fileBytes + facts.regions;
  return {
    // Each table is read once. At the end of a file, one table of each family is read again.
    "backup.readBytes": unit.loadedBytes(facts) + FAMILIES * files * TABLE_BYTES,
    // Each of a get's four reads may wait for the longest read-ahead of the backup.
    "client.slowestGetMs": (4 * (256 << 10) * 1000) / DISK.sharedBytesPerSecond!,
  };
}

/**
 * GC reads only tables with garbage, and at most twice, since a batch may end in its read-ahead.
 */
const sweptBytes = (garbageBytes: number): number =>
  2 * REPLICAS * (garbageBytes + FAMILIES * TABLE_BYTES);

/** The periodic work of an idle cluster. Only its slowest timers cost anything for each region. */
function idleTimers(facts: Facts): Amounts {
  const { regions } = facts;
  const every = (...periodsInSeconds: readonly number[]): number =>
    periodsInSeconds.reduce((sum, one) => sum + Math.ceil(usedOf(facts, "seconds") / one), 0);
  // A region is awake for a few seconds after a split or an election. Its stores then skip no tick.
  const changes = unit.regionChanges(facts);
  const awakeSeconds = 5 * changes;
  // Each store sends each other one keepalives and resolved timestamps. A leader sends its
  // followers leader checks, and heartbeats while it is awake. Each request has a response.
  const requests = REPLICAS * every(0.2, 20) + regions * every(30) + awakeSeconds / 0.2;
  const messages = 2 * FOLLOWERS * requests;
  return {
    // A store ticks five times a second for its keepalives, and twice for all slower timers.
    "store.ticks": REPLICAS * (7 * every(1) + 20 * awakeSeconds),
    "control.messages": messages,
    "control.sentBytes": messages * unit.CONTROL_MESSAGE_BYTES,
    // A store's heartbeat, the safe point, the oracle's time, and the two calls of a resolved
    // timestamp. A region reports once a minute, and a few times after a change.
    "placement.messages": REPLICAS * every(3, 10, 15, 20, 20) + regions * every(60) + 8 * changes,
    // The oracle renews its window of a second when half has passed.
    "pd.syncs": every(0.5) + 2 * changes,
  };
}

const BUDGETS: Readonly<Record<PhaseName, (facts: Facts) => Amounts>> = {
  // The merge keeps the table, and rewrites only the block of the two keys around it.
  "enclosed table": () => ({ "compaction.writtenBytes": REPLICAS * BLOCK_BYTES }),
  "sorted load": (facts) => ({
    ...load(facts),
    // Only the table with the progress record and the short last table of a flush are rewritten.
    "compaction.writtenBytes": 2 * FAMILIES * usedOf(facts, "flush.jobs") * TABLE_BYTES,
  }),
  "cold gets": (facts) => ({
    "request.readBytes": unit.cacheMissBytes(
      facts,
      gets * (unit.ROW_RECORDS + unit.FALSE_POSITIVES),
    ),
    "client.requests": gets + unit.redirects(facts),
    "client.timestamps": gets,
  }),
  "absent gets": (facts) => ({
    "request.readBytes": unit.cacheMissBytes(facts, gets * unit.FALSE_POSITIVES),
  }),
  "hot gets": (facts) => ({
    "request.readBytes": unit.cacheMissBytes(facts, hotRows * unit.ROW_RECORDS),
  }),
  // Only a new leader lacks the blocks.
  "cached gets": (facts) => times(usedOf(facts, "store.elections"), BUDGETS["hot gets"](facts)),
  "batch get": (facts) => ({ "client.requests": facts.regions + unit.redirects(facts) }),
  "long scans": () => scans(2, COUNTS.scannedRows, TABLE_BYTES),
  "short scans": () => scans(COUNTS.shortScans, COUNTS.shortScanRows, TABLE_BYTES / 2),
  "random load": randomLoad,
  "full backup": fullBackup,
  // An idle store merges new records only with sorted runs of at most eight times their size.
  "few updates": (facts) => ({
    "compaction.writtenBytes":
      9 * usedOf(facts, "flush.writtenBytes") + unit.deferredMergeBytes(facts),
  }),
  // A changed row costs three blocks: its new record, its value, and its version in the base.
  "incremental backup": ({ regions }) => ({
    "backup.readBytes": (3 * updates + regions) * unit.BLOCK_READ_BYTES,
  }),
  // The progress record's tables are swept. The old version of an updated row is found by a seek.
  gc: (facts) => ({
    "gc.readBytes":
      sweptBytes(FAMILIES * unit.progressBytes(facts)) +
      2 * REPLICAS * updates * unit.BLOCK_READ_BYTES,
  }),
  // A new safe point alone makes no store use its disk.
  idle: (facts) => ({
    ...logEntries(facts, 0),
    ...idleTimers(facts),
    "gc.readBytes": 0,
    "sampling.readBytes": 0,
    "flush.writtenBytes": 0,
  }),
  // Each of two regions gets a read or a lock in memory, a prewrite and a commit.
  transactions: (facts) => ({
    ...logEntries(facts, 2 * 2 * transactions),
    "client.requests": 2 * 3 * transactions + unit.redirects(facts),
    // A transaction takes two timestamps, and every other one takes two more for its locks.
    "client.timestamps": 3 * transactions,
  }),
  // On average, at least two puts share a log entry, and four timestamps share a call.
  "concurrent puts": (facts) => ({
    ...logEntries(facts, (COUNTS.bursts * COUNTS.callers) / 2),
    "client.timestamps": (COUNTS.bursts * COUNTS.callers) / 2,
  }),
  // Each call is one request, and each write is one entry.
  "raw keys": (facts) => ({
    ...logEntries(facts, transactions + 1),
    "client.requests": 2 * transactions + 2 + unit.redirects(facts),
  }),
  // A watch adds no entry to those of the commits.
  watch: (facts) => logEntries(facts, updates),
  // A job has two commits of two lookups each, and is read once. At most four later scans pass its
  // two versions, until they lie in a known empty range.
  queue: () => ({
    "store.readWork": COUNTS.jobs * (4 * unit.LOOKUP_WORK + (1 + 2 * 4) * unit.VERSION_WORK),
  }),
  "queue gc": () => ({ "gc.readBytes": sweptBytes(unit.QUEUE_BYTES) }),
  // The store catches up from the log.
  restart: () => ({ "snapshot.sentBytes": 0 }),
  // Each table is sent once. One that crosses a border may be sent for both regions.
  move: (facts) => ({
    "snapshot.sentBytes":
      usedOf(facts, "space.tables") / REPLICAS + facts.regions * 2 * FAMILIES * TABLE_BYTES,
  }),
  // The leader builds the tables, and sends them once to each follower.
  restore: (facts) => ({ "import.sentBytes": FOLLOWERS * unit.loadedBytes(facts) }),
  // A job's commits and a poll take four lookups each. Only the first poll passes the deleted jobs.
  polls: () => ({
    "store.readWork": COUNTS.polls * (2 * 4 * unit.LOOKUP_WORK + 2 * unit.VERSION_WORK),
  }),
  // A merge of four flushes keeps one of their four raw values, and a later merge may copy it. The
  // runs are small, so they are merged only with each other, which copies a row at most five times.
  "many flushes": (facts) => ({
    "compaction.writtenBytes":
      (2 / 4) * usedOf(facts, "flush.writtenBytes") +
      5 * REPLICAS * 2 * COUNTS.flushes * unit.SHORT_ROW_BYTES +
      unit.deferredMergeBytes(facts),
  }),
};

export const budgetOf = (name: PhaseName, facts: Facts): Amounts =>
  times(MARGIN, BUDGETS[name](facts));
