/**
 * Advances resolved timestamps (`concurrency/resolved-ts.ts`). The store periodically gets one
 * timestamp for all regions that it leads. Once a lease or a leader check shows that a region had
 * no later leader, and what it had committed by then is applied, its locks are scanned in batches.
 * The result is sent to its followers.
 */
import type { StoreId } from "../../base/ids.ts";
import {
  composeTimestamp,
  physicalOf,
  type Timestamp,
  ZERO_TIMESTAMP,
} from "../../base/timestamp.ts";
import { ReportMinResolvedTsRequest, type TsoResponse } from "../../protocol/gen/pdpb.ts";
import { committed, isLeader } from "../../raft/query.ts";
import { epochOf, storeIdOf } from "../../region/descriptor.ts";
import { isMergeSource } from "../../region/merge-state.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import { leasedRaft } from "../../region/support.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import type { SafeTimestamp } from "../../region/types.ts";
import { boundInData, boundInMemory } from "../../concurrency/resolved-ts.ts";
import { header } from "../pd/header.ts";
import { callPdOnce, isPdCallPending } from "../pd/calls.ts";
import { requestTimestamp } from "../timestamps/oracle.ts";
import { isMinimumHeld, minSafeTs, pruneUnshared } from "./minimum.ts";
import { nextReportAt, onSafeTimestamps, setResolver } from "./safe-ts.ts";
import {
  addToSharedTs,
  advanceSharedTs,
  canShare,
  endSeries,
  leadsAnyRegion,
  pruneSharedTs,
} from "./shared.ts";
import type { LockScan } from "./state.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { ResolverTurn } from "./turn.ts";
import { raiseMaxTs } from "../timestamps/max-ts.ts";
import { assert } from "../../base/assert.ts";
import type { StoreConfig } from "../types.ts";

/** The lock entries scanned per step, and the cost of starting a region in the same unit. */
const LOCKS_AT_ONCE = 2048;
const REGION_COST = 8;
/**
 * An asynchronous commit that no client has asked about is finished this long after its expiry. Its
 * owner may still be at work: client-go repeats a prewrite for 40 s without heartbeats, and may
 * then roll back for a failed check of a key that it does not lock. Nobody waits for its keys.
 */
export const ABANDONED_MS = 60_000;
/** A store without rounds still receives timestamps. It forgets removed replicas this often. */
const PRUNE_MS = 5000;

export const hasResolverWork = ({ resolver }: Pick<ResolverTurn, "resolver">): boolean =>
  resolver.scans.length > 0;

export const resolverDueAt = (
  { resolver }: Pick<ResolverTurn, "resolver">,
  config: StoreConfig,
): number => Math.min(resolver.reportAt, resolver.askedAt + (config.resolveMs || PRUNE_MS));

export function tickResolvedTs(turn: ResolverTurn): void {
  continueScans(turn);
  const { resolver } = turn;
  const { monotonicMs } = turn.now;
  // Stores report after any change, also those that lead nothing.
  const isReportDue = monotonicMs >= resolver.reportAt && turn.pd.registration.type === "joined";
  if (isReportDue && !isPdCallPending(turn, { type: "resolved_report" })) {
    setResolver(turn, { reportAt: Number.POSITIVE_INFINITY });
    if (isMinimumHeld(turn)) setResolver(turn, { reportAt: nextReportAt(turn) });
    else reportMinResolvedTs(turn);
  }
  if (turn.storeConfig.resolveMs === 0 && monotonicMs - resolver.askedAt >= PRUNE_MS) {
    setResolver(turn, { askedAt: monotonicMs });
    prune(turn);
  }
  if (turn.storeConfig.resolveMs === 0 || !isRoundDue(turn)) return;
  if (resolver.scans.length > 0 || turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "resolved_timestamp" })) return;
  setResolver(turn, { askedAt: monotonicMs });
  prune(turn);
  if (leadsAnyRegion(turn)) requestTimestamp(turn, { type: "resolved_timestamp" });
  else endSeries(turn);
}

const isRoundDue = ({ now, storeConfig, resolver }: ResolverTurn): boolean =>
  now.monotonicMs - resolver.askedAt >= storeConfig.resolveMs;

function prune(turn: ResolverTurn): void {
  pruneSharedTs(turn);
  pruneUnshared(turn);
}

/** `response` is undefined if the call failed. */
export function onResolvedTimestamp(turn: ResolverTurn, response: TsoResponse | undefined): void {
  const drawn = response?.timestamp;
  if (drawn === undefined) return;
  const ts = composeTimestamp(drawn.physical, drawn.logical);
  // PD runs on an older copy of its data. The shared timestamp must not go back with it.
  if (ts < turn.resolver.ts) return;
  raiseMaxTs(turn, ts);
  setResolver(turn, { ts });
  advanceSharedTs(turn);
  // `leases/tick.ts` visits the other leaders.
  const leaders = turn.replicas.active().filter((replica) => hasLease(turn, replica));
  queueLockScans(turn, leaders, ts);
  continueScans(turn);
}

export const hasLease = (turn: ResolverTurn, replica: Replica): boolean =>
  replica.damaged === undefined && leasedRaft(turn, replica) !== undefined;

/**
 * After a change of roles, members or ranges. The store's minimum may have changed, and a new
 * member would hold its own store's at 0 until the next round, so the last one is repeated.
 */
