/**
 * Advances resolved timestamps (`concurrency/resolved-ts.ts`). The store periodically gets one
 * timestamp for all regions that it leads. Once a lease or a leader check shows that a region had
 * no later leader, its locks are scanned in batches and the result is sent to its followers.
 */
import { idKey } from "../../base/big-endian.ts";
import type { Key } from "../../base/bytes.ts";
import type { LogIndex, RegionId, StoreId } from "../../base/ids.ts";
import { composeTimestamp, type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import { ReportMinResolvedTsRequest, type TsoResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader, leaseValid } from "../../raft/query.ts";
import { isSound } from "../../region/damage.ts";
import { epochOf, storeIdOf } from "../../region/descriptor.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import type { SafeTimestamp } from "../../region/types.ts";
import { raise } from "../../concurrency/concurrency.ts";
import {
  boundInData,
  boundInMemory,
  remember,
  safeTs,
  type ResolvedTs,
} from "../../concurrency/resolved-ts.ts";
import { header } from "../header.ts";
import { callPdOnce, isPdCallPending } from "../pd-calls.ts";
import type { StoreTurn } from "../turn.ts";
import { requestTimestamp } from "./oracle.ts";
import { setParts } from "./parts.ts";
import { ENTRY_WORK, ReadBudget } from "../../storage/read-budget.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { allows } from "../../base/features.ts";
import { setHibernation } from "../hibernation/state.ts";

/** The lock entries scanned per step, and the cost of starting a region in the same unit. */
const LOCKS_AT_ONCE = 2048;
const REGION_COST = 8;

export interface Resolver {
  /** The queue of lock scans. */
  readonly scans: readonly LockScan[];
  /** Monotonic time at which the last timestamp was asked for. */
  readonly askedAt: number;
  /** Monotonic time at which changes are reported to PD; infinity if there are none. */
  readonly reportAt: number;
  /** By `idKey` of the region. */
  readonly resolved: Tree<readonly ResolvedTs[]>;
}

interface LockScan {
  readonly region: RegionId;
  readonly version: number;
  /** The minimum over the locks scanned so far. */
  readonly bound: Timestamp;
  readonly from: Key;
}

export const newResolver = (): Resolver => ({
  scans: [],
  askedAt: Number.NEGATIVE_INFINITY,
  reportAt: Number.POSITIVE_INFINITY,
  resolved: tree.empty(),
});

export function tickResolvedTs(turn: StoreTurn): void {
  continueScans(turn);
  const { resolver } = turn.transactions;
  const { resolveMs } = turn.before.config;
  const { monotonicMs } = turn.now;
  if (monotonicMs >= resolver.reportAt && reportsAsFollower(turn)) {
    setResolver(turn, { reportAt: Number.POSITIVE_INFINITY });
    reportMinResolvedTs(turn);
  }
  if (resolveMs === 0 || monotonicMs - resolver.askedAt < resolveMs) return;
  if (resolver.scans.length > 0 || turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "resolved_timestamp" })) return;
  setResolver(turn, { askedAt: monotonicMs, resolved: withoutGone(turn, resolver.resolved) });
  if (!turn.replicas.all().some(({ raft }) => isLeader(raft))) return;
  requestTimestamp(turn, { type: "resolved_timestamp" });
}

/** Stores report after any change, also those that lead nothing; at level 1, after their scans. */
const reportsAsFollower = (turn: StoreTurn): boolean =>
  allows(turn.level, "hibernation") && turn.pd.registration.type === "joined";

function withoutGone(turn: StoreTurn, resolved: Resolver["resolved"]): Resolver["resolved"] {
  const { byId } = turn.replicas.done();
  const left = tree.edit(resolved);
  for (const [key] of tree.entries(resolved)) if (!tree.has(byId, key)) left.remove(key);
  return left.done();
}

/** `response` is undefined if the call failed. */
export function onResolvedTimestamp(turn: StoreTurn, response: TsoResponse | undefined): void {
  const drawn = response?.timestamp;
  if (drawn === undefined) return;
  const ts = composeTimestamp(drawn.physical, drawn.logical);
  const concurrency = raise(turn.transactions.concurrency, ts);
  setParts(turn, { concurrency });
  // Hibernating leaders have no lease: they ask their followers instead.
  setHibernation(turn, { ts });
  // A valid lease implies that all entries of earlier leaders are applied.
  const leaders = turn.replicas
    .active()
    .filter(({ damaged, raft }) => damaged === undefined && leaseValid(raft, turn.now.monotonicMs));
  queueLockScans(turn, leaders, ts);
  continueScans(turn);
}

