/** The periodic work of a store: Raft timers, timeouts, heartbeats and garbage collection. */
import type { Processor } from "./types.ts";
import { isOverloaded } from "../raft/delays.ts";
import { expireProposals } from "../region/deposed.ts";
import { epochOf } from "../region/descriptor.ts";
import { canLeave, destroy } from "../region/destroy.ts";
import { isDetached } from "../region/detached.ts";
import { drive } from "../region/drive.ts";
import { isStranger } from "../region/members.ts";
import { expireReads } from "../region/reads.ts";
import { logCommit } from "../region/records.ts";
import { regionId, type Replica } from "../region/replica.ts";
import { tickReceiving } from "../region/snapshot/receive.ts";
import { canRestore } from "../region/restore-snapshot.ts";
import { tickSending } from "../region/snapshot/send.ts";
import { awaitsRetry } from "../storage/lsm/pressure.ts";
import { tickRecovery } from "./recovery/rounds.ts";
import { tickSpace } from "./space/reclaim.ts";
import { pollSafePoints } from "./gc/safe-points.ts";
import { tickGc } from "./gc/worker.ts";
import { stepDisk } from "./disk/io.ts";
import { truncateFlushedLogs } from "./space/log-retention.ts";
import { isMemoryLow, measureUsage } from "./flow/control.ts";
import { isUnconfirmed, continueRegistration } from "./pd/registration.ts";
import { report } from "./heartbeats/send.ts";
import { tickIdle } from "./disk/idle.ts";
import { measureRegions } from "./split/checker.ts";
import { syncMaxTs } from "./timestamps/max-ts.ts";
import { tickMemoryLocks } from "./locks/memory.ts";
import { tickResolvedTs } from "./resolved-ts/rounds.ts";
import { tickDetector } from "./deadlock/reporting.ts";
import { tickDestructions } from "./scheduler/destroying.ts";
import { tickOracle } from "./timestamps/oracle.ts";
import { tickWaiters } from "./scheduler/lock-manager.ts";
import { redirectDiskWaiters } from "./scheduler/hung-reads.ts";
import { retry } from "./scheduler/writes.ts";
import type { StoreTurn } from "./turn.ts";
import { tickMerge } from "./replicas/merges.ts";
import { decideAsLeader, decideBySnapshot } from "./replicas/pending-splits.ts";
import { limitSnapshots } from "./reads/pool.ts";
import { tickDrain } from "./drain/transfers.ts";
import { pollSettledLeaders, tickLeases } from "./leases/tick.ts";
import { checkReplication } from "./leases/replication.ts";
import { graceOf } from "./leases/grace.ts";
import { discountStall } from "./leases/stall.ts";
import { deferElection, tickWakeQueue } from "./leases/wake-queue.ts";
import { adjustBulkRate } from "./load/bulk-rate.ts";
import { sumFlow } from "./load/flow.ts";
import { inspectDisk } from "./load/health.ts";
import { tickImports } from "./import/service.ts";
import { startWaitingSnapshots } from "./replicas/snapshots.ts";
import { requestGapTimestamp } from "./feed/gaps.ts";
import { tickFeeds } from "./feed/service.ts";
import { reportExpiry } from "./pd/expiry-report.ts";
import { pollAccessPolicy } from "./pd/access-policy.ts";
import { tickDamage } from "./disk/damage.ts";
import { tickRepairs } from "./verification/repair.ts";
import { tickVerification } from "./verification/pass.ts";

/**
 * A subsystem that is added here also tells `idle-ticks.ts` when it has work. The comments give the
 * order that matters.
 */