export function resolveChangedRegions(turn: ResolverTurn): void {
  if (turn.storeConfig.resolveMs === 0) return;
  setResolver(turn, { reportAt: nextReportAt(turn) });
  const leaders: Replica[] = [];
  for (const event of turn.events) {
    if (event.type !== "epoch_changed" || event.cause !== "members") continue;
    const replica = turn.replicas.get(event.region);
    if (replica !== undefined && hasLease(turn, replica) && !leaders.includes(replica))
      leaders.push(replica);
  }
  const { ts } = turn.resolver;
  if (leaders.length > 0 && ts !== ZERO_TIMESTAMP) queueLockScans(turn, leaders, ts);
}

/** Resolves `ts` in regions that are known to have had no later leader when it was drawn. */
export function queueLockScans(
  turn: ResolverTurn,
  leaders: readonly Replica[],
  ts: Timestamp,
): void {
  const { concurrency } = turn.timestamps;
  const { resolver } = turn;
  const scans = [...resolver.scans];
  const queued = new Set(scans.map(({ region }) => region));
  for (const replica of leaders) {
    assert(isLeader(replica.raft), "only a leader resolves a timestamp");
    // On another store, the target of a merge may already commit to the source's keys.
    if (queued.has(regionId(replica)) || isMergeSource(replica)) continue;
    const { startKey: start, endKey: end } = replica.region;
    const bound = boundInMemory(concurrency, { start, end }, ts);
    const { version } = epochOf(replica.region);
    const index = committed(replica.raft);
    scans.push({ region: regionId(replica), version, index, bound, from: start });
  }
  setResolver(turn, { scans });
}

export function continueScans(turn: ResolverTurn): void {
  const { scans } = turn.resolver;
  if (scans.length === 0 || isWaiting(turn, "lock_scan", 0)) return;
  const found: SafeTimestamp[] = [];
  const unchanged: Replica[] = [];
  const waiting: LockScan[] = [];
  const abandonedAt = composeTimestamp(Math.max(0, physicalOf(turn.resolver.ts) - ABANDONED_MS), 0);
  let budget = LOCKS_AT_ONCE;
  let done = 0;
  let under: LockScan | undefined;
  while (done < scans.length && budget > 0 && under === undefined) {
    const scan = scans[done] as LockScan;
    done += 1;
    const replica = turn.replicas.get(scan.region);
    // A scan is void once the region's range has changed.
    if (replica === undefined || epochOf(replica.region).version !== scan.version) continue;
    if (replica.applied < scan.index) {
      // A replica that is behind must not hold up the next round of the other regions.
      if (!isRoundDue(turn)) waiting.push(scan);
      continue;
    }
    const range = { start: scan.from, end: replica.region.endKey };
    const work = new ReadBudget(budget * ENTRY_WORK, "lock");
    const stack = turn.data.current();
    const read = tryRead(turn, "lock_scan", 0, (view) =>
      boundInData(stackView(stack, view, work), range, scan.bound, budget, abandonedAt),
    );
    if (read.type === "pending") under = scan;
    budget -= Math.ceil(work.used / ENTRY_WORK) + REGION_COST;
    if (read.type !== "value" || !read.value.isSound) continue;
    const progress = read.value;
    for (const lock of progress.abandoned) turn.effects.push({ type: "finish_commit", lock });
    const next = progress.next ?? work.stoppedAt;
    if (next !== undefined) under = { ...scan, bound: progress.bound, from: next };
    else if (
      progress.count === 0 &&
      isWholeAndCurrent(turn, replica, scan) &&
      canShare(turn, replica)
    )
      unchanged.push(replica);
    else
      found.push({
        region: scan.region,
        version: scan.version,
        index: replica.applied,
        ts: progress.bound,
      });
  }
  const left = [...scans.slice(done), ...waiting];
  setResolver(turn, { scans: under === undefined ? left : [under, ...left] });
  onSafeTimestamps(turn, found);
  sendToFollowers(turn, found);
  addToSharedTs(turn, unchanged);
}

/** True if the scan reads all of the region in one step, for the timestamp of this round. */
const isWholeAndCurrent = (turn: ResolverTurn, { region }: Replica, scan: LockScan): boolean =>
  scan.from === region.startKey && scan.bound === turn.resolver.ts;

function reportMinResolvedTs(turn: ResolverTurn): void {
  const minResolvedTs = minSafeTs(turn);
  setResolver(turn, { reported: { ts: minResolvedTs, at: turn.now.monotonicMs } });
  const request = ReportMinResolvedTsRequest.make({
    header: header(turn),
    storeId: turn.store,
    minResolvedTs,
  });
  callPdOnce(turn, { type: "resolved_report" }, { method: "ReportMinResolvedTS", request });
}

function sendToFollowers(turn: ResolverTurn, found: readonly SafeTimestamp[]): void {
  const byStore = new Map<StoreId, SafeTimestamp[]>();
  for (const safe of found) {
    for (const peer of turn.replicas.get(safe.region)?.region.peers ?? []) {
      const store = storeIdOf(peer);
      if (store === turn.store) continue;
      const list = byStore.get(store);
      if (list === undefined) byStore.set(store, [safe]);
      else list.push(safe);
    }
  }
  for (const [to, regions] of byStore) {
    turn.effects.push({ type: "send", to, message: { type: "safe_timestamps", regions } });
  }
}
