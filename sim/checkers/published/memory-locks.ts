/**
 * In-memory pessimistic locks last as long as their leader, follow a split, and are replicated
 * before a transfer. Clients tolerate a lost lock, so no history would show a fault here.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { LogIndex } from "../../../engine/base/ids.ts";
import { entryAt } from "../../../engine/raft/log.ts";
import { decodeEntry } from "../../../engine/region/command.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { type Problem, replicaIn, type StoreStep, verify } from "../published-step.ts";

export function checkMemoryLocks(step: StoreStep): void {
  const [before, after] = [step.before.locks.held.tables, step.after.locks.held.tables];
  if (before.size + after.size === 0) return;
  for (const id of new Set(
    [...idMap.entries(before), ...idMap.entries(after)].map(([region]) => region),
  )) {
    const [old, replica] = [replicaIn(step.before, id), replicaIn(step.after, id)];
    if (
      old?.raft.role !== "leader" ||
      replica?.raft.role !== "leader" ||
      old.raft.term !== replica.raft.term
    )
      continue;
    if (old === replica && before === after) continue;
    const problem =
      lossProblem(step, old, replica) ??
      lateGrantProblem(step, old, replica) ??
      handoverProblem(step, old, replica);
    verify(step, "lock manager", problem, replica.region.id);
  }
}

function lockedKeys({ locks }: StoreState, { region, raft }: Replica): readonly Key[] {
  const held = idMap.get(locks.held.tables, region.id);
  return held === undefined || held.term < raft.term
    ? []
    : Array.from(tree.entries(held.locks), ([key]) => key);
}

function lossProblem({ before, after }: StoreStep, old: Replica, replica: Replica): Problem {
  if (before.scheduler.destroying.size > 0) return undefined;
  const isWritten = (key: Key): boolean =>
    idMap
      .values(before.scheduler.running)
      .some(
        ({ operations }) =>
          replica.applied > old.applied &&
          operations.some((one) => one.type === "delete_range" || one.key === key),
      );
  for (const key of lockedKeys(before, old)) {
    if (key < old.region.startKey) continue;
    const owner = key >= replica.region.startKey ? replica : splitOffAt(after, key);
    if (owner !== undefined && !lockedKeys(after, owner).includes(key) && !isWritten(key))
      return "loses an in-memory lock while it leads";
  }
  return undefined;
}

/** The new region with `key`, unless another peer may have led it. */
function splitOffAt({ replicas }: StoreState, key: Key): Replica | undefined {
  for (const replica of idMap.values(replicas.byId)) {
    const { region, raft } = replica;
    if (
      region.startKey <= key &&
      key < region.endKey &&
      raft.term === raft.log.baseTerm &&
      raft.log.last === raft.log.base
    )
      return replica;
  }
  return undefined;
}

function lateGrantProblem({ before, after }: StoreStep, old: Replica, replica: Replica): Problem {
  const isLeaving = ({ raft, merge }: Replica): boolean => (raft.transfer ?? merge) !== undefined;
  if (!isLeaving(old) || !isLeaving(replica)) return undefined;
  const known = lockedKeys(before, old);
  return lockedKeys(after, replica).every((key) => known.includes(key))
    ? undefined
    : "grants an in-memory lock during a transfer or merge";
}

function handoverProblem(
  { world, before, inputs }: StoreStep,
  old: Replica,
  { raft, applied }: Replica,
): Problem {
  const isOrdered = inputs.length === 1 && inputs[0]?.type === "placement_answer";
  if (!isOrdered || old.raft.transfer !== undefined || raft.transfer === undefined)
    return undefined;
  // PD's answer has led to a read of damaged data, and Raft hands over without an order.
  if (raft.dataLost && !old.raft.dataLost) return undefined;
  const missing = new Set(
    lockedKeys(before, old).filter((key) => !tree.has(before.locks.latches.queues, key)),
  );
  if (missing.size === 0 || old.raft.uncommittedBytes >= raft.config.maxUncommittedBytes)
    return undefined;
  for (let index = applied + 1; index <= raft.log.last; index++) {
    const { type, data } = entryAt(raft.log, index as LogIndex);
    const entry = type === "normal" && data.length > 0 ? decodeEntry(data, world.wire) : undefined;
    // After injected damage (`out-of-service.ts`) a leader must hand over, and cannot apply the
    // split.
    if (entry?.type === "split" && old.damaged === undefined)
      return "replicates its in-memory locks behind a split, which voids them";
    if (entry?.type !== "write") continue;
    for (const operation of entry.operations)
      if (operation.type === "put") missing.delete(operation.key);
  }
  return missing.size === 0
    ? undefined
    : "starts a leader transfer without replicating its in-memory locks";
}
