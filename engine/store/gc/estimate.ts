/**
 * Decides whether the garbage in a region's tables may wait. A summary shows that a table has
 * garbage, but not how much, so entries are sampled in proportion to their size on disk. A sweep of
 * the tables then reads at most about sixteen times what it frees
 * (docs/design/storage.md#disk-space).
 *
 * Some garbage slows scans however little space it takes: the deleted keys at the head of a queue,
 * and the old versions of hot rows. A table in which a sample finds either never waits.
 */
import { EMPTY_KEY, inRange } from "../../base/bytes.ts";
import { highestSafePoint, safePointOf } from "../../base/keyspace.ts";
import { next, seeded } from "../../base/prng.ts";
import type { KeyRange } from "../../base/range.ts";
import { collectGarbage } from "../../mvcc/gc.ts";
import { decodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { tryRead } from "../../region/try-read.ts";
import { tablesIn } from "../../storage/lsm/compaction/excise.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { endsBefore } from "../../storage/lsm/run.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { dataBytes, dataSizeOf, tableNumbered } from "../../storage/lsm/version.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { sampleAt, shareBefore } from "../../storage/table/sampling.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { isDiskFull } from "../flow/disk-full.ts";
import { type BackgroundReader, SAMPLE_COST } from "../space/background-reader.ts";
import { FEW_ENTRIES } from "../types.ts";
import { candidatesIn } from "./candidates.ts";
import type { Estimate, GcRound, Slice } from "./state.ts";
import type { GcTurn } from "./turn.ts";

/** The tables are swept once `MUCH_GARBAGE` of at most `SAMPLES` are garbage. */
const [MUCH_GARBAGE, SAMPLES] = [8, 128];
/** So many samples without any garbage end the estimate early. */
const CLEAN_SAMPLES = 32;
/** The further samples of small tables. Each urgent table adds one. */
const SMALL_SAMPLES = 8;
/** Obsolete entries do not count, because purges remove them. If most are, the region is swept. */
const MAX_DRAWN = 2 * SAMPLES;
/** Tables are also swept without samples if they have the size of `fewEntries` such entries. */
const ENTRY_BYTES = 256;
/** A sample of a larger entry reads more than a usual block. */
const LARGE_VALUE_BYTES = 4 << 10;
/** A sample counts as garbage if its key has more old versions or tombstones than these. */
const [MANY_VERSIONS, MANY_TOMBSTONES] = [64, 1024];
/** A key with so many old versions is a hot row. */
const HOT_VERSIONS = 4;
/** Space reclamation and the probes wait for their samples under the ids 0 and 1. */
export const ESTIMATE_WAITER = 2;

/** `urgent` is garbage of a hot row, or of a key that has no value at the safe point. */
type Finding = "live" | "garbage" | "urgent" | undefined;

/** Continues the region's estimate, until the tick's budget is spent or a read waits. */
export function estimateGarbage(
  turn: GcTurn,
  round: GcRound,
  replica: Replica,
  reader: BackgroundReader,
): Estimate {
  const region = regionId(replica);
  const range = { start: replica.region.startKey, end: replica.region.endKey };
  let estimate: Estimate =
    round.estimate?.region === region
      ? round.estimate
      : {
          region,
          applied: replica.applied,
          drawn: 0,
          live: 0,
          garbage: 0,
          slices: undefined,
          searched: 0,
          urgentTables: [],
          verdict: undefined,
        };
  if (isDiskFull(turn)) return { ...estimate, verdict: "sweep" };
  if (estimate.verdict !== undefined) return estimate;
  const stack = turn.data.current();
  const isCurrent = ({ table }: Slice): boolean =>
    tableNumbered(stack.version, table.number) === table;
  const known = estimate.slices;
  const slices =
    known !== undefined && known.every(isCurrent) ? known : slicesToSample(turn, round, range);
  if (slices === "pending") return estimate;
  if (slices === undefined) return { ...estimate, verdict: "sweep" };
  const draw = (name: number | string): number =>
    next(seeded(`${turn.seed}/${round.safePoint}/${region}/${name}`)).value / 2 ** 32;
  const small = slices.filter((slice) => isSmallWithGarbage(turn, round, slice));
  const first = Math.floor(draw("first") * small.length);
  estimate = { ...estimate, slices };
  for (;;) {
    const { drawn, searched, urgentTables }: Estimate = estimate;
    const verdict = verdictOf(estimate);
    const isSearch: boolean =
      verdict === "wait" && small.length > 0 && searched - urgentTables.length < SMALL_SAMPLES;
    if (verdict !== undefined && !isSearch) return { ...estimate, verdict };
    if (!reader.hasBudget) return estimate;
    const among = isSearch ? [small[(first + searched) % small.length]!] : slices;
    const place = placeOf(among, draw(drawn + searched));
    const read = tryRead(turn, "sampling", ESTIMATE_WAITER, (view) =>
      judgeSample(view, reader, stack, round, range, place),
    );
    if (read.type === "pending") return estimate;
    if (read.type === "corrupt") return { ...estimate, verdict: "sweep" };
    estimate = withSample(estimate, place[0], read.value, isSearch);
  }
}

/** Samples by size seldom meet such a table, so these get further ones in turn. */
const isSmallWithGarbage = (turn: GcTurn, round: GcRound, { table, share }: Slice): boolean =>
  table.cf === "write" &&
  share > 0 &&
  share * table.size < turn.storage.config.lsm.tableBytes / 2 &&
  table.summary !== undefined &&
  table.summary.garbageTs <= highestSafePoint(round);

/** A sample of the search in small tables says nothing about the region's share of garbage. */
function withSample(old: Estimate, table: TableMeta, found: Finding, isSearch: boolean): Estimate {
  const isNew =
    found === "urgent" && table.cf === "write" && !old.urgentTables.includes(table.number);
  const urgentTables = isNew ? [...old.urgentTables, table.number] : old.urgentTables;
  if (isSearch) return { ...old, urgentTables, searched: old.searched + 1 };
  return {
    ...old,
    urgentTables,
    drawn: old.drawn + 1,
    live: old.live + Number(found === "live"),
    garbage: old.garbage + Number(found === "garbage" || found === "urgent"),
  };
}

/** Undefined if samples would save nothing, or if an index is corrupt. */
function slicesToSample(
  turn: GcTurn,
  round: GcRound,
  range: KeyRange,
): readonly Slice[] | "pending" | undefined {
  const stack = turn.data.current();
  const { fewEntries = FEW_ENTRIES } = turn.storeConfig.collection;
  // A table without a summary is swept in any case.
  const candidates = candidatesIn(stack, range, round)
    .stack.version.levels.write.flat()
    .filter(({ summary }) => summary !== undefined);
  if (sumOf(candidates, ({ entries }) => entries) <= fewEntries) return undefined;
  const tables = tablesIn(stack.version, range)
    .map(({ table }) => table)
    .filter(({ cf, entries }) => cf !== "lock" && entries > 0);
  if (dataBytes(tables) <= fewEntries * ENTRY_BYTES) return undefined;
  const read = tryRead(turn, "sampling", ESTIMATE_WAITER, (view) =>
    tables.map((table) => sliceOf(view, table, range)),
  );
  if (read.type !== "value") return read.type === "pending" ? "pending" : undefined;
  const swept = read.value.filter(({ table }) => candidates.includes(table));
  const entries = sumOf(swept, ({ table, share }) => share * table.entries);
  const bytes = sumOf(swept, ({ table, share }) => share * dataSizeOf(table));
  const isCheap = entries <= fewEntries || bytes <= CLEAN_SAMPLES * largeValueBytes(read.value);
  return isCheap ? undefined : read.value;
}

/** What a sample reads of large values, on average. A sweep reads only their write records. */
function largeValueBytes(slices: readonly Slice[]): number {
  const weighted = sumOf(slices, (slice) => {
    const entryBytes = dataSizeOf(slice.table) / slice.table.entries;
    return entryBytes > LARGE_VALUE_BYTES ? entryBytes * bytesOf(slice) : 0;
  });
  return weighted === 0 ? 0 : weighted / sumOf(slices, bytesOf);
}

const bytesOf = ({ table, share }: Slice): number => share * table.size;

function verdictOf({ drawn, live, garbage }: Estimate): Estimate["verdict"] {
  if (garbage >= MUCH_GARBAGE) return "sweep";
  if (live + garbage >= (garbage === 0 ? CLEAN_SAMPLES : SAMPLES)) return "wait";
  return drawn >= MAX_DRAWN ? "sweep" : undefined;
}

const sumOf = <T>(items: readonly T[], valueOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + valueOf(item), 0);

/** Opens only a table that crosses a border. */
function sliceOf(view: ReadView, table: TableMeta, { start, end }: KeyRange): Slice {
  const from = table.smallest >= start ? 0 : (shareBefore(view, table, start) ?? 0);
  const to = end === EMPTY_KEY || endsBefore(table, end) ? 1 : (shareBefore(view, table, end) ?? 1);
  return { table, from, share: to - from };
}

/** The table that follows this share of the slices' bytes, and the share of its own before that. */
function placeOf(slices: readonly Slice[], share: number): readonly [TableMeta, number] {
  let offset = share * sumOf(slices, bytesOf);
  let at = 0;
  while (offset >= bytesOf(slices[at]!)) offset -= bytesOf(slices[at++]!);
  const { table, from } = slices[at]!;
  return [table, from + offset / table.size];
}

/** Undefined for an entry that is deleted already, or belongs to another region. */
function judgeSample(
  tables: ReadView,
  reader: BackgroundReader,
  stack: Stack,
  { safePoint, keyspaces }: GcRound,
  { start, end }: KeyRange,
  [table, share]: readonly [TableMeta, number],
): Finding {
  const sample = sampleAt(tables, reader.sampleAhead, table, share);
  reader.charge(SAMPLE_COST + (sample?.bytes ?? 0));
  if (sample === undefined || sample.isTombstone || !inRange(sample.key, start, end))
    return undefined;
  const budget = new ReadBudget(MANY_TOMBSTONES * ENTRY_WORK);
  const view = stackView(stack, tables, budget);
  const key = keyOfVersion(sample.key);
  let [isGarbage, isDeleted, isHot] = [false, false, false];
  if (decodeKey(key) !== undefined) {
    const point = safePointOf(key, safePoint, keyspaces);
    const { operations, complete, found, dropped } = collectGarbage(
      view,
      key,
      point,
      MANY_VERSIONS,
    );
    // A delete is dropped only after all older versions.
    isDeleted = complete && dropped === found;
    isHot = dropped >= HOT_VERSIONS;
    isGarbage =
      !complete ||
      budget.interrupted ||
      operations.some(
        (one) => one.type === "delete" && one.cf === table.cf && one.key === sample.key,
      );
  }
  const isPresent = view.get(table.cf, sample.key) !== undefined;
  reader.charge(budget.used);
  if (!isPresent) return undefined;
  if (!isGarbage) return "live";
  return isDeleted || isHot ? "urgent" : "garbage";
}
