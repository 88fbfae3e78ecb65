/**
 * Decides whether the garbage in a region's tables may wait. A summary shows that a table has
 * garbage, but not how much, so entries are sampled in proportion to their size on disk. A sweep of
 * the tables then reads at most about sixteen times what it frees (docs/design/017-space.md).
 */
import { EMPTY_KEY, inRange } from "../../base/bytes.ts";
import { safePointOf } from "../../base/keyspace.ts";
import { next, seeded } from "../../base/prng.ts";
import type { KeyRange } from "../../base/range.ts";
import { collectGarbage } from "../../mvcc/gc.ts";
import { decodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { tryRead } from "../../region/try-read.ts";
import { tablesIn } from "../../storage/lsm/excise.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { endsBefore } from "../../storage/lsm/run.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { dataBytes, tableNumbered } from "../../storage/lsm/version.ts";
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
/** Obsolete entries do not count, because purges remove them. If most are, the region is swept. */
const MAX_DRAWN = 2 * SAMPLES;
/** Tables are also swept without samples if they have the size of `fewEntries` such entries. */
const ENTRY_BYTES = 256;
/** A sample counts as garbage if its key has more old versions or tombstones than these. */
const [MANY_VERSIONS, MANY_TOMBSTONES] = [64, 1024];
/** Space reclamation and the probes wait for their samples under the ids 0 and 1. */
export const ESTIMATE_WAITER = 2;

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
  estimate = { ...estimate, slices };
  while (verdictOf(estimate) === undefined && reader.hasBudget) {
    const draw = next(seeded(`${turn.seed}/${round.safePoint}/${region}/${estimate.drawn}`)).value;
    const read = tryRead(turn, "sampling", ESTIMATE_WAITER, (view) =>
      judgeSample(view, reader, stack, round, range, placeOf(slices, draw / 2 ** 32)),
    );
    if (read.type === "pending") break;
    if (read.type === "corrupt") return { ...estimate, verdict: "sweep" };
    estimate = {
      ...estimate,
      drawn: estimate.drawn + 1,
      live: estimate.live + Number(read.value === "live"),
      garbage: estimate.garbage + Number(read.value === "garbage"),
    };
  }
  return { ...estimate, verdict: verdictOf(estimate) };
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
  return entries <= fewEntries ? undefined : read.value;
}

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
  const bytesOf = (slice: Slice): number => slice.share * slice.table.size;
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
): "live" | "garbage" | undefined {
  const sample = sampleAt(tables, reader.sampleAhead, table, share);
  reader.charge(SAMPLE_COST + (sample?.bytes ?? 0));
  if (sample === undefined || sample.isTombstone || !inRange(sample.key, start, end))
    return undefined;
  const budget = new ReadBudget(MANY_TOMBSTONES * ENTRY_WORK);
  const view = stackView(stack, tables, budget);
  const key = keyOfVersion(sample.key);
  let isGarbage = false;
  if (decodeKey(key) !== undefined) {
    const point = safePointOf(key, safePoint, keyspaces);
    const { operations, complete } = collectGarbage(view, key, point, MANY_VERSIONS);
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
  return isGarbage ? "garbage" : "live";
}
