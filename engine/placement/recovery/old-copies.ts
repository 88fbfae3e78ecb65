/**
 * Notices directories that were restored or cloned. PD gives each store a mark with every heartbeat
 * response. The store writes it to its log and returns it.
 *
 * - If a store returns a mark that the catalog's history lacks, PD runs on an older copy.
 * - If a store registers with an earlier mark than it has returned before, the store does.
 *
 * A store also says which timestamps it has got and committed, and the oracle continues above them.
 */
import * as idMap from "../../base/id-map.ts";
import { inconsistency } from "../../base/problems.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../base/timestamp.ts";
import type { Store } from "../../protocol/gen/metapb.ts";
import type { StoreHeartbeatResponse, StoreStats } from "../../protocol/gen/pdpb.ts";
import type { CatalogFloor, CatalogMark, StoreEvidence } from "../../protocol/gen/recoverypb.ts";
import { type CallContext, noteProblem } from "../answer.ts";
import { storeById } from "../catalog/stores.ts";
import { withOracle } from "../leadership.ts";
import { advanceTo } from "../oracle/oracle.ts";
import { MAX_LEAD_MS } from "../oracle/time-estimate.ts";
import { amend, type Turn } from "../turn.ts";
import { RECOVERY_BARRIER, revisionAt } from "../catalog/recovery.ts";
import { ID_MARGIN, TIMESTAMP_MARGIN_MS } from "./rebuild.ts";
import { isSurvivor, wholeMs } from "../catalog/recovery-state.ts";

const RECORD_EVERY_MS = 5000;
/** A cluster's oracle follows a commit that it may not have issued no further than this. */
const MAX_UNCONFIRMED_MS = 24 * 3_600_000;

/**
 * A rebuild accepts ids up to 2^52 and times up to 2^45 ms (`admin/recovery.ts`). A store may
 * report a little more, because the cluster has run since. Anything beyond is no evidence but
 * damage.
 */
const MAX_ID = 2 ** 52 + ID_MARGIN;
const MAX_TIME_MS = 2 ** 45 + 2 ** 40;

export const markOf = ({ catalog, leadership }: CallContext): CatalogMark => ({
  leaderSinceMs: leadership.origin.sinceMs,
  windowEnd: catalog.windowEnd,
});

export const isValidEvidence = ({
  mark,
  maxId,
  directoryMark,
  txnSafePoint,
  issuedMs,
  commitsEndMs,
}: StoreEvidence): boolean =>
  maxId <= MAX_ID &&
  Math.max(mark?.windowEnd ?? 0, directoryMark, issuedMs, commitsEndMs) < MAX_TIME_MS &&
  txnSafePoint < composeTimestamp(MAX_TIME_MS, 0);

/**
 * If the store knows of a history that the catalog lacks: the bounds that cover that history. Any
 * of four things shows it: another leader's mark beyond the window that this one began with, an id
 * that the catalog has not issued, a timestamp beyond the oracle, or a commit beyond it.
 */
export function floorFor(
  context: CallContext,
  store: number,
  evidence: StoreEvidence,
): CatalogFloor | undefined {
  const { mark, maxId, synced, txnSafePoint, issuedMs, unconfirmedEndMs } = evidence;
  const { catalog, config, leadership, now } = context;
  const { origin } = leadership;
  const firstId = origin.nextId + origin.skippedIds;
  const windowEnd = mark?.windowEnd ?? 0;
  const isOwnMark = mark?.leaderSinceMs === origin.sinceMs;
  const hasLostMark = !isOwnMark && windowEnd > origin.windowEnd;
  const hasLostId =
    maxId >= catalog.nextId || (!isOwnMark && maxId >= origin.nextId && maxId < firstId);
  const oracleMs = leadership.oracle.allocator.physical;
  const hasLostTime = issuedMs > oracleMs + MAX_LEAD_MS;
  const hasLostCommit =
    unconfirmedEndMs > oracleMs + MAX_LEAD_MS &&
    (config.isEmbedded === true || predatesRestore(context, evidence));
  if (!hasLostMark && !hasLostId && !hasLostTime && !hasLostCommit) return undefined;
  const cause = `store ${store} knows a later state, so PD runs on an older copy of its data. It continues above the ids, timestamps and safe points in use. Repeat later changes to rules, settings, keyspaces and GC barriers, and restart TiDB`;
  noteProblem(context, inconsistency("PD", cause));
  // A window may be short, so timestamps may have come close to its end.
  const isClockBehind = origin.sinceMs < windowEnd;
  const limitMs = Math.max(oracleMs, windowEnd, issuedMs) + MAX_UNCONFIRMED_MS;
  const commitsEndMs = commitsEndOf(context, evidence, limitMs);
  // An embedded database's transactions have ended with it, and its only store has all commits.
  const marginMs = config.isEmbedded === true ? 1 : TIMESTAMP_MARGIN_MS;
  const usedMs = Math.max(issuedMs, commitsEndMs);
  // The lost history has ended by this leader's start, unless its clock is behind that history.
  // It also reaches at least as far as the timestamps that the store has seen in use.
  const lostUntilMs = Math.max(
    isClockBehind ? windowEnd + marginMs : origin.sinceMs,
    usedMs > oracleMs + MAX_LEAD_MS ? usedMs + marginMs : commitsEndMs,
  );
  return {
    nextId: maxId < firstId ? 0 : maxId + ID_MARGIN,
    windowEnd: lostUntilMs,
    // A store that has restarted may have collected at any earlier timestamp.
    txnSafePoint: synced ? txnSafePoint : composeTimestamp(lostUntilMs, 0),
    etcdRevision: revisionAt(lostUntilMs),
    nowSeconds: Math.floor(wholeMs(now) / 1000),
  };
}

