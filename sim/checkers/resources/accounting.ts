/**
 * A store's counters equal what they count, and each latch, waiter and index entry has an owner.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import { isUnreported, isUnsettled, isUntruncated } from "../../../engine/region/worklists.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { itemsOf } from "../../../engine/base/queue.ts";
import { countedSlots } from "../../../engine/region/applied-writes.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { type StoreStep, type Problem, verify } from "../published-step.ts";
import { mismatch } from "./etcd-accounting.ts";

export function checkAccounting(step: StoreStep): void {
  verify(step, "accounting", accountingProblem(step.after));
  verify(step, "memory bounds", bufferProblem(step.after));
}

export const accountingProblem = (state: StoreState): Problem =>
  registryProblem(state) ?? ownerProblem(state) ?? heldLocksProblem(state);

function registryProblem({ replicas }: StoreState): Problem {
  const { byId, byStart, activity } = replicas;
  let [logBytes, initialized, leaderless, sending] = [0, 0, 0, 0];
  let [pendingWrites, logEntries, recordedSlots, largeRecords] = [0, 0, 0, 0];
  for (const replica of idMap.values(byId)) {
    const { id } = replica.region;
    const { raft, region, generation, outgoing, pending } = replica;
    if (isUnsettled(replica) !== idMap.has(replicas.worklists.unsettled, id))
      return `indexes region ${region.id} wrongly as settled or unsettled`;
    if (isUnreported(replica) !== idMap.has(replicas.worklists.unreported, id))
      return `indexes region ${id} wrongly as reported or unreported`;
    if (isUntruncated(replica) !== idMap.has(replicas.worklists.untruncated, id))
      return `indexes region ${id} wrongly as truncated or untruncated`;
    const slots = countedSlots(replica.appliedWrites);
    recordedSlots += slots;
    if (slots > 0) largeRecords += 1;
    logBytes += raft.log.bytes;
    logEntries += raft.log.last - raft.log.base;
    if (raft.role === "leader") for (const { callers } of pending) pendingWrites += callers.length;
    if (isInitialized(region)) initialized += 1;
    const isLeaderless = idMap.get(activity.queued, id)?.reason === "election";
    if (isLeaderless) leaderless += 1;
    if (generation !== undefined && outgoing.length > 0) sending += 1;
    const states = [
      idMap.has(activity.awake, id),
      idMap.has(activity.hibernating, id),
      isLeaderless,
    ];
    if (states.filter(Boolean).length !== 1) {
      return `has region ${region.id} not exactly one of awake, hibernating and queued for an election`;
    }
    const leadsAsleep = raft.role === "leader" && idMap.has(activity.hibernating, id);
    if (idMap.has(activity.replicating, id) && !leadsAsleep)
      return `checks the writes of region ${id}, which is no hibernating leader`;
    if ((raft.history[1]?.index ?? Infinity) <= raft.log.base)
      return `keeps truncated configurations of region ${region.id}`;
  }
  const miscounted =
    mismatch("bytes of Raft log", replicas.logBytes, logBytes) ??
    mismatch("log entries", replicas.logEntries, logEntries) ??
    mismatch("pending writes", replicas.pendingWrites, pendingWrites) ??
    mismatch("slots of raw writes", replicas.recordedSlots, recordedSlots) ??
    mismatch("large records of raw writes", replicas.largeRecords, largeRecords) ??
    mismatch("outgoing snapshots", replicas.sendingCount, sending);
  if (miscounted !== undefined) return miscounted;
  if (activity.awake.size + activity.hibernating.size + leaderless !== byId.size)
    return "schedules a removed replica";
  if (byStart.size !== initialized)
    return `indexes ${byStart.size} ranges for ${initialized} regions`;
  let end: Key | undefined;
  for (const [start, id] of tree.entries(byStart)) {
    const region = idMap.get(byId, id)?.region;
    if (region?.startKey !== start) return `indexes region ${id} under the wrong key`;
    if (end !== undefined && (end === "" || end > start))
      return `has a region that overlaps region ${id}`;
    end = region.endKey;
  }
  return undefined;
}

function ownerProblem({
  scheduler: { running, waitQueues },
  locks: { latches },
  timestamps: { concurrency },
}: StoreState): Problem {
  for (const { ticket } of idMap.values(latches.holders)) {
    if (!idMap.has(running, ticket)) return `keeps the latches of finished command ${ticket}`;
  }
  for (const [, queue] of tree.entries(latches.queues)) {
    if (queue.length === 0 || queue.some((ticket) => !idMap.has(latches.holders, ticket)))
      return "keeps a latch queue without an owner";
  }
  for (const [, queue] of tree.entries(waitQueues)) {
    if (queue.length === 0 || queue.some(({ ticket }) => !idMap.has(running, ticket)))
      return "keeps a lock wait queue without an owner";
    if (queue.some(({ startTs }, at) => startTs < (queue[at - 1]?.startTs ?? 0n)))
      return "does not queue lock waiters oldest first";
  }
  let owned = 0;
  for (const { memoryLocks } of idMap.values(running)) owned += memoryLocks.length;
  if (owned !== concurrency.locks.size)
    return `has ${concurrency.locks.size} async-commit locks in memory; its commands own ${owned}`;
  return undefined;
}

function heldLocksProblem({ locks: { held }, config: { pessimistic } }: StoreState): Problem {
  let total = 0;
  for (const { locks, bytes: counted } of idMap.values(held.tables)) {
    let bytes = 0;
    for (const [key, value] of tree.entries(locks)) bytes += key.length + value.length;
    if (bytes !== counted || bytes === 0 || bytes > pessimistic.regionBytes) {
      return `has a table of ${bytes} bytes of in-memory locks, counted as ${counted}; the limit is ${pessimistic.regionBytes}`;
    }
    total += bytes;
  }
  const limit = pessimistic.inMemory ? pessimistic.storeBytes : 0;
  if (total === held.bytes && total <= limit) return undefined;
  return `has ${total} bytes of in-memory locks, counted as ${held.bytes}; the limit is ${limit}`;
}

function bufferProblem({ storage, disk, flow, config, identity }: StoreState): Problem {
  if (identity === undefined) return undefined;
  const { bytes } = storage.memtable;
  if (bytes > config.memtableBytes)
    return `has a memtable of ${bytes} bytes; the limit is ${config.memtableBytes}`;
  if (storage.tree.layers.length === 0 && disk.loggedBytes > config.freezeLogBytes) {
    return `has logged ${disk.loggedBytes} bytes without a flush; the limit is ${config.freezeLogBytes}`;
  }
  const queued = itemsOf(flow.queue).reduce((sum, write) => sum + write.bytes, 0);
  if (queued === flow.queuedBytes && (flow.queue.length < 2 || queued <= config.throttle.lineBytes))
    return undefined;
  return `has ${queued} bytes of throttled writes, counted as ${flow.queuedBytes}; the limit is ${config.throttle.lineBytes}`;
}
