/** The budgets of the phases in which a client reads and writes. */
import {
  COUNTS,
  LOAD_BYTES_PER_SECOND,
  type PhaseName,
  STATE_BYTES,
  UPDATE_SECONDS,
} from "./phases.ts";
import { KEY_BYTES, LONG_BYTES, LONG_EVERY, ROW_BYTES, SHORT_BYTES } from "./rows.ts";
import { BLOCK_BYTES } from "./scale.ts";
import * as unit from "./unit-costs.ts";
import {
  ENTRY_WORK,
  type Facts,
  FAMILIES,
  LOOKUP_WORK,
  RECORD_BYTES,
  REPLICAS,
} from "./unit-costs.ts";
import { TABLE_BYTES, usedOf } from "./unit-costs.ts";
import { type Amounts, sum, times } from "./usage.ts";

export type Budgets = Partial<Record<PhaseName, (facts: Facts) => Amounts>>;

/** The mean number of a row's records, and their size. */
export const ROW_RECORDS: number = 1 + 1 / LONG_EVERY;
export const STORED_ROW_BYTES: number = ROW_BYTES - KEY_BYTES + ROW_RECORDS * RECORD_BYTES;
export const SHORT_ROW_BYTES: number = SHORT_BYTES + RECORD_BYTES;
/** The lock, the newest version, and a long value. */
const GET_WORK = (1 + ROW_RECORDS) * LOOKUP_WORK + ROW_BYTES;
const SCAN_WORK = ROW_RECORDS * ENTRY_WORK + LOOKUP_WORK / LONG_EVERY + STORED_ROW_BYTES;
/** A round trip at the network's longest latency, and a block from the disk. */
const [TRIP_SECONDS, READ_SECONDS] = [0.0015, 0.003];
/** Of a filter with ten bits for each key, in each of up to five runs. */
const FALSE_POSITIVES = 5 * 0.01;
const PAGE_ROWS = 256;

/** Reads that each take a timestamp. Random rows may have more long values than their share. */
const reads = (count: number, rows: number, work: number): Amounts =>
  sum(unit.requests(count), {
    "client.timestamps": count,
    "request.sentBytes": rows * ROW_BYTES + 2 * Math.sqrt(rows) * LONG_BYTES,
    "store.readWork": work,
    seconds: 2 * TRIP_SECONDS * count,
  });

/** Blocks that are not cached. Each may need its table opened, and repeats an attempt of `work`. */
function misses({ tables }: Facts, blocks: number, work: number): Amounts {
  const openings = Math.min(blocks, tables / REPLICAS);
  return sum(
    unit.blockReads("request", blocks),
    unit.blockReads("request", openings, unit.OPENING_BYTES),
    {
      "store.readWork": (blocks + openings) * work,
      seconds: (blocks + 2 * openings) * READ_SECONDS,
    },
  );
}

export const coldGets = (facts: Facts, count: number): Amounts =>
  sum(
    reads(count, count, count * GET_WORK),
    misses(facts, count * (ROW_RECORDS + FALSE_POSITIVES), GET_WORK),
  );

/** One-phase commits: a timestamp at each end, one request, and two lookups for each key. */
export const commits = (count: number, keys: number, bytes: number): Amounts =>
  sum(unit.requests(count, bytes), unit.entries(count, bytes), {
    "client.timestamps": 2 * count,
    "store.readWork": 2 * LOOKUP_WORK * keys,
    seconds: 4 * TRIP_SECONDS * count + (bytes / BLOCK_BYTES) * READ_SECONDS,
  });

/**
 * Less than a level 0 of new records. An idle store merges them with runs of at most eight times
 * their size. The flush that comes every 30 s may divide them.
 */
export function smallWrites(
  facts: Facts,
  records: number,
  bytes: number,
  pauses: number = 1,
): Amounts {
  const [jobs, flushed] = [usedOf(facts, "flush.jobs"), usedOf(facts, "flush.writtenBytes")];
  return sum(
    unit.flushes(records, bytes, pauses + 1),
    unit.rewrites(
      "compaction",
      2 * FAMILIES * jobs,
      Math.min(9 * flushed, flushed + 2 * FAMILIES * TABLE_BYTES * jobs),
    ),
    unit.commitNotices(Math.max(pauses, 4)),
    // Their flush lies above the tables at both ends of their range.
    unit.samples(2 * FAMILIES * REPLICAS),
    misses(facts, FAMILIES, 2 * LOOKUP_WORK),
  );
}