/** Unconfirmed commits count up to `limitMs`. In an embedded database all do. */
const commitsEndOf = (
  { config }: CallContext,
  { commitsEndMs, unconfirmedEndMs }: StoreEvidence,
  limitMs: number,
): number =>
  unconfirmedEndMs > limitMs && config.isEmbedded !== true
    ? commitsEndMs
    : Math.max(commitsEndMs, unconfirmedEndMs);

/**
 * Whether a starting store has written nothing since the catalog was found to be old. Its mark
 * proves that to one leader only, but the barrier also shows it to the next ones.
 */
function predatesRestore({ catalog }: CallContext, { mark, synced }: StoreEvidence): boolean {
  const barrier = catalog.safePoints.barriers.find(
    ({ id, global }) => global && id === RECOVERY_BARRIER,
  );
  if (synced || barrier === undefined) return false;
  return (mark?.windowEnd ?? 0) <= physicalOf(Timestamp(barrier.timestamp));
}

/**
 * Why a starting store must wait although the catalog has reached `floor`, if so. One that has
 * kept running has seen the lost oracle, so commits that are far beyond that were made up.
 */
export function checkCommits(
  floor: CatalogFloor,
  { synced, unconfirmedEndMs }: StoreEvidence,
): string | undefined {
  if (synced || unconfirmedEndMs <= floor.windowEnd) return undefined;
  return "PD runs on an older copy of its data, and the store has commits more than a day ahead of its timestamps, which reads would miss. Start PD on its current directories, or rebuild it with rutile ctl recover-pd; the store waits";
}

/** Whether the catalog has the ids, timestamps and safe point of `floor`. */
export const hasReached = ({ catalog }: CallContext, floor: CatalogFloor): boolean =>
  catalog.nextId >= floor.nextId &&
  catalog.windowEnd >= floor.windowEnd &&
  catalog.safePoints.transaction >= floor.txnSafePoint;

/**
 * Moves the oracle above a store's commits, also where nothing proves that the catalog is old.
 * Grants wait until a window beyond them is stored.
 */
export function passCommits(context: CallContext, evidence: StoreEvidence): void {
  const { leadership } = context;
  const neededMs = Math.max(evidence.issuedMs, commitsEndOf(context, evidence, 0));
  if (neededMs > leadership.oracle.allocator.physical)
    context.leadership = withOracle(leadership, advanceTo(leadership.oracle, neededMs));
}

/** The response to a heartbeat from another address than the registered one. */
export function addressResponse(
  context: CallContext,
  store: Store,
  { startTime }: StoreStats,
  { address }: StoreEvidence,
): Partial<StoreHeartbeatResponse> | undefined {
  if (address === store.address || !isSurvivor(store)) return undefined;
  // The record is older than the process, as in a restored catalog.
  if (store.startTimestamp <= startTime) return { mustRegister: true };
  const cause = "two processes run on copies of its directory, and the earlier one stops";
  noteProblem(context, inconsistency(`store ${store.id}`, cause));
  return { supersededBy: store.address };
}

/** Why `store` may not register with this directory, if so. */
export function checkDirectory(
  { catalog, leadership }: CallContext,
  store: Store,
): string | undefined {
  const known = storeById(catalog.stores, store.id);
  // A report of expiry comes from a registered process, whose heartbeats can overtake it.
  if (known === undefined || !isSurvivor(known) || store.hasExpiry) return undefined;
  const reported = idMap.get(leadership.lastContact, store.id)?.directoryMark ?? 0;
  if (store.directoryMark >= Math.max(known.directoryMark, reported)) return undefined;
  return `the data directory is an older copy of store ${store.id}'s, and lacks votes and writes that the store has acknowledged. Use the current directory. If that is lost, remove the store with rutile ctl store remove ${store.id} --lost and start it with an empty directory. If all stores were restored, run rutile ctl recover-pd`;
}

/** Proposes the directory marks that only this leader knows. */
export function recordMarks(turn: Turn): void {
  const { catalog, leadership } = turn.draft;
  const nowMs = turn.now.monotonicMs;
  if (leadership?.ready !== true || nowMs < leadership.origin.recordAtMs) return;
  amend(turn, { origin: { ...leadership.origin, recordAtMs: nowMs + RECORD_EVERY_MS } });
  const marks = catalog.stores.flatMap(({ id, directoryMark }) => {
    const reported = idMap.get(leadership.lastContact, id)?.directoryMark ?? 0;
    return reported > directoryMark ? [[id, reported] as const] : [];
  });
  if (marks.length === 0) return;
  const command = { type: "recovery", command: { type: "record_marks", marks } } as const;
  turn.proposals.push({ command, purpose: { type: "marks" } });
}
