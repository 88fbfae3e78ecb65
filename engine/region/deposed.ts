/**
 * Ends the writes that wait at a former leader. It learns their outcome from the next leader within
 * moments, unless it is cut off or its disk hangs. The callers then repeat them elsewhere.
 */
import { isLeader } from "../raft/query.ts";
import { undetermined } from "./errors.ts";
import { fail } from "./propose.ts";
import { type Pending, type PendingPart, type Replica, withApplied } from "./replica.ts";
import type { Turn } from "./turn.ts";

const REASON = "the leader was deposed before it applied the write";

/** Call at every tick. The wait ends before the replica can be queued for an election. */
export function expireProposals(turn: Turn, replica: Replica, graceMs: number): Replica {
  if (isLeader(replica.raft) || !replica.pending.some(hasRepeatable)) return replica;
  const now = turn.now.monotonicMs;
  const limit = now - turn.regionConfig.raft.electionMs / 2 - graceMs;
  const pending = replica.pending.flatMap((entry): readonly Pending[] => {
    if (!hasRepeatable(entry)) return [entry];
    if (entry.deposedAt === undefined) return [{ ...entry, deposedAt: now }];
    return entry.deposedAt > limit ? [entry] : failRepeatable(turn, entry);
  });
  const next = withApplied(replica, replica.applied, replica.appliedTerm, pending);
  turn.replicas.put(next);
  return next;
}

/** client-go repeats a call after any error, and would report the second swap's result. */
const isRepeatable = ({ method }: PendingPart): boolean => method !== "RawCompareAndSwap";

const hasRepeatable = ({ parts }: Pending): boolean => parts.some(isRepeatable);

/** Returns what is left of the entry. */
function failRepeatable(turn: Turn, entry: Pending): readonly Pending[] {
  const parts: PendingPart[] = [];
  let first = 0;
  for (const part of entry.parts) {
    if (isRepeatable(part)) fail(turn, part, undetermined(REASON));
    else parts.push({ ...part, first });
    first += part.commands;
  }
  return parts.length === 0 ? [] : [{ ...entry, parts }];
}
