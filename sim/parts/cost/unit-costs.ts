/**
 * What the design allows for one unit of work, on all stores together. docs/design/039-cost.md has
 * the reasoning. The numbers are written out, so that they do not follow a change of the engine.
 */
import { QUIET_SECONDS } from "./cluster.ts";
import type { PhaseName } from "./phases.ts";
import { BLOCK_BYTES, scaled } from "./scale.ts";
import { type Amounts, type Item, sum, times } from "./usage.ts";

/** What a budget may depend on. */
export interface Facts {
  /** Of each table. */
  readonly rows: number;
  /** The phases so far, with this one. */
  readonly done: readonly PhaseName[];
  /** At the end of the phase. */
  readonly regions: number;
  /** Of all stores, at its start. */
  readonly tables: number;
  /** Of the random load's tables above the last level that this phase has removed. */
  readonly deferredBytes: number;
  /** One item may bound another, as tables bound syncs. No item depends on itself. */
  readonly used: Amounts;
}

export const usedOf = ({ used }: Facts, ...items: readonly Item[]): number =>
  items.reduce((total, item) => total + (used[item] ?? 0), 0);

export const REPLICAS = 3;
export const FOLLOWERS: number = REPLICAS - 1;
/** Those that hold rows: `write` and `default`. */
export const FAMILIES = 2;

export const MEMTABLE_BYTES: number = scaled(128 << 20);
export const TABLE_BYTES: number = scaled(8 << 20);
export const REGION_BYTES: number = scaled(256 << 20);
export const SEGMENT_BYTES: number = scaled(32 << 20);
export const PIECE_BYTES: number = scaled(1 << 20);
export const COMPACTION_BYTES_PER_SECOND: number = scaled(32 << 20);
const PREALLOCATED_BYTES = scaled(256 << 10);

/** An encoded key with its timestamp, and the fields of a record beside its value. */
export const RECORD_BYTES = 60;
/** What a record takes in a memtable, beyond that. */
const MEMORY_BYTES = 180;
/** A message without entries; the frame of a log batch; a region's record or apply state. */
const [MESSAGE_BYTES, BATCH_BYTES, REGION_STATE_BYTES] = [60, 60, 160];
/** A table's footer, properties, least index and filter; and its description in the manifest. */
const [TABLE_TAIL_BYTES, TABLE_META_BYTES] = [400, 260];
/** A block ends with the entry that fills it, which may be a long value. */
export const BLOCK_READ_BYTES: number = BLOCK_BYTES + 1100;
/** Opening a table reads its last 8 KiB. */
export const OPENING_BYTES: number = 8 << 10;
export const LOOKUP_WORK = 1024;
export const ENTRY_WORK = 512;
export const SLICE_WORK: number = 256 << 10;

/** Idleness is noticed after 2 s. Space is checked every 5 s, and sizes every 10 s. */
export const SETTLING_SECONDS: number = 2 + 5 + 10 + QUIET_SECONDS;

/** Calls of the client. A request has a context and a few keys beside its `bytes`. */
export const requests = (count: number, bytes: number = 0): Amounts => ({
  "client.requests": count,
  "client.sentBytes": 240 * count + bytes,
  "request.messages": count,
});

/** Requests that get a region error, and the question for the region or the store after each. */
export const redirects = (count: number, bytes: number = 0): Amounts => ({
  "client.requests": count,
  "client.sentBytes": count * (240 + bytes),
  "client.pdCalls": count,
  "repeat.messages": count,
});

export const blockReads = (
  cause: "request" | "gc" | "sampling" | "backup",
  count: number,
  bytes: number = BLOCK_READ_BYTES,
): Amounts => ({
  [`${cause}.reads`]: count,
  [`${cause}.readBytes`]: count * bytes,
});

const controlMessages = (count: number, bytes: number = MESSAGE_BYTES): Amounts => ({
  "control.messages": count,
  "control.sentBytes": count * bytes,
});

