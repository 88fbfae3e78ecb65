/**
 * Background jobs: flush, compaction, extraction and build. A job writes only new files that
 * nothing else refers to. Each `yield` is a slice of disk operations, possibly empty, which the
 * driver must perform before it resumes the job: the job then reuses their bytes. A job syncs every
 * file and then the directory, so the tables in its result are durable.
 *
 * Compactions and extractions merge runs, newest first. The merge keeps the newest entry of each
 * key unless a newer range tombstone covers it. Its result may include tables of its input.
 */
import { assert, unreachable } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { TableCache } from "../../table/cache.ts";
import { type EntryBytes, NO_VALUE } from "../../table/entry-bytes.ts";
import { ReadAhead } from "../../table/stream.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import { COLUMN_FAMILIES, type ColumnFamily } from "../../types.ts";
import {
  RangeTombstoneFinder,
  NO_RANGE_TOMBSTONES,
  rangeTombstonesWithin,
  unite,
} from "../range-tombstones.ts";
import { filterOf, mayFilter } from "../compaction/filter.ts";
import { isObsolete } from "../compaction/purge.ts";
import { MemtableBytes } from "../reading/source.ts";
import type { Run } from "../run.ts";
import type { CompactionJob, ExtractJob, FlushJob, Job, JobOutcome } from "../types.ts";
import { dataSizeOf, totalBytes } from "../version.ts";
import { withChecksum } from "./checksum.ts";
import type { JobHost } from "./host.ts";
import { JobInput } from "./input.ts";
import { type MergeRules, RunMerge, workOf } from "./merge.ts";
import { JobOutput } from "./output.ts";
import { buildTables } from "./staging-file.ts";
import { needsCompression } from "../../table/compression.ts";

/** A job's cache: the index and filter of the current table of each run. */
const CACHE_BYTES = 4 << 20;
/** A compaction keeps only tables of this fraction of the full size, so that small ones unite. */
export const KEPT_FRACTION: number = 1 / 4;

const ALL = Object.freeze({ lower: EMPTY_KEY, upper: EMPTY_KEY });

type Slices<Result> = Generator<readonly DiskOperation[], Result, void>;

/** What makes one run of the output. */
interface Task extends MergeRules {
  readonly cf: ColumnFamily;
  readonly inputs: readonly JobInput[];
  /** The range tombstones of the output. */
  readonly rangeTombstones: readonly KeyRange[];
}

/** The slices of `job`. Reads its tables through `disk`. */
export function* runJob(job: Job, disk: DiskReader, host: JobHost = {}): Slices<JobOutcome> {
  const output = new JobOutput(job, host, disk);
  switch (job.type) {
    case "build":
      return yield* buildTables(job, disk, output);
    case "flush":
      yield* flush(job, output);
      return yield* finish(output, 0);
    case "compaction": {
      const damage = yield* merge([compactionTask(job, disk, host)], output, job.sliceBytes);
      if (damage !== undefined) return failed(damage);
      return yield* finish(output, totalBytes(job.runs.flat()) - output.keptBytes);
    }
    case "extract":
      return yield* extract(job, disk, output);
    default:
      return unreachable(job);
  }
}

function* finish({ tables, writtenBytes }: JobOutput, readBytes: number): Slices<JobOutcome> {
  if (writtenBytes > 0) yield [{ type: "sync_directory" }];
  return { ok: true, result: { tables, writtenBytes, readBytes } };
}

function failed(damage: TableDamage): JobOutcome {
  const { file, offset, detail } = damage;
  const reason = damage.reason === "corrupt" ? "corrupt" : "io_error";
  return { ok: false, failure: { reason, file, offset, detail, damage } };
}

function* flush({ memtable, sliceBytes }: FlushJob, output: JobOutput): Slices<void> {
  const families = COLUMN_FAMILIES.filter(
    (cf) => memtable.entries[cf].size + memtable.rangeTombstones[cf].size > 0,
  );
  for (const [i, cf] of families.entries()) {
    const rangeTombstones = rangeTombstonesWithin(memtable.rangeTombstones[cf], ALL);
    const isNeeded = tombstoneRule(false, rangeTombstones);
    output.begin(cf, rangeTombstones, families.length - 1 - i);
    const cursor = new MemtableBytes(memtable, cf);
    let unread = memtable.entries[cf].size;
    let work = 0;
    for (let entry = cursor.next(); entry !== undefined; entry = cursor.next()) {
      unread -= 1;
      if (isNeeded(entry)) output.add(entry);
      work += workOf(entry);
      if (work < sliceBytes) continue;
      work = 0;
      yield output.slice();
    }
    assert(unread === 0, "a flush reads every entry of its memtable");
    output.end();
    yield output.slice();
  }
}

/** Accepts values, and tombstones that may hide something. Nothing lies below a `bottom` run. */
function tombstoneRule(
  bottom: boolean,
  rangeTombstones: readonly KeyRange[],
): (entry: EntryBytes) => boolean {
  const deleted =
    rangeTombstones.length === 0 ? undefined : new RangeTombstoneFinder(rangeTombstones);
  return (entry) =>
    entry.valueEnd !== NO_VALUE || (!bottom && deleted?.covering(entry.key) === undefined);
}

