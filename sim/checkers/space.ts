/** The Raft log is bounded in bytes, and the files of an idle store by its live data. */
import { nextIndex } from "../../engine/base/ids.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { slice } from "../../engine/raft/log.ts";
import { isLive } from "../../engine/raw/value.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import { fileNumber } from "../../engine/storage/files.ts";
import { stackView } from "../../engine/storage/lsm/reading/view.ts";
import { stackOf } from "../../engine/storage/state.ts";
import { tableNumber } from "../../engine/storage/table/file.ts";
import { COLUMN_FAMILIES } from "../../engine/storage/types.ts";
import { replicas, type StoreState } from "../../engine/store/index.ts";
import { readClock } from "../clock/clock.ts";
import type { World } from "../kernel/world.ts";
import { garbageOf } from "./garbage.ts";
import { tablesOf } from "./named-tables.ts";
import { passed, violated } from "./verdict.ts";
import { on } from "../kernel/run-state.ts";
import { REPLICAS_CHANGED } from "../kernel/events.ts";

type Store = World["stores"][number];

/** Multiplies `space.logBytes`: 8 while a follower catches up, and 1 for rewritten entries. */
const RETAINED_FACTOR = 9;
/** Format overhead, which is large in the simulator's small tables and blocks. */
const ENTRY_BYTES = 24;
const TABLE_BYTES = 250;
const SLACK_BYTES = 8192;
/** A table with one key repeats it in its index and as both bounds, and a key can have 8 KiB. */
const BOUND_COPIES = 3;
/** Multiplies the limits for workloads with few and small values, where overhead dominates. */
export const LOOSE = 2;

export function watchLogSize(world: World): void {
  on(world, REPLICAS_CHANGED, checkRetainedLog);
}

/** After each step: the flushed entries that a store keeps in memory. */
export function checkRetainedLog(world: World, { name }: Store, state: StoreState): void {
  const { checkMs, logBytes } = state.config.space;
  if (checkMs === 0) return;
  if (state.flow.raftBytes <= RETAINED_FACTOR * logBytes) return passed(world, "log size");
  let retained = 0;
  for (const { raft, flushed } of replicas(state)) {
    if (flushed > raft.log.last) continue;
    for (const entry of slice(raft.log, nextIndex(raft.log.base), flushed)) {
      retained += entry.data.length;
    }
  }
  const limit = RETAINED_FACTOR * logBytes + largestSegment(state);
  if (retained <= limit) return passed(world, "log size");
  const text = `${name} retains ${retained} bytes of flushed Raft entries; the limit is ${limit}`;
  violated(world, "log size", text, { nodes: [name] });
}

/** Describes the files that are too large for an idle store, if any are. */
export function excessSpace(world: World, store: Store, factor = 1): string | undefined {
  const { state, name } = store;
  if (state === undefined) return undefined;
  const disk = store.disk.observer();
  const sizeOf = (files: readonly string[]): number =>
    files.reduce((sum, file) => sum + (disk.size(file) ?? 0), 0);
  const log = sizeOf(disk.list().filter((file) => fileNumber("log", file) !== undefined));
  const zeros = state.config.storage.preallocateBytes ?? 0;
  const logLimit = factor * state.config.space.logBytes + largestSegment(state) + zeros;
  if (log > logLimit) return `${name} has ${log} bytes of Raft log; the limit is ${logLimit}`;
  return excessTables(world, store, factor);
}

/** The same for tables alone. `safePoint` is PD's, if the store may not have learnt it. */
export function excessTables(
  world: World,
  store: Store,
  factor: number,
  { slackBytes = SLACK_BYTES, safePoint }: { slackBytes?: number; safePoint?: Timestamp } = {},
): string | undefined {
  const { state, name } = store;
  if (state === undefined) return undefined;
  const disk = store.disk.observer();
  const tables = disk.list().filter((file) => tableNumber(file) !== undefined);
  const bytes = tables.reduce((sum, file) => sum + (disk.size(file) ?? 0), 0);
  const overhead = TABLE_BYTES * tables.length + slackBytes;
  if (bytes <= factor * overhead) return undefined;
  const { live, liveBounds } = liveBytes(world, store, state, safePoint ?? state.gc.safePoint);
  if (bytes <= factor * (1.5 * live + BOUND_COPIES * liveBounds + overhead)) return undefined;
  return `${name} has ${bytes} bytes of tables for ${live} bytes of live data`;
}

/** One batch may exceed the configured size of a segment. */
const largestSegment = ({ storage }: StoreState): number =>
  storage.log.segments.reduce((most, { size }) => Math.max(most, size), 0);

/**
 * The data of the store's replicas, without expired values and versions below the safe point.
 * `liveBounds` is the size of those of its keys that are bounds of a table.
 */
function liveBytes(
  world: World,
  store: Store,
  state: StoreState,
  safePoint: Timestamp,
): { live: number; liveBounds: number } {
  const view = stackView(stackOf(state.storage), store.watched);
  const nowSeconds = readClock(store.clock, world.timeUs).wallMs / 1000;
  const { ttlEnabled } = state.config.region.raw;
  const bounds = new Set(tablesOf(store).flatMap(({ smallest, largest }) => [smallest, largest]));
  let [live, liveBounds] = [0, 0];
  for (const { region } of replicas(state)) {
    if (!isInitialized(region)) continue;
    const garbage = garbageOf(view, region.startKey, region.endKey, safePoint);
    for (const cf of COLUMN_FAMILIES) {
      const cursor = view.cursor(cf, { lower: region.startKey, upper: region.endKey });
      for (cursor.seek(region.startKey); cursor.valid; cursor.next()) {
        if (garbage[cf].has(cursor.key) || !isLive(cursor.value, ttlEnabled, nowSeconds)) continue;
        live += ENTRY_BYTES + cursor.key.length + cursor.value.length;
        if (bounds.has(cursor.key)) liveBounds += cursor.key.length;
      }
    }
  }
  return { live, liveBounds };
}
