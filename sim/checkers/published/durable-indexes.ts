/** Persisted, flushed and truncated indexes never run ahead of what the disk has completed. */
import * as idMap from "../../../engine/base/id-map.ts";
import { termAt } from "../../../engine/raft/log.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import {
  type StoreStep,
  type Step,
  type PeerStep,
  type Problem,
  verify,
  flushedIndex,
} from "../published-step.ts";

/** Notes the log writes that the step's inputs complete. */
export function recordSyncs({ record, before, inputs }: Step): void {
  const { writing, groups } = before.storage.log;
  record.synced ??= groups;
  if (writing === undefined) return;
  for (const input of inputs) {
    if (input.type === "written" && input.ticket === writing.ticket) record.synced = groups;
  }
}

export function checkDurableIndexes(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  if (after.durableTicket > before.durableTicket || after.durable > before.durable) {
    verify(step, "durable indexes", persistedProblem(peer), region);
  }
  // A snapshot or a split also moves the start of the log.
  if (after.log.base > before.log.base && after.restoring === undefined) {
    const flushed = flushedIndex(step.after, region);
    const problem =
      after.log.base > flushed
        ? `truncates its log at ${after.log.base}; the manifest holds ${flushed}`
        : undefined;
    verify(step, "durable indexes", problem, region);
  }
}

function persistedProblem({ step: { record }, region, before, after }: PeerStep): Problem {
  const synced = record.synced && idMap.get(record.synced, region);
  if (after.durable > Math.max(before.durable, synced?.last ?? 0)) {
    return `takes entry ${after.durable} for durable; the disk has ${synced?.last ?? 0}`;
  }
  const { term } = after.durableHardState;
  const isAhead = term > Math.max(before.durableHardState.term, synced?.hardState.term ?? 0);
  return isAhead ? `takes term ${term} for durable before the disk has it` : undefined;
}

export function checkAppliedIndex(step: StoreStep, before: Replica, after: Replica): void {
  if (before.applied === after.applied && before.flushed === after.flushed) return;
  verify(step, "durable indexes", appliedProblem(step, before, after), after.region.id);
}

function appliedProblem(step: StoreStep, before: Replica, after: Replica): Problem {
  const { applied, appliedTerm, flushed, raft, region } = after;
  if (applied < before.applied || applied > raft.commit) {
    return `moves its applied index from ${before.applied} to ${applied}; ${raft.commit} is committed`;
  }
  if (
    raft.restoring !== undefined &&
    before.raft.restoring === undefined &&
    before.splitAt > flushedIndex(step.after, region.id)
  ) {
    return `replaces its log before the split or merge at entry ${before.splitAt} is flushed`;
  }
  if (after.splitAt < before.splitAt && before.splitAt > flushedIndex(step.after, region.id))
    return `takes the split or merge at entry ${before.splitAt} for flushed before the manifest holds it`;
  const decided = after.pending.find(({ index, term }) => index <= applied || term < appliedTerm);
  if (decided !== undefined)
    return `keeps proposal ${decided.index} waiting, which entry ${applied} has decided`;
  if (raft.applied > applied)
    return `reports ${raft.applied} as applied to Raft, and has ${applied}`;
  if (termAt(raft.log, applied) !== appliedTerm)
    return `records the wrong term for applied entry ${applied}`;
  const isAhead = flushed > before.flushed && flushed > flushedIndex(step.after, region.id);
  return isAhead ? `takes ${flushed} for flushed before the manifest holds it` : undefined;
}