/** Runs the tasks. Stops at corruption, and returns it. */
function* merge(
  tasks: readonly Task[],
  output: JobOutput,
  sliceBytes: number,
): Slices<TableDamage | undefined> {
  for (const [i, task] of tasks.entries()) {
    output.begin(task.cf, task.rangeTombstones, tasks.length - 1 - i);
    const runs = new RunMerge(task.inputs, output, task);
    while (runs.continue(sliceBytes)) yield output.slice();
    if (runs.damage !== undefined) return runs.damage;
    assert(
      task.inputs.every(({ valid, damage }) => !valid && damage === undefined),
      "an output replaces only inputs that were read to their end",
    );
    output.end();
    yield output.slice();
  }
  return undefined;
}

/**
 * The inputs for runs that are given newest first. Each input hides the ranges in `covered`, and
 * those under the range tombstones of newer runs.
 */
function inputsOf(
  runs: readonly Run[],
  tables: TableCache,
  covered: readonly KeyRange[],
): readonly JobInput[] {
  let hidden = covered;
  return runs.map((run) => {
    const input = new JobInput(run, tables, hidden);
    hidden = withDeleted(hidden, run);
    return input;
  });
}

function withDeleted(ranges: readonly KeyRange[], run: Run): readonly KeyRange[] {
  const own = run.flatMap((table) => table.rangeTombstones);
  return unite(ranges, own);
}

function compactionTask(job: CompactionJob, disk: DiskReader, host: JobHost): Task {
  const { cf, bottom, runs } = job;
  const tables = new TableCache(disk, CACHE_BYTES);
  const rangeTombstones = bottom
    ? NO_RANGE_TOMBSTONES
    : runs.reduce(withDeleted, NO_RANGE_TOMBSTONES);
  const filter = filterOf(job.filter, host.garbage);
  const isPurged = purgeRule(job, disk);
  const isNeeded = tombstoneRule(bottom, rangeTombstones);
  const isOutdated = (table: TableMeta): boolean =>
    (table.summary === undefined && job.summarizes === true && host.summarizer !== undefined) ||
    needsCompression(table, job.options.compression);
  return {
    cf,
    inputs: inputsOf(runs, tables, job.covered),
    rangeTombstones,
    writes: (entries) => {
      if (entries.valueEnd !== NO_VALUE && filter?.leavesOut(entries) === true)
        entries.deleteValue();
      return isPurged?.(entries) !== true && isNeeded(entries);
    },
    keeps: (table) =>
      job.purge === undefined &&
      dataSizeOf(table) >= KEPT_FRACTION * job.tableBytes &&
      !(bottom && table.tombstones > 0) &&
      !mayFilter(job.filter, table) &&
      !isOutdated(table),
  };
}

function purgeRule(
  { purge }: CompactionJob,
  disk: DiskReader,
): ((entry: EntryBytes) => boolean) | undefined {
  if (purge === undefined) return undefined;
  // Lookups ascend, so the cache needs the index and filter of one table per run.
  let cacheBytes = CACHE_BYTES;
  for (const run of [...purge.newer, ...purge.older]) {
    cacheBytes += run.reduce(
      (most, table) => Math.max(most, dataSizeOf(table) / 32 + 4 * table.entries),
      0,
    );
  }
  const tables = new TableCache(disk, cacheBytes);
  return ({ key, valueEnd }) => {
    const obsolete = isObsolete(purge, tables, key, valueEnd === NO_VALUE);
    return tables.takeDamage().length === 0 && obsolete;
  };
}

function* extract(job: ExtractJob, disk: DiskReader, output: JobOutput): Slices<JobOutcome> {
  const cache = new TableCache(disk, CACHE_BYTES);
  const tasks = job.families.flatMap((family) => extractTasks(job, family, cache));
  const damage = yield* merge(tasks, output, job.sliceBytes);
  if (damage !== undefined) return failed(damage);
  const { tables } = output;
  const ahead = new ReadAhead();
  for (const [i, table] of tables.entries()) {
    if (isOutputOf(job, table.number)) continue;
    const checked = yield* withChecksum(table, disk, ahead);
    if ("detail" in checked) return failed(checked);
    tables[i] = checked;
  }
  const inputs = job.families.flatMap(({ runs, older = [] }) => [...runs, ...older].flat());
  return yield* finish(output, totalBytes(inputs));
}

/** Whether a job wrote the table with this number. Other tables of its result are kept inputs. */
export const isOutputOf = (
  { firstNumber, numbers }: Pick<Job, "firstNumber" | "numbers">,
  number: number,
): boolean => number >= firstNumber && number < firstNumber + numbers;

function extractTasks(
  { start, end }: ExtractJob,
  { cf, runs, older }: ExtractJob["families"][number],
  tables: TableCache,
): readonly Task[] {
  const outside: KeyRange[] = [];
  if (start !== EMPTY_KEY) outside.push({ start: EMPTY_KEY, end: start });
  if (end !== EMPTY_KEY) outside.push({ start: end, end: EMPTY_KEY });
  const inputs = inputsOf([...runs, ...(older ?? [])], tables, outside);
  const groups = [inputs.slice(0, runs.length), ...inputs.slice(runs.length).map((one) => [one])];
  return groups.map((group, i) => {
    const bottom = i + 1 === groups.length;
    return {
      cf,
      inputs: group,
      rangeTombstones: older === undefined ? [{ start, end }] : NO_RANGE_TOMBSTONES,
      writes: tombstoneRule(bottom, NO_RANGE_TOMBSTONES),
      keeps: (table) => !(bottom && table.tombstones > 0),
    };
  });
}
