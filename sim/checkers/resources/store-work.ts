/** A store repeats no PD call early, and neither restarts nor stalls a snapshot without cause. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { isOracleBehind } from "../../../engine/store/timestamps/older-oracle.ts";
import { isFaultFree } from "../client/ended-transactions.ts";
import { type StoreStep, type Problem, verify, replicaIn } from "../published-step.ts";
import type { PendingPdCall } from "../../../engine/store/pd/state.ts";

export function checkPdCall(step: StoreStep, ticket: Ticket): void {
  const call = idMap.get(step.after.pd.calls.byTicket, ticket);
  if (call === undefined || step.inputs.length > 1) return;
  verify(
    step,
    "redundant work",
    isNeedless(step, call) ? `calls PD without need (${call.purpose.type})` : undefined,
  );
}

function isNeedless(
  { world, before, after, nowMs, inputs }: StoreStep,
  { purpose }: PendingPdCall,
): boolean {
  const { resolver } = before;
  const { oracle, synced, waiters } = before.timestamps;
  switch (purpose.type) {
    case "resolved_timestamp": {
      // A leader can step down later in the same tick.
      const leads = [before, after].some(({ replicas }) =>
        idMap.values(replicas.byId).some(({ raft }) => raft.role === "leader"),
      );
      return !leads || nowMs - resolver.askedAt < after.config.resolveMs;
    }
    case "oracle":
      // A throttled request or a batch of an ingestion has its timestamp checked at a tick.
      if (inputs[0]?.type !== "tick" || before.flow.queue.length > 0) return false;
      if (before.imports.jobs.length > 0) return false;
      // After a restart or a restore, it waits for a timestamp that shows that PD has caught up.
      if (isOracleBehind(before) && !isFaultFree(world)) return false;
      if (waiters.length > 0 || after.timestamps.waiters.length > 0) return false;
      return nowMs - (oracle.sample?.askedAt ?? -Infinity) < after.config.maxTs.syncMs;
    case "max_timestamp": {
      const point = idMap.get(synced, purpose.region);
      const isSynced = point?.term === purpose.term && point.mergedAt === purpose.mergedAt;
      const follows = (state: StoreStep["after"]): boolean =>
        replicaIn(state, purpose.region)?.raft.role === "follower";
      return isSynced || (follows(before) && follows(after));
    }
    case "detector":
      return [before, after].every(({ scheduler }) => scheduler.running.size === 0);
    case "region_heartbeat": {
      const [old, replica] = [replicaIn(before, purpose.region), replicaIn(after, purpose.region)];
      return (
        inputs[0]?.type === "received" &&
        old?.raft.role === "leader" &&
        old.region === replica?.region
      );
    }
    default:
      return false;
  }
}

export function checkSnapshotWork(step: StoreStep, before: Replica, after: Replica): void {
  if (
    step.inputs.length > 1 ||
    (before.outgoing === after.outgoing && before.incoming === after.incoming)
  )
    return;
  verify(
    step,
    "redundant work",
    senderProblem(step, before, after) ?? receiverProblem(step, before, after),
    after.region.id,
  );
}

function senderProblem(
  { inputs: [input], nowMs, after: { config }, machine }: StoreStep,
  before: Replica,
  after: Replica,
): Problem {
  if (machine.disk.harmed.size > 0) return undefined;
  const ack =
    input?.type === "received" && input.message.type === "snapshot_ack" ? input.message : undefined;
  for (const { to, sending: old } of before.outgoing) {
    if (old === undefined) continue;
    const sending = after.outgoing.find((other) => other.to === to)?.sending;
    const own = ack?.from === to && ack.attempt === old.attempt ? ack : undefined;
    if (sending?.attempt !== old.attempt) {
      const hasEnded =
        own?.status === "done" ||
        own?.status === "refused" ||
        !after.region.peers.some(({ id }) => id === to) ||
        nowMs - old.cutAt > config.region.snapshotGiveUpMs;
      if (!hasEnded) return `abandons its snapshot for peer ${to}`;
    } else if (own?.status === "writing") {
      if (sending.sentAt < nowMs || sending.next !== old.next)
        return `does not wait for the disk of peer ${to}`;
    } else if (sending.sentAt > old.sentAt && sending.sequence <= old.sequence && own?.next !== 0) {
      // The check "queued pieces" judges a transfer that has a piece in transit.
      const isPostponed =
        input?.type === "tick" && input.inTransit?.some((piece) => piece.to === to) === true;
      // With none in flight, a piece has only waited for the rate limit.
      const isFirst = old.next === old.sequence && sending.next > old.next;
      if (!isPostponed && !isFirst && nowMs - old.sentAt <= config.region.chunkRetryMs)
        return `sends a snapshot chunk to peer ${to} again before its timeout`;
    }
  }
  return undefined;
}

function receiverProblem(
  { inputs: [input], world }: StoreStep,
  { incoming: old, raft }: Replica,
  after: Replica,
): Problem {
  const { incoming } = after;
  if (incoming !== undefined) {
    if (incoming.attempt < (old?.attempt ?? 0)) return "replaces a snapshot by an earlier attempt";
    if (incoming.attempt === old?.attempt) return undefined;
    if (old?.complete === true && old.index === incoming.index)
      return "receives a complete snapshot again";
    return !raft.dataLost && incoming.index <= raft.commit
      ? "receives a snapshot that it does not need"
      : undefined;
  }
  if (
    old === undefined ||
    old.complete ||
    old.index <= after.raft.commit ||
    after.raft.config !== raft.config
  )
    return undefined;
  const hasCause =
    (input?.type !== "received" && input?.type !== "tick") ||
    world.stores.some(({ disk }) => disk.harmed.size > 0);
  return hasCause ? undefined : `discards the snapshot at ${old.index} while it arrives`;
}
