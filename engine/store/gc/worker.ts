/**
 * The GC worker: scans all replicas of the store, a batch per tick, and deletes old versions.
 *
 * If a crash loses its deletes, the next round repeats them.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import { inRange } from "../../base/bytes.ts";
import { earlierExpiry, isExpiredAt } from "../../mvcc/expiry.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { isWaiting } from "../../region/try-read.ts";
import { tablesIn } from "../../storage/lsm/compaction/excise.ts";
import { tableNumbered } from "../../storage/lsm/version.ts";
import { admitsDeletes, throttlingOf } from "../flow/control.ts";
import { isBusyWithClients } from "../load/bulk-rate.ts";
import { isDiskFull } from "../flow/disk-full.ts";
import { BackgroundReader } from "../space/background-reader.ts";
import { sweepBatch } from "./batch.ts";
import { ESTIMATE_WAITER, estimateGarbage } from "./estimate.ts";
import { tickProbes } from "./probes.ts";
import { noteExpiry } from "../pd/expiry-report.ts";
import type { GcRound, PartialScan } from "./state.ts";
import type { GcTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/** A tick takes no further region once those that it has scanned have so many tables. */
const TABLES_PER_TICK = 512;

export function startGcRound(turn: GcTurn): void {
  const { safePoint, keyspaces } = turn.gc;
  turn.gc = { ...turn.gc, round: { safePoint, keyspaces, done: 0, current: undefined } };
}

/** Continues the round, unless flow control is slowing writes down. */
export function tickGc(turn: GcTurn): void {
  const { round } = turn.gc;
  if (round === undefined || turn.disk.failure !== undefined) return;
  if (isWaiting(turn, "gc", 0) || isWaiting(turn, "sampling", ESTIMATE_WAITER)) return;
  if (!admitsDeletes(turn) || throttlingOf(turn).type === "slow") return;
  assert(round.safePoint <= turn.gc.safePoint, "the GC safe point never falls");
  if (turn.gc.probes !== undefined) return tickProbes(turn, turn.gc.probes);
  let left = batchRecords(turn, round);
  const reader = new BackgroundReader();
  let tables = 0;
  for (const replica of turn.replicas.after(round.done)) {
    if (left <= 0 || tables >= TABLES_PER_TICK) return;
    const { scanned } = turn.gc;
    left -= scanRegion(turn, round, replica, left, reader);
    if (turn.gc.scanned !== scanned) tables += tableCountOf(turn, replica);
  }
  if (left > 0) endRound(turn, round);
}

const tableCountOf = ({ storage }: GcTurn, { region }: Replica): number =>
  tablesIn(storage.tree.version, { start: region.startKey, end: region.endKey }).length;

/** Batches are larger on an idle store, on a full disk, and when the next round is overdue. */
function batchRecords(turn: GcTurn, round: GcRound): number {
  const { collection, space } = turn.storeConfig;
  const isUrgent = throttlingOf(turn).type === "full" || turn.gc.safePoint > round.safePoint;
  const isIdle = turn.disk.idle.notified && !isBusyWithClients(turn);
  return collection.sweepRecords * (isUrgent || isIdle ? space.gcSpeedup : 1);
}

/**
 * Scans about `limit` records of the region, and returns how many it scanned; `limit` if it waits
 * for the disk or meets corruption.
 */
function scanRegion(
  turn: GcTurn,
  round: GcRound,
  replica: Replica,
  limit: number,
  reader: BackgroundReader,
): number {
  const region = regionId(replica);
  const { startKey, endKey } = replica.region;
  const { safePoint, keyspaces, current } = round;
  const resumed = current?.region === region && continuesIn(current, replica) ? current : undefined;
  turn.gc = { ...turn.gc, round: { safePoint, keyspaces, done: region, current: undefined } };
  if (!isInitialized(replica.region) || replica.damaged !== undefined) return 0;
  if (resumed === undefined && hasNoGarbage(turn, replica)) return 0;

  const estimate =
    resumed === undefined ? estimateGarbage(turn, round, replica, reader) : undefined;
  const postpone = (): number => {
    const same = { safePoint, keyspaces, done: region - 1, current: resumed, estimate };
    turn.gc = { ...turn.gc, round: same };
    return limit;
  };
  if (estimate !== undefined && estimate.verdict === undefined) return postpone();
  const mayWait = resumed?.mayWait ?? estimate?.verdict === "wait";
  const range = { start: resumed?.from ?? startKey, end: endKey };
  const { applied, urgentTables } = resumed ?? estimate!;
  const options = { within: resumed?.within, mayWait, urgentTables };
  const read = sweepBatch(turn, range, round, limit, options);
  if (read.type === "pending") return postpone();
  if (read.type !== "value") return limit;
  const batch = read.value;
  // A compaction has moved urgent garbage to another table, where the next round must find it.
  const hasMissed = urgentTables.some(
    (number) => tableNumbered(turn.storage.tree.version, number) === undefined,
  );
  const expiresAtMs = earlierExpiry(batch.expiresAtMs ?? 0, resumed?.expiresAtMs ?? 0);
  if (expiresAtMs !== 0) noteExpiry(turn);
  const scan = {
    applied,
    hasNewer: batch.newer || hasMissed || resumed?.hasNewer === true,
    mayWait,
    expiresAtMs,
  };
  if (batch.next === undefined) {
    turn.gc = { ...turn.gc, scanned: tree.set(turn.gc.scanned, idKey(region), scan) };
    // An empty region also has a cost.
    return batch.looked + 1;
  }
  const next = {
    safePoint,
    keyspaces,
    done: region - 1,
    current: { ...scan, region, from: batch.next, within: batch.within, urgentTables },
  };
  turn.gc = { ...turn.gc, round: next };
  return limit;
}

/** False if a split has moved the position out of the region. */
const continuesIn = ({ from, within }: PartialScan, { region }: Replica): boolean =>
  within === undefined
    ? from > region.startKey
    : region.startKey.startsWith(from) || inRange(from, region.startKey, region.endKey);

/** True if nothing was applied since the last scan, and nothing can have become garbage. */
function hasNoGarbage(turn: GcTurn, replica: Replica): boolean {
  const { gc } = turn;
  const scan = tree.get(gc.scanned, idKey(regionId(replica)));
  if (scan === undefined || scan.hasNewer || scan.applied !== replica.applied) return false;
  if (scan.mayWait && isDiskFull(turn)) return false;
  if (scan.expiresAtMs === 0) return true;
  return ![gc.safePoint, ...gc.keyspaces.values()].some((point) => isExpiredAt(scan, point));
}

/** Starts the next round at once if the safe point has advanced. */
function endRound(turn: GcTurn, round: GcRound): void {
  const present = new Set(turn.replicas.all().map((replica) => idKey(regionId(replica))));
  let { scanned } = turn.gc;
  for (const [key] of tree.entries(scanned)) {
    if (!present.has(key)) scanned = tree.remove(scanned, key);
  }
  turn.gc = { ...turn.gc, round: undefined, scanned };
  if (turn.gc.safePoint > round.safePoint || turn.gc.keyspaces !== round.keyspaces)
    startGcRound(turn);
}