/** The merge keeps the table, and rewrites only the block of the two keys. */
function enclosedTable(facts: Facts): Amounts {
  const { enclosedRows } = COUNTS;
  const bytes = enclosedRows * SHORT_ROW_BYTES;
  return sum(
    commits(2, enclosedRows, bytes),
    unit.commitNotices(2),
    unit.flushes(enclosedRows, bytes, 2),
    unit.rewrites("compaction", REPLICAS, REPLICAS * BLOCK_BYTES),
    misses({ ...facts, tables: REPLICAS }, 1, 4 * LOOKUP_WORK),
    { seconds: unit.SETTLING_SECONDS },
  );
}

function load(facts: Facts): Amounts {
  const { rows } = facts;
  const [bytes, batchBytes] = [rows * STORED_ROW_BYTES, COUNTS.batchRows * STORED_ROW_BYTES];
  const seconds = (rows * ROW_BYTES) / LOAD_BYTES_PER_SECOND;
  const splits = Math.ceil(bytes / unit.REGION_BYTES) + 1;
  return sum(
    commits(rows / COUNTS.batchRows, rows, bytes),
    // One transaction may cross each new border. It prewrites and commits on both sides.
    times(splits, commits(3, COUNTS.batchRows, batchBytes)),
    unit.redirects(usedOf(facts, "store.splits", "store.elections"), batchBytes),
    unit.flushes(rows * ROW_RECORDS, bytes, Math.ceil(seconds / 30) + 1),
    // A region reports each change of its size, which is checked every 10 s.
    { seconds, "store.splits": splits, "placement.messages": (facts.regions * seconds) / 10 },
  );
}

export const progressRecords = ({ rows }: Facts): number =>
  Math.ceil(rows / COUNTS.batchRows / COUNTS.progressEvery);

function sortedLoad(facts: Facts): Amounts {
  const [records, flushes] = [progressRecords(facts), usedOf(facts, "flush.jobs")];
  const bytes = records * (LONG_BYTES + 2 * RECORD_BYTES);
  return sum(
    load(facts),
    commits(records, records, bytes),
    unit.commitNotices(records),
    unit.flushes(2 * records, bytes, 0),
    // Of each flush and family: the table with the progress record, and the short last one.
    unit.rewrites("compaction", FAMILIES * flushes, 2 * FAMILIES * flushes * TABLE_BYTES),
    // After a flush, the leader reads the progress record and the last row from new tables.
    misses(
      { ...facts, tables: usedOf(facts, "flush.tables") },
      (2 * flushes) / REPLICAS,
      COUNTS.batchRows * 2 * LOOKUP_WORK,
    ),
  );
}

function randomLoad(facts: Facts): Amounts {
  const batches = facts.rows / COUNTS.batchRows;
  const flushed = usedOf(facts, "flush.writtenBytes");
  // Four flushes become a run. Run k is merged with the k - 1 before it, until a third is the rule.
  const runs = Math.max(1, usedOf(facts, "flush.jobs") / REPLICAS / 4);
  const bytes = flushed * (1 + Math.min(4, (runs + 1) / 2 - 1 / runs));
  return sum(
    load(facts),
    unit.commitNotices(batches),
    unit.rewrites("compaction", bytes / TABLE_BYTES, bytes),
    // A batch seeks to its keys in each run.
    misses(
      { ...facts, tables: usedOf(facts, "flush.tables", "compaction.tables") },
      batches * Math.min(runs, 5),
      COUNTS.batchRows * 2 * LOOKUP_WORK,
    ),
  );
}

