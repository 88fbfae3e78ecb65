/**
 * Background jobs: flush, compaction, extraction and build. A job writes only new files that
 * nothing else refers to. Each `yield` is a slice of disk operations, possibly empty, which the
 * driver must perform before it resumes the job. A job syncs every file and then the directory, so
 * the tables in its result are durable.
 *
 * All jobs but `build` merge sources, newest first, into new tables. The merge keeps the newest
 * entry of each key unless a newer range tombstone covers it, and the union of all range
 * tombstones.
 */
import { unreachable } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { TableCache } from "../../table/cache.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry, EntryCursor, TableDamage, TableMeta } from "../../table/types.ts";
import { COLUMN_FAMILIES } from "../../types.ts";
import type { ColumnFamily } from "../../types.ts";
import {
  RangeTombstoneFinder,
  NO_RANGE_TOMBSTONES,
  rangeTombstonesWithin,
  unite,
} from "../range-tombstones.ts";
import { filterOf, filtered, KEEP_VERSIONS } from "../compaction/filter.ts";
import type { EntryFilter, GarbageFilter } from "../compaction/filter.ts";
import { JobInput } from "./input.ts";
import { JobOutput } from "./output.ts";
import { MergeCursor } from "../reading/merge.ts";
import type { MergeInput } from "../reading/merge.ts";
import { MemtableEntries } from "../reading/source.ts";
import { tableOf } from "../run.ts";
import { withChecksum } from "./reuse.ts";
import { buildTables } from "./staging-file.ts";
import type {
  BuildJob,
  CompactionJob,
  ExtractJob,
  FlushJob,
  Job,
  JobFailure,
  JobOutcome,
} from "../types.ts";
import { isObsolete } from "../compaction/purge.ts";

/** A job's cache: one block of each run, and the index and filter of its table. */
const CACHE_BYTES = 4 << 20;
/** Overhead that each entry adds to the size of a slice, besides its key and value. */
const ENTRY_BYTES = 16;

const ALL = Object.freeze({ lower: EMPTY_KEY, upper: EMPTY_KEY });

type MergingJob = Exclude<Job, BuildJob>;

/** The input and options for the output tables of one column family. */
interface Part {
  readonly cf: ColumnFamily;
  readonly cursor: EntryCursor;
  /** The input cursors, which report corruption. */
  readonly inputs: readonly JobInput[];
  readonly from: Key;
  /** The range tombstones of the output. */
  readonly rangeTombstones: readonly KeyRange[];
  /** No older data lies below the output, so tombstones can be dropped. */
  readonly bottom: boolean;
  readonly filter: EntryFilter;
  readonly cuts?: readonly Key[];
  /** In a purge or above reused tables: entries to drop without leaving a tombstone. */
  readonly drops?: ((key: Key, entry: Entry) => boolean) | undefined;
}

const NO_FILTER: EntryFilter = filterOf({ type: "none" }, KEEP_VERSIONS);

/** The slices of `job`. Reads its tables through `disk`. */
export function* runJob(
  job: Job,
  disk: DiskReader,
  garbage: GarbageFilter = KEEP_VERSIONS,
): Generator<readonly DiskOperation[], JobOutcome, void> {
  if (job.type === "build") return yield* buildTables(job, disk);
  const parts = partsOf(job, new TableCache(disk, CACHE_BYTES), garbage);
  const output = new JobOutput(job, job.type === "compaction" ? job.boundaries : []);
  for (const [i, part] of parts.entries()) {
    output.begin(part.cf, part.rangeTombstones, parts.length - 1 - i, part.cuts);
    yield* writePart(part, output, job.sliceBytes);
    const damage = damageIn(part);
    if (damage !== undefined) return { ok: false, failure: failureOf(damage) };
    output.end();
    yield output.slice();
  }
  if (output.tables.length > 0) yield [{ type: "sync_directory" }];
  const { tables, writtenBytes } = output;
  for (const table of job.type === "extract"
    ? job.families.flatMap(({ reused = [] }) => reused)
    : []) {
    const checked = yield* withChecksum(table, disk);
    if ("detail" in checked) return { ok: false, failure: failureOf(checked) };
    tables.push(checked);
  }
  return { ok: true, result: { tables, writtenBytes, readBytes: readBytesOf(job) } };
}

function partsOf(job: MergingJob, tables: TableCache, garbage: GarbageFilter): readonly Part[] {
  switch (job.type) {
    case "flush":
      return flushParts(job);
    case "compaction":
      return [compactionPart(job, tables, garbage)];
    case "extract":
      return extractParts(job, tables);
    default:
      return unreachable(job);
  }
}

function flushParts({ memtable }: FlushJob): readonly Part[] {
  const parts: Part[] = [];
  for (const cf of COLUMN_FAMILIES) {
    const rangeTombstones = rangeTombstonesWithin(memtable.rangeTombstones[cf], ALL);
    if (memtable.entries[cf].size + rangeTombstones.length === 0) continue;
    const cursor = new MemtableEntries(memtable, cf);
    const from = EMPTY_KEY;
    parts.push({ cf, cursor, inputs: [], from, rangeTombstones, bottom: false, filter: NO_FILTER });
  }
  return parts;
}