/** Batches of the log. A small one also writes as many zeros ahead. */
const logBatches = (count: number, bytes: number): Amounts => ({
  "log.syncs": count,
  "log.writtenBytes": (bytes + count * BATCH_BYTES) * (bytes > count * PREALLOCATED_BYTES ? 1 : 2),
});

/** Each entry goes once to each follower, is answered, and is synced once by each replica. */
export const entries = (count: number, bytes: number): Amounts =>
  sum(times(REPLICAS, logBatches(count, bytes)), {
    "store.entries": count,
    "log.messages": 2 * FOLLOWERS * count,
    "log.sentBytes": FOLLOWERS * (bytes + 2 * MESSAGE_BYTES * count),
  });

/** After a series of writes, one exchange with each follower carries the commit index. */
export const commitNotices = (count: number): Amounts => controlMessages(2 * FOLLOWERS * count);

/** A region that is awake sends five heartbeats a second, and reports to PD every third second. */
export const awake = (seconds: number): Amounts =>
  sum(controlMessages(2 * FOLLOWERS * 5 * seconds, 2 * MESSAGE_BYTES), {
    "placement.messages": seconds / 3,
  });

/** An entry that wakes its region for up to a second. An empty append carries its commit index. */
export const adminEntries = (count: number): Amounts =>
  times(
    count,
    sum(
      entries(1, REGION_STATE_BYTES),
      times(REPLICAS, logBatches(1, REGION_STATE_BYTES)),
      awake(1),
      commitNotices(1),
      {
        "log.messages": 2 * FOLLOWERS,
        "log.sentBytes": 2 * FOLLOWERS * MESSAGE_BYTES,
        "placement.messages": 2,
        "manifest.syncs": REPLICAS,
      },
    ),
  );

/** Each replica flushes the records once: when its memtable is full, and `timed` times besides. */
export function flushes(records: number, bytes: number, timed: number): Amounts {
  const jobs = Math.floor((bytes + records * MEMORY_BYTES) / MEMTABLE_BYTES) + timed;
  return times(REPLICAS, { "flush.jobs": jobs, "flush.writtenBytes": bytes });
}

/** Jobs that read and write so many bytes on all stores. A store runs one at a time. */
export const rewrites = (cause: "compaction" | "purge", jobs: number, bytes: number): Amounts => ({
  [`${cause}.jobs`]: jobs,
  [`${cause}.readBytes`]: bytes,
  [`${cause}.writtenBytes`]: bytes,
  seconds: bytes / REPLICAS / COMPACTION_BYTES_PER_SECOND,
});

/** A table is sampled once in its life: 16 entries, with one read of three blocks for each. */
export const samples = (tables: number): Amounts =>
  sum(
    blockReads("sampling", 16 * tables, 3 * BLOCK_BYTES),
    blockReads("sampling", tables, OPENING_BYTES),
  );

/** The timers of so many stores and of PD. */
export function timers(facts: Facts, stores: number, ticksPerSecond: number): Amounts {
  const seconds = usedOf(facts, "seconds");
  const every = (...periods: readonly number[]): number =>
    periods.reduce((count, period) => count + Math.ceil(seconds / period), 0);
  // Keepalives and resolved timestamps between each two stores, and leader checks.
  const exchanges = stores * (stores - 1) * every(0.2, 20) + FOLLOWERS * facts.regions * every(30);
  // The heartbeat, the safe point, the oracle's time, and the two calls of a resolved timestamp.
  const calls = stores * every(3, 10, 15, 20, 20) + facts.regions * every(60);
  // A store confirms the timestamps of requests with the oracle.
  const confirmations = Math.min(usedOf(facts, "client.timestamps"), stores * every(0.5));
  return sum(controlMessages(2 * exchanges, 40), {
    "placement.messages": calls + confirmations,
    "store.ticks": stores * every(1 / ticksPerSecond),
    // The oracle renews its window of a second when half has passed.
    "pd.syncs": every(0.5) + 1,
  });
}

