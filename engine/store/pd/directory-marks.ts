/**
 * The store's part in noticing restored directories (`placement/recovery/old-copies.ts`). PD's mark
 * is stored in the tombstone of region 0, and only together with other records: an idle store
 * writes nothing. If the oracle is beyond that mark, its time is stored too, so that a start can
 * tell which commit timestamps came from it.
 */
import { assert } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import { ZERO_TIMESTAMP, maxTimestamp } from "../../base/timestamp.ts";
import type { CatalogMark, StoreEvidence } from "../../protocol/gen/recoverypb.ts";
import { logRecords } from "../disk/io.ts";
import { type KnownTimes, NO_MARKS } from "./state.ts";
import { WATERMARK, amendWatermark } from "../disk/tombstone-records.ts";
import type { PdTurn } from "./turn.ts";

/** More than a window's end can be behind the oracle when the next heartbeat renews the mark. */
const UNLOGGED_MS = 2000;

/** The mark that the store has logged. Both times are 0 if there is none. */
function loggedMark(turn: PdTurn): CatalogMark {
  const stored = turn.replicas.tombstone(WATERMARK);
  // Region 0 has no epoch, so the two fields of the epoch hold the mark's times.
  return { leaderSinceMs: stored?.confVer ?? 0, windowEnd: stored?.version ?? 0 };
}

function stageMark(turn: PdTurn, { leaderSinceMs, windowEnd }: CatalogMark): void {
  assert(windowEnd > loggedMark(turn).windowEnd, "a logged mark is replaced only by a later one");
  amendWatermark(turn, { confVer: leaderSinceMs, version: windowEnd });
}

const loggedIssuedMs = (turn: PdTurn): number => turn.replicas.tombstone(WATERMARK)?.issuedMs ?? 0;

export function recoverMark(turn: PdTurn): void {
  const last = loggedMark(turn);
  noteTimes(turn, { issuedMs: loggedIssuedMs(turn) });
  if (last.windowEnd > 0) turn.pd.marks = { ...NO_MARKS, last, durable: last.windowEnd };
}

export function noteTimes({ pd }: PdTurn, change: Partial<KnownTimes>): void {
  pd.times = { ...pd.times, ...change };
}

export function onMark(turn: PdTurn, mark: CatalogMark | undefined): void {
  if (mark !== undefined) turn.pd.marks = { ...turn.pd.marks, last: mark, isReceived: true };
}

/** Logs the step's records, with the last mark if that is new. */
export function logRecordsWithMark(turn: PdTurn): void {
  if (turn.records.length === 0) return;
  const { last, durable, writing } = turn.pd.marks;
  if (last === undefined || last.windowEnd <= durable || writing !== undefined) {
    stageOracleTime(turn);
    logRecords(turn);
    return;
  }
  stageMark(turn, last);
  stageOracleTime(turn);
  const ticket = logRecords(turn)!;
  turn.pd.marks = { ...turn.pd.marks, writing: { ticket, windowEnd: last.windowEnd } };
}

/** The latest time of the oracle that the store's log vouches for. */
export function loggedOracleMs(turn: PdTurn): number {
  return Math.max(loggedMark(turn).windowEnd, loggedIssuedMs(turn));
}

function stageOracleTime(turn: PdTurn): void {
  const { issuedMs } = turn.pd.times;
  if (issuedMs > loggedOracleMs(turn) + UNLOGGED_MS) amendWatermark(turn, { issuedMs });
}

export function onMarkDurable({ pd }: PdTurn, ticket: Ticket): void {
  const { writing } = pd.marks;
  if (writing !== undefined && writing.ticket <= ticket)
    pd.marks = { ...pd.marks, durable: writing.windowEnd, writing: undefined };
}

export function evidenceOf(turn: PdTurn): StoreEvidence {
  const { last, durable, isReceived } = turn.pd.marks;
  return {
    mark: last,
    directoryMark: durable,
    maxId: Math.max(turn.store, turn.replicas.maxId()),
    synced: isReceived && turn.safePoint !== undefined,
    txnSafePoint: [...turn.keyspaceSafePoints.values()].reduce(
      (a, b) => maxTimestamp(a, b),
      turn.safePoint ?? ZERO_TIMESTAMP,
    ),
    address: turn.storeConfig.address,
    ...turn.pd.times,
  };
}