function compactionPart(job: CompactionJob, tables: TableCache, garbage: GarbageFilter): Part {
  const { cf, bottom } = job;
  const filter = filterOf(job.filter, garbage);
  const {
    cursor,
    inputs,
    rangeTombstones: own,
  } = mergeOf(job.runs, job.covered, job.quarantinedRanges, tables);
  const rangeTombstones = bottom ? NO_RANGE_TOMBSTONES : own;
  return {
    cf,
    cursor,
    inputs,
    from: EMPTY_KEY,
    rangeTombstones,
    bottom,
    filter,
    cuts: job.cuts,
    drops: purgeFilter(job, tables.disk),
  };
}

function purgeFilter({ purge }: CompactionJob, disk: DiskReader): Part["drops"] {
  if (purge === undefined) return undefined;
  // Lookups ascend, so the cache needs the index and filter of one table per run.
  let cacheBytes = CACHE_BYTES;
  for (const run of [...purge.newer, ...purge.older]) {
    cacheBytes += run.reduce(
      (most, { size, entries }) => Math.max(most, size / 32 + 4 * entries),
      0,
    );
  }
  const tables = new TableCache(disk, cacheBytes);
  return (key, entry) => {
    const obsolete = isObsolete(purge, tables, key, entry === TOMBSTONE);
    return tables.takeDamage().length === 0 && obsolete;
  };
}

function extractParts(job: ExtractJob, tables: TableCache): readonly Part[] {
  const { start, end } = job;
  const outside: KeyRange[] = [];
  if (start !== EMPTY_KEY) outside.push({ start: EMPTY_KEY, end: start });
  if (end !== EMPTY_KEY) outside.push({ start: end, end: EMPTY_KEY });
  // The tables delete the whole range, so that they replace the receiver's older data.
  const rangeTombstones = [{ start, end }];
  return job.families.map(({ cf, runs, reused }): Part => {
    const { cursor, inputs } = mergeOf(runs, outside, NO_RANGE_TOMBSTONES, tables);
    const part = { cf, cursor, inputs, from: start, filter: NO_FILTER };
    if (reused === undefined) return { ...part, rangeTombstones, bottom: true };
    return {
      ...part,
      rangeTombstones: NO_RANGE_TOMBSTONES,
      bottom: false,
      cuts: reused.map(({ smallest }) => smallest),
      drops: (key, entry) => entry === TOMBSTONE && tableOf(reused, key) === undefined,
    };
  });
}

/**
 * Merges the runs, given newest first. Entries in `covered` are dropped from all of them, and
 * unreadable blocks in `quarantinedRanges` are skipped.
 */
function mergeOf(
  runs: readonly (readonly TableMeta[])[],
  covered: readonly KeyRange[],
  quarantinedRanges: readonly KeyRange[],
  tables: TableCache,
): Pick<Part, "cursor" | "inputs" | "rangeTombstones"> {
  const inputs: JobInput[] = [];
  const sources: MergeInput[] = [];
  let hidden = covered;
  let rangeTombstones = NO_RANGE_TOMBSTONES;
  for (const run of runs) {
    const cursor = new JobInput(run, tables, unite(hidden, quarantinedRanges));
    inputs.push(cursor);
    sources.push({ cursor, hidden });
    const own = run.flatMap((table) => table.rangeTombstones);
    hidden = unite(hidden, own);
    rangeTombstones = unite(rangeTombstones, own);
  }
  return { cursor: new MergeCursor(sources), inputs, rangeTombstones };
}

/** Writes the entries of a part. Stops early at corruption. */
function* writePart(
  { cursor, inputs, from, rangeTombstones, bottom, filter, drops }: Part,
  output: JobOutput,
  sliceBytes: number,
): Generator<readonly DiskOperation[], void, void> {
  const deleted =
    rangeTombstones.length === 0 ? undefined : new RangeTombstoneFinder(rangeTombstones);
  let work = 0;
  for (cursor.seek(from); cursor.valid; cursor.next()) {
    const { key } = cursor;
    const entry = filtered(filter, key, cursor.entry);
    if (drops?.(key, entry) === true) {
      work += entry === TOMBSTONE ? 0 : entry.length;
    } else if (entry !== TOMBSTONE) {
      output.add(key, entry);
      work += entry.length;
    } else if (!bottom && deleted?.covering(key) === undefined) {
      // A tombstone is redundant if a range tombstone of the output covers its key.
      output.add(key, entry);
    }
    work += ENTRY_BYTES + key.length;
    if (work < sliceBytes) continue;
    work = 0;
    yield output.slice();
    if (inputs.some(({ damage }) => damage !== undefined)) return;
  }
}

const damageIn = ({ inputs }: Part): TableDamage | undefined =>
  inputs.find(({ damage }) => damage !== undefined)?.damage;

const failureOf = (damage: TableDamage): JobFailure => ({
  reason: damage.reason === "corrupt" ? "corrupt" : "io_error",
  file: damage.file,
  offset: damage.offset,
  detail: damage.detail,
  damage,
});

function readBytesOf(job: MergingJob): number {
  switch (job.type) {
    case "flush":
      return 0;
    case "compaction":
      return bytesOf(job.runs);
    case "extract":
      return job.families.reduce(
        (sum, { runs, reused = [] }) => sum + bytesOf([...runs, reused]),
        0,
      );
    default:
      return unreachable(job);
  }
}

const bytesOf = (runs: readonly (readonly TableMeta[])[]): number =>
  runs.reduce((sum, run) => run.reduce((inner, { size }) => inner + size, sum), 0);
