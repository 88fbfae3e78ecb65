/**
 * The ticks that a driver may skip: those of a store without work, before its next timer is due.
 * Waking the process for a tick costs an idle store more than the tick does. Periodic work that is
 * added to `tick.ts` must be listed here. The simulator skips them in half of its seeds. In the
 * others it checks that they do nothing (`sim/checkers/resources/idle-ticks.ts`).
 */
import { isIdle } from "../concurrency/detector.ts";
import { awaitsRetry } from "../storage/lsm/pressure.ts";
import { reportPeriodMs } from "./leases/tick.ts";
import { hasBackgroundWork } from "./query.ts";
import { PRUNE_MS } from "./resolved-ts/rounds.ts";
import { FULL_SCAN_MS } from "./space/ttl.ts";
import { isOracleBehind } from "./timestamps/older-oracle.ts";
import type { StoreState } from "./state.ts";

/** A pause of the process goes unnoticed while it skips ticks. In election timeouts. */
const MAX_INTERVAL = 0.2;
/** Free disk space is sampled at each tick. */
const MAX_SKIPPED = 3;

/** How many ticks may be skipped after the last one, unless a later step returns fewer. */
export function skippableTicks(state: StoreState): number {
  const { tickedAt } = state.leases;
  if (tickedAt === undefined || hasWork(state)) return 0;
  const { tickMs, region } = state.config;
  const longest = Math.floor((MAX_INTERVAL * region.raft.electionMs) / tickMs);
  const due = Math.ceil((nextTimerAt(state) - tickedAt) / tickMs - ROUNDING);
  return Math.max(0, Math.min(due - 1, longest - 1, MAX_SKIPPED));
}

/** A timer that is a whole number of ticks away must not be taken for a later one. */
const ROUNDING = 1e-6;

const hasWork = (state: StoreState): boolean =>
  hasRegionWork(state) ||
  hasRequests(state) ||
  hasDiskWork(state) ||
  hasBackgroundWork(state) ||
  hasOtherWork(state);

function hasRegionWork({ replicas, leases, resolver, sizes }: StoreState): boolean {
  const { awake, replicating } = replicas.activity;
  return (
    awake.size + replicating.size + replicas.worklists.unreported.size > 0 ||
    leases.polls.size + leases.slots.size + leases.silent.length + resolver.scans.length > 0 ||
    (leases.failover.after ?? leases.check.after ?? leases.report.after) !== undefined ||
    leases.isFailoverDue ||
    leases.report.startedAt < leases.fullReportAt ||
    leases.resolveFrom !== 0 ||
    leases.checkedTs !== resolver.ts ||
    sizes.done !== undefined
  );
}

function hasRequests(state: StoreState): boolean {
  const { load, flow, scheduler, timestamps, readPool, imports, feeds } = state;
  return (
    load.events !== undefined ||
    flow.queue.length + timestamps.waiters.length + feeds.streams.size > 0 ||
    scheduler.running.size + scheduler.waitQueues.size + scheduler.destroying.size > 0 ||
    readPool.tasks.length + readPool.writes.length > 0 ||
    imports.jobs.length + imports.uploads.length + imports.incoming.length > 0 ||
    imports.resends.length + scheduler.rawDeletions.length > 0 ||
    !isIdle(state.deadlock.detector)
  );
}

function hasDiskWork({ disk, storage, space, waiters, load, config }: StoreState): boolean {
  const { slowScore, timeouts, read, write } = load.health;
  return (
    !disk.idle.notified ||
    disk.idle.loggedBytes !== disk.loggedBytes ||
    disk.freeBytes < config.throttle.reserveBytes ||
    storage.tree.lacksSpace ||
    disk.rereadAt < Infinity ||
    storage.tree.damaged.size + storage.tree.verifying.damage.length > 0 ||
    awaitsRetry(storage) ||
    disk.unsynced.length + storage.tree.staged.length + space.ttl.tables.length > 0 ||
    waiters.byKind.size + timeouts > 0 ||
    slowScore > 1 ||
    (read ?? write ?? space.startedAt ?? space.ttl.rest) !== undefined
  );
}

function hasOtherWork(state: StoreState): boolean {
  const { registration } = state.pd;
  return (
    registration.type !== "joined" ||
    registration.expiry === "seen" ||
    state.safePoint === undefined ||
    state.timestamps.oracle.sample === undefined ||
    isOracleBehind(state) ||
    (state.drain ?? state.recovery) !== undefined ||
    state.flow.fullStores.size > 0
  );
}

/** Returns a time on the monotonic clock. */
function nextTimerAt(state: StoreState): number {
  const { config, leases, resolver, pd, space, promises } = state;
  const { heartbeatMs, electionMs } = config.region.raft;
  const { oracle } = state.timestamps;
  let heardAt = Infinity;
  for (const { seenAt } of state.replicas.activity.contacts.values())
    heardAt = Math.min(heardAt, seenAt);
  return Math.min(
    heardAt + electionMs,
    leases.keepaliveAt + heartbeatMs,
    leases.check.startedAt + (config.hibernation?.checkMs ?? 0),
    leases.report.startedAt + reportPeriodMs(config),
    promises.earlierUntil > leases.tickedAt! ? promises.earlierUntil : Infinity,
    pd.heartbeatAt + config.storeHeartbeatMs,
    after(pd.access.askedAt, config.permissions?.pollMs ?? 0),
    resolver.reportAt,
    state.verifier.dueAt,
    resolver.askedAt + (config.resolveMs || PRUNE_MS),
    Math.max(oracle.askedAt, oracle.sample?.askedAt ?? -Infinity) + config.maxTs.syncMs,
    state.gc.polledAt + config.collection.pollMs,
    after(state.sizes.begunAt, config.split.checkMs),
    after(space.checkedAt, config.space.checkMs),
    after(space.ttl.fullScanAt, config.region.raw.ttlEnabled ? FULL_SCAN_MS : 0),
  );
}

/** A period of 0 turns its timer off. */
const after = (lastAt: number, periodMs: number): number =>
  periodMs === 0 ? Infinity : lastAt + periodMs;