/** Each page of a scan may read one table of each family beyond its end. */
function scans(facts: Facts, count: number, rows: number, aheadBytes: number): Amounts {
  const pages =
    count * (Math.ceil(rows / PAGE_ROWS) + (rows * STORED_ROW_BYTES) / unit.REGION_BYTES);
  const bytes = count * rows * STORED_ROW_BYTES + FAMILIES * pages * aheadBytes;
  // A table is opened; then come its first block and the read-ahead.
  const diskReads = 3 * (bytes / TABLE_BYTES + FAMILIES * pages);
  const repeated = Math.min(rows * SCAN_WORK, unit.SLICE_WORK / 2);
  return sum(
    reads(count, count * rows, count * rows * SCAN_WORK + pages * 16 * LOOKUP_WORK),
    unit.requests(pages - count + 2),
    {
      "request.reads": diskReads,
      "request.readBytes": bytes,
      "store.readWork": usedOf(facts, "request.reads") * repeated,
      seconds: (bytes / BLOCK_BYTES) * READ_SECONDS,
    },
  );
}

/** Each of two regions gets a read or a lock in memory, a prewrite and a commit. */
function transactions(facts: Facts): Amounts {
  const count = COUNTS.transactions;
  const keys = 2 * count;
  // A lock has the value, the primary key and the secondary. The commit deletes it.
  const bytes = keys * (2 * SHORT_ROW_BYTES + 2 * RECORD_BYTES);
  return sum(
    unit.requests(3 * keys, keys * SHORT_ROW_BYTES),
    unit.entries(2 * keys, bytes),
    smallWrites(facts, keys, keys * SHORT_ROW_BYTES),
    {
      // Two for each transaction, and one for each pessimistic lock.
      "client.timestamps": 2 * count + keys / 2,
      "store.readWork": 3 * keys * 2 * LOOKUP_WORK,
      seconds: 10 * TRIP_SECONDS * count,
    },
  );
}

/**
 * A put takes four round trips, so a quarter of the callers are at each stage. Those that arrive
 * together share a call for timestamps, an entry and a sync: on average at least two of them.
 */
function concurrentPuts(facts: Facts): Amounts {
  const count = COUNTS.bursts * COUNTS.callers;
  const bytes = count * SHORT_ROW_BYTES;
  const shared = { ...commits(count / 2, count, bytes), "client.timestamps": count / 2 };
  return sum(shared, unit.requests(count / 2), smallWrites(facts, count, bytes));
}

function rawKeys(facts: Facts): Amounts {
  const count = COUNTS.transactions;
  const bytes = 2 * count * SHORT_ROW_BYTES;
  return sum(
    unit.requests(2 * count + 2, bytes),
    unit.entries(count + 1, bytes),
    smallWrites(facts, 2 * count, bytes),
    // The first write to a store is refused once, to learn the time for its deadline.
    unit.redirects(1),
    {
      "request.sentBytes": 3 * count * SHORT_ROW_BYTES,
      "store.readWork": 3 * count * (LOOKUP_WORK + SHORT_BYTES),
    },
  );
}

/** A message per commit and per second. The watch holds GC back, and lasts two seconds. */
function watch(facts: Facts): Amounts {
  const { updates } = COUNTS;
  const [bytes, messages] = [updates * SHORT_ROW_BYTES, updates + 4];
  return sum(commits(updates, updates, bytes), smallWrites(facts, updates, bytes), {
    "request.messages": messages,
    "request.sentBytes": bytes + messages * 2 * RECORD_BYTES,
    // The previous value of each key.
    "store.readWork": updates * GET_WORK,
    "store.yields": 2,
    "client.timestamps": 2,
    "client.pdCalls": 4,
    "pd.syncs": 2,
    seconds: 2,
  });
}

function queue(facts: Facts): Amounts {
  const { jobs, batchRows } = COUNTS;
  const [batches, bytes] = [jobs / batchRows, jobs * (SHORT_ROW_BYTES + RECORD_BYTES)];
  return sum(
    commits(2 * batches, 2 * jobs, bytes),
    unit.requests(batches),
    smallWrites(facts, 2 * jobs, bytes),
    misses(facts, 8, unit.SLICE_WORK),
    {
      "request.sentBytes": jobs * SHORT_ROW_BYTES,
      // A job is read once. Its two versions are passed by up to four later scans, until they lie
      // in a known empty range.
      "store.readWork": jobs * (1 + 2 * 4) * (ENTRY_WORK + SHORT_ROW_BYTES),
    },
  );
}

