/**
 * The ticks that a driver may skip: those of a store without work, before its next timer is due.
 * Waking the process for a tick costs an idle store more than the tick does. Each subsystem says
 * beside its tick whether it has work, and when its timers are due. The simulator skips idle ticks
 * in half of its seeds. In the others it checks that they do nothing
 * (`sim/checkers/resources/idle-ticks.ts`).
 */
import { awaitsRetry } from "../storage/lsm/pressure.ts";
import { hasBackgroundWork } from "./query.ts";
import type { StoreState } from "./state.ts";
import { hasDetectorWork } from "./deadlock/reporting.ts";
import { hasDamageWork } from "./disk/damage.ts";
import { hasRestAhead } from "./disk/idle.ts";
import { hasFeedWork } from "./feed/service.ts";
import { hasFlowWork } from "./flow/control.ts";
import { lacksSafePoint, safePointsDueAt } from "./gc/safe-points.ts";
import { heartbeatDueAt } from "./heartbeats/send.ts";
import { hasImportWork } from "./import/service.ts";
import { hasLeaseWork, leasesDueAt } from "./leases/tick.ts";
import { hasUnsummedFlow } from "./load/flow.ts";
import { hasInspectionWork } from "./load/health.ts";
import { accessPolicyDueAt } from "./pd/access-policy.ts";
import { hasExpiryToReport } from "./pd/expiry-report.ts";
import { hasReadWork } from "./reads/pool.ts";
import { hasResolverWork, resolverDueAt } from "./resolved-ts/rounds.ts";
import { hasSchedulerWork } from "./scheduler/lock-manager.ts";
import { hasSpaceWork, spaceDueAt } from "./space/reclaim.ts";
import { hasSizeWork, sizesDueAt } from "./split/checker.ts";
import { hasOracleWork, oracleDueAt } from "./timestamps/oracle.ts";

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
  hasReplicaWork(state) ||
  hasUnsummedFlow(state) ||
  hasSchedulerWork(state) ||
  hasReadWork(state) ||
  hasFlowWork(state, state.config) ||
  hasOracleWork(state) ||
  hasLeaseWork(state) ||
  hasResolverWork(state) ||
  hasSizeWork(state) ||
  hasFeedWork(state) ||
  hasImportWork(state) ||
  hasDetectorWork(state) ||
  hasRestAhead(state) ||
  hasInspectionWork(state, state.waiters) ||
  hasDamageWork(state) ||
  awaitsRetry(state.storage) ||
  hasSpaceWork(state) ||
  hasBackgroundWork(state) ||
  lacksSafePoint(state) ||
  hasExpiryToReport(state) ||
  state.pd.registration.type !== "joined" ||
  (state.drain ?? state.recovery) !== undefined;

const hasReplicaWork = ({ replicas: { activity, worklists } }: StoreState): boolean =>
  activity.awake.size + activity.replicating.size + worklists.unreported.size > 0;

/** Returns a time on the monotonic clock. */
function nextTimerAt(state: StoreState): number {
  const { config } = state;
  return Math.min(
    leasesDueAt(state, state.replicas.activity, config),
    heartbeatDueAt(state, config),
    accessPolicyDueAt(state, config),
    resolverDueAt(state, config),
    oracleDueAt(state, config),
    safePointsDueAt(state, config),
    sizesDueAt(state, config),
    spaceDueAt(state, config),
    state.verifier.dueAt,
  );
}