export function onTick(
  turn: StoreTurn,
  skipped: number,
  isBusy: boolean,
  processor: Processor,
): void {
  // A pause of this process must be discounted before any timeout is judged.
  const sinceTickMs = discountStall(turn, skipped);

  // Memory and the disk. Later steps decide by these measurements.
  measureUsage(turn);
  if (isMemoryLow(turn)) truncateFlushedLogs(turn);
  retryWrites(turn);
  tickDamage(turn);
  tickRepairs(turn);
  tickIdle(turn);

  // The bulk rate reads the events of the flow, which `sumFlow` then clears.
  adjustBulkRate(turn, isBusy);
  sumFlow(turn);
  inspectDisk(turn, turn.before.waiters);
  if (turn.load.health.read?.isHung === true) redirectDiskWaiters(turn, turn.before.waiters);

  // Raft. Only replicas that are awake are ticked, so stalled ones are woken first.
  checkReplication(turn);
  pollSettledLeaders(turn);
  tickReplicas(turn);
  tickWakeQueue(turn, sinceTickMs);
  tickDrain(turn);

  // The timeouts and retries of requests.
  limitSnapshots(turn);
  turn.tables.reads.expire(turn.now.monotonicMs);
  tickImports(turn);
  tickWaiters(turn, (woken) => retry(turn, woken));
  tickMemoryLocks(turn);
  tickDetector(turn);
  tickDestructions(turn);

  // Reports and calls to PD, which then show the roles after this tick.
  tickResolvedTs(turn);
  if (turn.pd.registration.type === "joined") {
    tickOracle(turn);
    measureRegions(turn, skipped);
    report(turn, isOverloaded(turn.delays, turn.now.monotonicMs), processor);
    pollSafePoints(turn);
    pollAccessPolicy(turn);
    reportExpiry(turn);
    tickRecovery(turn);
  } else {
    continueRegistration(turn);
  }
  tickLeases(turn);
  tickFeeds(turn);

  // Background work, in batches.
  tickGc(turn);
  tickSpace(turn);
  tickVerification(turn);
}

/** Retries writes that failed for lack of space. */
export function retryWrites(turn: StoreTurn): void {
  if (awaitsRetry(turn.storage) && turn.now.monotonicMs >= turn.disk.retryAt)
    stepDisk(turn, { type: "retry" });
}

function tickReplicas(turn: StoreTurn): void {
  const awake = turn.replicas.active();
  startWaitingSnapshots(turn, awake);
  for (const region of awake.map(regionId)) {
    // A merge changes or removes other replicas than the one that is ticked.
    let replica = turn.replicas.get(region);
    if (replica === undefined || isDetached(replica)) continue;
    if (replica.pending.length > 0)
      replica = expireProposals(turn, replica, graceOf(turn, replica));
    if (turn.pd.registration.type !== "joined" && isUnconfirmed(replica)) continue;
    if (isStranger(replica) && canLeave(turn, replica)) {
      logCommit(turn, replica);
      destroy(turn, replica, epochOf(replica.region));
    } else if (!deferElection(turn, replica)) {
      tickReplica(turn, replica);
      if (replica.merge !== undefined) tickMerge(turn, region);
    }
  }
}

function tickReplica(turn: StoreTurn, replica: Replica): void {
  const graceMs = graceOf(turn, replica);
  let current: Replica | undefined = drive(turn, replica, { type: "tick", graceMs });
  if (current === undefined) return;
  if (current.reads.length > 0) current = expireReads(turn, current, graceMs);
  if (current.outgoing.length > 0 || current.generation !== undefined) {
    const next = tickSending(turn, current);
    current = next.replica;
    for (const input of next.inputs) {
      if (current !== undefined) current = drive(turn, current, input);
    }
  }
  if (current === undefined) return;
  current = tickReceiving(turn, current);
  turn.replicas.put(current);
  current = decideBySnapshot(turn, current);
  if (current !== undefined) current = decideAsLeader(turn, current);
  if (current !== undefined) current = useReceived(turn, current);
  if (current === undefined) return;
  syncMaxTs(turn, current);
  requestGapTimestamp(turn, current);
}

/** Installs a complete snapshot whose Raft message has not arrived, and may never do so. */
function useReceived(turn: StoreTurn, replica: Replica): Replica | undefined {
  const metadata = replica.incoming?.head.metadata;
  if (metadata === undefined || !canRestore(turn, replica, metadata)) return replica;
  return drive(turn, replica, { type: "snapshot_received", metadata });
}
