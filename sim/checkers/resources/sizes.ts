/**
 * A flush truncates the Raft log, batched entries are bounded, and a scan's page ends at the size
 * that its client asks for.
 */
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { entryAt } from "../../../engine/raft/log.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { type StoreStep, verify } from "../published-step.ts";
import { isDetached } from "../../../engine/region/detached.ts";

const ENTRY_HEADER_BYTES = 32;

export function checkLogRetention(step: StoreStep, before: Replica, after: Replica): void {
  const { flushed, raft, region } = after;
  if (flushed <= before.flushed || (before.raft.restoring ?? raft.restoring) !== undefined) return;
  if ((before.damaged ?? after.damaged) !== undefined) {
    // The log is all that a quarantined replica can still give to a peer that lags.
    const mustKeep = before.damaged === after.damaged && !isDetached(after);
    const isCut = mustKeep && raft.log.base > before.raft.log.base;
    return verify(step, "tables", isCut ? "truncates its log in quarantine" : undefined, region.id);
  }
  const needed = Math.min(
    Math.min(flushed, before.applied) - step.after.config.region.retainedEntries,
    before.generation?.index ?? Infinity,
    // A leader may keep as many flushed entries as a follower lacks.
    ...[...before.raft.peers, ...raft.peers].map(
      ({ matched }) => flushed - (after.applied - matched),
    ),
  );
  const problem =
    raft.log.base < needed
      ? `keeps its log from ${raft.log.base} after flushing ${flushed}; ${needed} would do`
      : undefined;
  verify(step, "memory bounds", problem, region.id);
}

/** Only a single request may exceed `batchBytes`. */
export function checkEntrySizes(
  step: StoreStep,
  before: Replica,
  { pending, raft, region }: Replica,
): void {
  if (pending === before.pending || raft.role !== "leader") return;
  const limit = step.after.config.region.batchBytes + ENTRY_HEADER_BYTES;
  for (const { index, term, callers } of pending) {
    if (index <= before.raft.log.last || term !== raft.term || callers.length < 2) continue;
    const { length } = entryAt(raft.log, index).data;
    verify(
      step,
      "memory bounds",
      length > limit ? `batches ${length} bytes in one entry; the limit is ${limit}` : undefined,
      region.id,
    );
  }
}

export function checkPageSize(
  step: StoreStep,
  call: TikvCall,
  { method, response }: TikvReply,
): void {
  const { reads } = step.after.config;
  if (call.method !== "RawScan" && call.method !== "KvScan") return;
  if (reads === undefined || call.request.pageBytes === 0) return;
  const pairs = method === "RawScan" ? response.kvs : method === "KvScan" ? response.pairs : [];
  // A page ends with a slice, and a slice with a pair.
  const bytes = pairs.slice(0, -1).reduce((sum, { value }) => sum + value.length, 0);
  const limit = Math.min(call.request.pageBytes, reads.replyBytes) + 2 * reads.sliceWork;
  verify(
    step,
    "memory bounds",
    bytes > limit ? `returns a page of ${bytes} bytes; the limit is ${limit}` : undefined,
  );
}
