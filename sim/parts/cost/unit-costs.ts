/**
 * What the design allows for one unit of work. The numbers are written out, so that they do not
 * follow a change of the engine.
 */
import { COUNTS, type PhaseName } from "./phases.ts";
import { KEY_BYTES, LONG_BYTES, LONG_EVERY, ROW_BYTES, SHORT_BYTES } from "./rows.ts";
import { BLOCK_BYTES, scaled } from "./scale.ts";
import type { Amounts, Item } from "./usage.ts";

/** What a budget may depend on. */
export interface Facts {
  /** The number of rows that each of the two loads writes. */
  readonly rows: number;
  /** The phases so far, including this one. */
  readonly done: readonly PhaseName[];
  /** The number of regions at the end of the phase. */
  readonly regions: number;
  /** The number of tables on all stores at the start of the phase. */
  readonly tables: number;
  /**
   * The size of the tables that the random load left above the last level, and this phase merged.
   */
  readonly deferredBytes: number;
  /** One item may bound another, as flushes bound compactions. No item depends on itself. */
  readonly used: Amounts;
}

export const usedOf = ({ used }: Facts, ...items: readonly Item[]): number =>
  items.reduce((total, item) => total + (used[item] ?? 0), 0);

export const REPLICAS = 3;
export const FOLLOWERS: number = REPLICAS - 1;
/** The column families `write` and `default` hold rows. */
export const FAMILIES = 2;

export const TABLE_BYTES: number = scaled(8 << 20);
export const REGION_BYTES: number = scaled(256 << 20);
/** A block ends with the entry that fills it, which may be a long value. */
export const BLOCK_READ_BYTES: number = BLOCK_BYTES + 1100;
/** Opening a table reads its last 8 KiB. */
const OPENING_BYTES = 8 << 10;
/** A Bloom filter passes 1 % of absent keys, in each of up to five sorted runs. */
export const FALSE_POSITIVES: number = 5 * 0.01;

/** The mean size of a keepalive and its response. */
export const CONTROL_MESSAGE_BYTES = 40;

/** A record has so many bytes beside its value. */
const RECORD_BYTES = 60;
/** A long value has a second record. */
export const ROW_RECORDS: number = 1 + 1 / LONG_EVERY;
export const STORED_ROW_BYTES: number = ROW_BYTES - KEY_BYTES + ROW_RECORDS * RECORD_BYTES;
export const SHORT_ROW_BYTES: number = SHORT_BYTES + RECORD_BYTES;
/** Each job of the queue has a put and a delete. */
export const QUEUE_BYTES: number = COUNTS.jobs * (SHORT_ROW_BYTES + RECORD_BYTES);

/** A seek and a step over a short row cost so many units of `ReadBudget`. */
export const LOOKUP_WORK = 1024;
export const VERSION_WORK: number = 512 + SHORT_ROW_BYTES;

const has = ({ done }: Facts, name: PhaseName): number => Number(done.includes(name));

export const loadedRows = (facts: Facts): number =>
  facts.rows * (has(facts, "sorted load") + has(facts, "random load"));

/** The size of the loaded rows on one store, without compression. */
export const loadedBytes = (facts: Facts): number => loadedRows(facts) * STORED_ROW_BYTES;

/** The size of all versions of the sorted load's progress record. */
export const progressBytes = ({ rows }: Facts): number =>
  Math.ceil(rows / COUNTS.batchRows / COUNTS.progressEvery) * LONG_BYTES;

/** A block that is not cached may also need its table opened. */
export const cacheMissBytes = ({ tables }: Facts, blocks: number): number =>
  blocks * BLOCK_READ_BYTES + Math.min(blocks, tables / REPLICAS) * OPENING_BYTES;

/**
 * Any phase may do merges that the random load left. A byte meets up to three of the last level.
 */
export const deferredMergeBytes = ({ deferredBytes }: Facts): number => 4 * deferredBytes;

/** A region may split, and PD may move a leader, in any phase. */
export const regionChanges = (facts: Facts): number =>
  usedOf(facts, "store.splits", "store.elections");

/**
 * An outdated route costs up to three requests: one for a split, and one for each half's leader.
 */
export const redirects = (facts: Facts): number => 3 * (facts.regions + regionChanges(facts));