/** Resolves `ts` in regions that are known to have had no later leader when it was drawn. */
export function queueLockScans(turn: StoreTurn, leaders: readonly Replica[], ts: Timestamp): void {
  const { concurrency, resolver } = turn.transactions;
  const scans = [...resolver.scans];
  const queued = new Set(scans.map(({ region }) => region));
  for (const replica of leaders) {
    if (queued.has(regionId(replica))) continue;
    const { startKey: start, endKey: end } = replica.region;
    const bound = boundInMemory(concurrency, { start, end }, ts);
    const { version } = epochOf(replica.region);
    scans.push({ region: regionId(replica), version, bound, from: start });
  }
  setResolver(turn, { scans });
}

function continueScans(turn: StoreTurn): void {
  const { scans } = turn.transactions.resolver;
  if (scans.length === 0) return;
  const found: SafeTimestamp[] = [];
  let budget = LOCKS_AT_ONCE;
  let done = 0;
  let under: LockScan | undefined;
  while (done < scans.length && budget > 0 && under === undefined) {
    const scan = scans[done] as LockScan;
    done += 1;
    const replica = turn.replicas.get(scan.region);
    // A scan is void once the region's range has changed.
    if (replica === undefined || epochOf(replica.region).version !== scan.version) continue;
    const range = { start: scan.from, end: replica.region.endKey };
    const work = new ReadBudget(budget * ENTRY_WORK, "lock");
    const part = boundInData(
      stackView(turn.data.current(), turn.tables, work),
      range,
      scan.bound,
      budget,
    );
    const next = part.next ?? work.stoppedAt;
    budget -= Math.ceil(work.used / ENTRY_WORK) + REGION_COST;
    if (!part.isSound || !isSound(turn)) continue;
    if (next !== undefined) under = { ...scan, bound: part.bound, from: next };
    else found.push(resolveRegion(turn, replica, part.bound));
  }
  const left = scans.slice(done);
  setResolver(turn, { scans: under === undefined ? left : [under, ...left] });
  sendToFollowers(turn, found);
  if (left.length === 0 && under === undefined && !reportsAsFollower(turn))
    reportMinResolvedTs(turn);
}

/** The minimum safe ts of the replicas that have one. */
export function leastSafeTs(turn: StoreTurn, replicas: Iterable<Replica>): Timestamp {
  let least = ZERO_TIMESTAMP;
  for (const replica of replicas) {
    const safe = safeTsOf(turn, replica);
    if (safe !== ZERO_TIMESTAMP && (least === ZERO_TIMESTAMP || safe < least)) least = safe;
  }
  return least;
}

function reportMinResolvedTs(turn: StoreTurn): void {
  const minResolvedTs = leastSafeTs(turn, turn.replicas.all());
  const request = ReportMinResolvedTsRequest.make({
    header: header(turn),
    storeId: turn.store,
    minResolvedTs,
  });
  callPdOnce(turn, { type: "resolved_report" }, { method: "ReportMinResolvedTS", request });
}

function resolveRegion(turn: StoreTurn, replica: Replica, ts: Timestamp): SafeTimestamp {
  const { version } = epochOf(replica.region);
  const resolved = { version, index: replica.applied, ts };
  learn(turn, replica, resolved);
  return { region: regionId(replica), ...resolved };
}

function sendToFollowers(turn: StoreTurn, found: readonly SafeTimestamp[]): void {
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

/** Records resolved timestamps from a leader. */
export function onSafeTimestamps(turn: StoreTurn, regions: readonly SafeTimestamp[]): void {
  for (const { region, version, index, ts } of regions) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined) learn(turn, replica, { version, index, ts });
  }
}

export function learn(turn: StoreTurn, replica: Replica, update: ResolvedTs): void {
  const { resolved } = turn.transactions.resolver;
  const key = idKey(regionId(replica));
  const known = remember(tree.get(resolved, key) ?? [], update, replica.applied);
  // A report visits all regions, so changes are collected for a while.
  const dueAt = turn.now.monotonicMs + turn.before.config.resolveMs / 10;
  const reportAt = Math.min(turn.transactions.resolver.reportAt, dueAt);
  setResolver(turn, { resolved: tree.set(resolved, key, known), reportAt });
}

/** The greatest timestamp at which `replica` serves stale reads, or 0. */
export function safeTsOf(turn: StoreTurn, replica: Replica): Timestamp {
  const known = tree.get(turn.transactions.resolver.resolved, idKey(regionId(replica))) ?? [];
  const applied: LogIndex = replica.applied;
  return safeTs(known, epochOf(replica.region).version, applied);
}

function setResolver(turn: StoreTurn, change: Partial<Resolver>): void {
  const { transactions } = turn;
  setParts(turn, {
    resolver: {
      scans: change.scans ?? transactions.resolver.scans,
      askedAt: change.askedAt ?? transactions.resolver.askedAt,
      reportAt: change.reportAt ?? transactions.resolver.reportAt,
      resolved: change.resolved ?? transactions.resolver.resolved,
    },
  });
}