/** What follows from the splits and the elections that have happened. */
export function regionChanges(facts: Facts): Amounts {
  const election = sum(
    // A pre-vote and a vote, which each replica syncs; then the leader's first entry.
    controlMessages(4 * FOLLOWERS, 2 * MESSAGE_BYTES),
    times(REPLICAS, logBatches(1, 0)),
    adminEntries(1),
    // Its first probe may be sent again. Its store polls for operators, and asks for a timestamp.
    { "repeat.messages": FOLLOWERS, "repeat.sentBytes": FOLLOWERS * 2 * MESSAGE_BYTES },
    { "placement.messages": 6, "pd.syncs": 1 },
  );
  // The new region elects a leader, which PD may move once to even the counts. A split also
  // divides the load, so the hot scheduler may move one.
  const split = sum(adminEntries(1), {
    "store.elections": 2,
    "pd.hotTransfers": 1,
    "pd.syncs": 2,
    "placement.messages": 3,
  });
  return sum(
    times(usedOf(facts, "store.elections"), election),
    times(usedOf(facts, "store.splits"), split),
    { "store.elections": usedOf(facts, "pd.hotTransfers") },
  );
}

/** What follows from the jobs that have run, and from the bytes that were logged. */
export function files(facts: Facts): Amounts {
  const { regions } = facts;
  const segments = usedOf(facts, "log.writtenBytes") / SEGMENT_BYTES;
  const edits = usedOf(facts, "manifest.syncs");
  const pdBytes = 2 * BATCH_BYTES * usedOf(facts, "pd.syncs");
  return sum(
    ...(["flush", "compaction", "purge", "snapshot", "import"] as const).map((cause) => {
      const [jobs, tables] = [usedOf(facts, `${cause}.jobs`), usedOf(facts, `${cause}.tables`)];
      const full = usedOf(facts, `${cause}.writtenBytes`) / TABLE_BYTES;
      // Tables end early at a border or a cut, but not below an eighth of their size.
      const ends =
        cause === "compaction" ? 2 * full : Math.min(FAMILIES * regions * jobs, 8 * full);
      const inputs = usedOf(facts, `${cause}.readBytes`) / (TABLE_BYTES / 2) + 8 * jobs;
      return sum(manifestTables(tables), {
        [`${cause}.tables`]: full + ends + (FAMILIES + 1) * jobs,
        // Each table, and the directory once.
        [`${cause}.syncs`]: tables + jobs,
        // The footer, the properties, the index, the filter, and all blocks at once.
        [`${cause}.reads`]: cause === "flush" ? 0 : 5 * inputs,
        [`${cause}.writtenBytes`]: (FAMILIES + 1) * jobs * TABLE_TAIL_BYTES,
        // The job's edit, and the moves of its tables to lower levels.
        "manifest.syncs": 3 * jobs,
      });
    }),
    // A flush lets the regions truncate their logs, at once and when the store is idle.
    times(2 * usedOf(facts, "flush.jobs"), logBatches(1, 20 * regions)),
    {
      // A segment is closed, created and removed.
      "log.syncs": segments === 0 ? 0 : 3 * (segments + REPLICAS),
      "log.writtenBytes": usedOf(facts, "store.entries") === 0 ? 0 : REPLICAS * PREALLOCATED_BYTES,
      "manifest.writtenBytes": edits * (BATCH_BYTES + regions * REGION_STATE_BYTES),
      "pd.writtenBytes": 2 * pdBytes + (64 << 10),
      // A step ends after two slices of reads, or when a read has to wait.
      "store.yields":
        usedOf(facts, "store.readWork") / SLICE_WORK +
        usedOf(facts, "request.reads", "backup.reads"),
    },
  );
}

/** The manifest names a new table, and names it again when it moves down. */
export const manifestTables = (count: number): Amounts => ({
  "manifest.writtenBytes": 2 * count * TABLE_META_BYTES,
});
