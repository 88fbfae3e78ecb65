/**
 * The periodic work of leases. A tick visits the replicas that are awake and a bounded number
 * of the others.
 */
import { ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import { isLeader } from "../../raft/query.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { isHibernating } from "../../region/wake.ts";
import { reportRegion } from "../heartbeats/send.ts";
import { askMembership } from "../pd/membership.ts";
import { hasLease, queueLockScans } from "../resolved-ts/rounds.ts";
import { safeTsOf } from "../resolved-ts/safe-ts.ts";
import { isIdle, mustWake, requiredFollowers } from "./idleness.ts";
import { tickLiveness } from "./liveness.ts";
import { tickPromises } from "./promises.ts";
import { canPoll, expirePolls, pollFollowers } from "./polls.ts";
import type { LeasesConfig, StoreConfig } from "../types.ts";
import { type Pass, setLeases } from "./state.ts";
import { isBatchDue, isPaced, wakeInTurn } from "./wake-queue.ts";
import type { LeasesTurn } from "./turn.ts";

/** Per tick. Waking is slow enough that elections do not delay the keepalives. */
const MAX_WAKES = 16;
/** Heartbeats of hibernating regions wait while this many PD calls are in flight. */
const MAX_PD_CALLS = 128;
/** A hibernating leader sends one region heartbeat in this many intervals. */
const HEARTBEAT_INTERVALS = 20;
/** A follower wakes when it has missed this many checks: it may have been removed. */
const MISSED_CHECKS = 3;
/** Before that it asks PD, once a check is this many election timeouts late. */
const LATE_CHECK_TIMEOUTS = 5;
/** A periodic pass is spread over this share of its period, if each tick still has enough to do. */
const PASS_SHARE = 1 / 3;
const MIN_VISITS = 32;

export const hasLeaseWork = ({
  leases,
  resolver,
}: Pick<LeasesTurn, "leases" | "resolver">): boolean =>
  leases.polls.size + leases.slots.size + leases.silent.length > 0 ||
  (leases.failover.after ?? leases.check.after ?? leases.report.after) !== undefined ||
  leases.isFailoverDue ||
  leases.report.startedAt < leases.fullReportAt ||
  leases.resolveFrom !== 0 ||
  leases.checkedTs !== resolver.ts;

export function leasesDueAt(
  { leases, promises }: Pick<LeasesTurn, "leases" | "promises">,
  { contacts }: LeasesTurn["replicas"]["activity"],
  config: StoreConfig,
): number {
  const { heartbeatMs, electionMs } = config.region.raft;
  let heardAt = Infinity;
  for (const { seenAt } of contacts.values()) heardAt = Math.min(heardAt, seenAt);
  return Math.min(
    heardAt + electionMs,
    leases.keepaliveAt + heartbeatMs,
    leases.check.startedAt + (config.hibernation?.checkMs ?? 0),
    leases.report.startedAt + reportPeriodMs(config),
    promises.earlierUntil > leases.tickedAt! ? promises.earlierUntil : Infinity,
  );
}

export function tickLeases(turn: LeasesTurn): void {
  tickPromises(turn);
  const { hibernation: config, tickMs } = turn.storeConfig;
  if (config === undefined) return;
  const { size } = turn.replicas.activity.hibernating;
  const expiryMs =
    MISSED_CHECKS * Math.max(config.checkMs, (size / turn.storeConfig.limits.maxPolls) * tickMs);
  tickLiveness(turn, 2 * expiryMs);
  expirePolls(turn);
  if (size === 0) return;
  failOver(turn);
  resolveChangedLeaders(turn);
  checkRegions(turn, config, expiryMs);
  sendHeartbeats(turn);
}

/**
 * A leader hibernates as soon as its log is applied. Call before the replicas are ticked: one
 * request to each store then replaces the empty appends that carry the commit indexes.
 */
export function pollSettledLeaders(turn: LeasesTurn): void {
  if (turn.storeConfig.hibernation === undefined || turn.pd.stoppingSince !== undefined) return;
  const settled: Replica[] = [];
  for (const replica of turn.replicas.active()) {
    if (requiredFollowers(turn, replica) === undefined || !canPoll(turn, replica)) continue;
    if (settled.push(replica) === turn.storeConfig.limits.maxSettled) break;
  }
  pollFollowers(turn, settled, ZERO_TIMESTAMP);
}

/** Queueing a replica is much cheaper than waking it. */
const maxWakes = (turn: LeasesTurn): number =>
  isPaced(turn) ? turn.storeConfig.limits.maxVisits : MAX_WAKES;

function failOver(turn: LeasesTurn): void {
  const { failover: pass, isFailoverDue } = turn.leases;
  if (!isFailoverDue && pass.after === undefined) return;
  let woken = 0;
  const failover = advance(turn, pass, isFailoverDue, 0, (replica) => {
    if (!isHibernating(turn, replica) || !mustWake(turn, replica)) return true;
    wakeInTurn(turn, replica, "failover");
    return ++woken < maxWakes(turn);
  });
  setLeases(turn, { failover, isFailoverDue: isFailoverDue && pass.after !== undefined });
}

function checkRegions(turn: LeasesTurn, { checkMs }: LeasesConfig, expiryMs: number): void {
  const now = turn.now.monotonicMs;
  const { check: pass } = turn.leases;
  const overdueMs = checkMs + LATE_CHECK_TIMEOUTS * turn.regionConfig.raft.electionMs;
  const leaders: Replica[] = [];
  let woken = 0;
  const check = advance(turn, pass, now - pass.startedAt >= checkMs, checkMs, (replica) => {
    const asleepAt = idMap.get(turn.replicas.activity.hibernating, regionId(replica));
    if (asleepAt === undefined) return true;
    const confirmedAt = Math.max(asleepAt, replica.raft.heardMs);
    const leads = isLeader(replica.raft);
    const isExpired = !leads && now - confirmedAt >= expiryMs;
    if (isExpired || mustWake(turn, replica)) {
      wakeInTurn(turn, replica, isExpired ? "check" : "failover");
      woken += 1;
    } else if (leads && canPoll(turn, replica)) {
      leaders.push(replica);
    } else if (
      !leads &&
      now - confirmedAt >= overdueMs &&
      turn.pd.calls.byTicket.size < MAX_PD_CALLS
    ) {
      // A leader sends nothing to a peer that it removes.
      askMembership(turn, regionId(replica));
    }
    return leaders.length < turn.storeConfig.limits.maxPolls && woken < maxWakes(turn);
  });
  if (check === pass) return;
  setLeases(turn, { check });
  pollFollowers(turn, leaders, ZERO_TIMESTAMP);
}

/** Visits the leaders that do not share the store's resolved ts (`resolved-ts/shared.ts`). */
function resolveChangedLeaders(turn: LeasesTurn): void {
  const { resolveFrom, checkedTs } = turn.leases;
  const { ts } = turn.resolver;
  if (resolveFrom === 0 && ts === checkedTs) return;
  const leased: Replica[] = [];
  const unleased: Replica[] = [];
  let left = turn.storeConfig.limits.maxVisits;
  const next = idMap.findId(turn.replicas.worklists.unresolved, resolveFrom, (region) => {
    if (left-- === 0 || unleased.length === turn.storeConfig.limits.maxPolls) return true;
    const replica = turn.replicas.get(region);
    if (replica === undefined || !isLeader(replica.raft) || safeTsOf(turn, replica) >= ts)
      return false;
    if (hasLease(turn, replica)) leased.push(replica);
    else if (isHibernating(turn, replica) && isIdle(replica)) unleased.push(replica);
    return false;
  });
  setLeases(turn, { resolveFrom: next ?? 0, checkedTs: resolveFrom === 0 ? ts : checkedTs });
  if (leased.length > 0) queueLockScans(turn, leased, ts);
  pollFollowers(turn, unleased, ts);
}

const reportPeriodMs = ({ regionHeartbeatMs }: StoreConfig): number =>
  HEARTBEAT_INTERVALS * regionHeartbeatMs;

function sendHeartbeats(turn: LeasesTurn): void {
  if (turn.pd.calls.byTicket.size >= MAX_PD_CALLS) return;
  const now = turn.now.monotonicMs;
  const { report: pass, fullReportAt } = turn.leases;
  const periodMs = reportPeriodMs(turn.storeConfig);
  // Changes are reported by themselves, and one pass in each period repeats the rest.
  let sent = reportChanges(turn);
  const staleBefore = Math.max(now - periodMs / 2, fullReportAt);
  const isDue = now - pass.startedAt >= periodMs || pass.startedAt < fullReportAt;
  // A new PD leader waits for the report that it has requested.
  const isRequested = staleBefore === fullReportAt;
  const report = advance(turn, pass, isDue, isRequested ? 0 : periodMs, (replica) => {
    if (!isLeader(replica.raft) || replica.reportedAt >= staleBefore) return true;
    reportRegion(turn, replica);
    return ++sent < turn.storeConfig.limits.maxHeartbeats;
  });
  if (report !== pass) setLeases(turn, { report });
}

/** Returns how many regions it has visited. */
function reportChanges(turn: LeasesTurn): number {
  if (turn.replicas.worklists.unreported.size < MIN_VISITS && !isBatchDue(turn)) return 0;
  let count = 0;
  for (const [, region] of idMap.entries(turn.replicas.worklists.unreported)) {
    reportRegion(turn, turn.replicas.get(region)!);
    if (++count === turn.storeConfig.limits.maxHeartbeats) break;
  }
  return count;
}

/**
 * Continues a pass, or starts one if it is due. One with a period of 0 is not spread. `visit`
 * returns false to end this tick's part.
 */
function advance(
  turn: LeasesTurn,
  pass: Pass,
  isDue: boolean,
  periodMs: number,
  visit: (replica: Replica) => boolean,
): Pass {
  if (pass.after === undefined && !isDue) return pass;
  const startedAt = pass.after === undefined ? turn.now.monotonicMs : pass.startedAt;
  const { byId } = turn.replicas.done();
  let left = visitsPerTick(turn, periodMs);
  const isLast = (replica: Replica): boolean => !visit(replica) || --left === 0;
  return { startedAt, after: idMap.findId(byId, (pass.after ?? 0) + 1, isLast) };
}

function visitsPerTick({ replicas, storeConfig }: LeasesTurn, periodMs: number): number {
  const spread = Math.ceil((replicas.count() * storeConfig.tickMs) / (PASS_SHARE * periodMs));
  return Math.min(storeConfig.limits.maxVisits, Math.max(MIN_VISITS, spread));
}

/** Makes every hibernating leader send a region heartbeat. */
export function requestFullReport(turn: LeasesTurn): void {
  setLeases(turn, { fullReportAt: turn.now.monotonicMs });
}