function fewUpdates(facts: Facts): Amounts {
  const { updates } = COUNTS;
  const [bytes, seconds] = [updates * STORED_ROW_BYTES, updates * UPDATE_SECONDS];
  return sum(
    commits(updates, updates, bytes),
    // The store is idle between them, and may flush at each check.
    smallWrites(facts, updates * ROW_RECORDS, bytes, seconds / 5),
    misses(facts, updates, 2 * LOOKUP_WORK),
    // They lie above all sorted tables, some of which had nothing above them before.
    unit.samples((REPLICAS * facts.rows * STORED_ROW_BYTES) / TABLE_BYTES),
    { seconds },
  );
}

/** The first poll passes both versions of each job. The others seek past them. */
function polls(facts: Facts): Amounts {
  const count = COUNTS.polls;
  const bytes = count * (SHORT_ROW_BYTES + RECORD_BYTES);
  return sum(
    commits(2, 2 * count, bytes),
    // The move and the restore have outdated the route and the leader for the first commit.
    unit.redirects(2, count * SHORT_ROW_BYTES),
    smallWrites(facts, 2 * count, bytes),
    reads(count, 0, count * 4 * LOOKUP_WORK + 2 * count * (ENTRY_WORK + SHORT_ROW_BYTES)),
  );
}

function manyFlushes(facts: Facts): Amounts {
  const { flushes, overwrites } = COUNTS;
  const [rows, puts] = [2 * flushes, flushes * overwrites];
  const [rowBytes, stateBytes] = [rows * SHORT_ROW_BYTES, STATE_BYTES + RECORD_BYTES];
  return sum(
    commits(rows, rows, rowBytes),
    unit.requests(puts, puts * stateBytes),
    unit.entries(puts, puts * stateBytes),
    unit.commitNotices(rows + flushes),
    // A flush has only the last value of the raw key.
    unit.flushes(rows, rowBytes + (flushes + 1) * stateBytes, flushes + 1),
    // Four flushes become a run, and so do their four values one. The runs are far below a third of
    // the sorted table, so they are merged only with each other: a row at most five times.
    unit.rewrites(
      "compaction",
      REPLICAS * flushes,
      (1 + 2 / 4) * usedOf(facts, "flush.writtenBytes") + REPLICAS * 5 * rowBytes,
    ),
    // A purge may drop a value first, for which it also reads the next one.
    unit.rewrites("purge", REPLICAS * flushes, 2 * REPLICAS * flushes * stateBytes),
    misses({ ...facts, tables: usedOf(facts, "flush.tables") }, rows, 2 * LOOKUP_WORK),
    unit.samples((REPLICAS * facts.rows * STORED_ROW_BYTES) / TABLE_BYTES),
    { seconds: ((puts * stateBytes) / BLOCK_BYTES) * READ_SECONDS },
  );
}

const { gets, hotRows } = COUNTS;

export const REQUEST_BUDGETS: Budgets = {
  "enclosed table": enclosedTable,
  "sorted load": sortedLoad,
  "cold gets": (facts) => coldGets(facts, gets),
  "absent gets": (facts) =>
    sum(reads(gets, 0, gets * 2 * LOOKUP_WORK), misses(facts, gets * FALSE_POSITIVES, GET_WORK)),
  "hot gets": (facts) =>
    sum(reads(gets, gets, gets * GET_WORK), misses(facts, hotRows * ROW_RECORDS, GET_WORK)),
  // Only a new leader lacks the blocks.
  "cached gets": (facts) =>
    sum(
      reads(gets, gets, gets * GET_WORK),
      misses(facts, usedOf(facts, "store.elections") * hotRows * ROW_RECORDS, GET_WORK),
    ),
  // One attempt orders the blocks of all keys: a round opens tables, and a round reads, per family.
  "batch get": (facts) =>
    sum(
      reads(1, gets, (1 + 2 * FAMILIES) * gets * GET_WORK),
      unit.requests(facts.regions - 1, gets * 2 * KEY_BYTES),
      misses(facts, gets * ROW_RECORDS, 0),
    ),
  "long scans": (facts) => scans(facts, 2, COUNTS.scannedRows, TABLE_BYTES),
  "short scans": (facts) => scans(facts, COUNTS.shortScans, COUNTS.shortScanRows, TABLE_BYTES / 2),
  "random load": randomLoad,
  "few updates": fewUpdates,
  transactions,
  "concurrent puts": concurrentPuts,
  "raw keys": rawKeys,
  watch,
  queue,
  polls,
  "many flushes": manyFlushes,
};
