/**
 * Ends the writes that wait at a former leader. It learns their outcome from the next leader within
 * moments, unless it is cut off or its disk hangs. The callers then repeat them elsewhere.
 */
import { isLeader } from "../raft/query.ts";
import { undetermined } from "./errors.ts";
import { fail } from "./propose.ts";
import { type Pending, type PendingCaller, type Replica, withApplied } from "./replica.ts";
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
const isRepeatable = ({ method }: PendingCaller): boolean => method !== "RawCompareAndSwap";

const hasRepeatable = ({ callers }: Pending): boolean => callers.some(isRepeatable);

/** Returns what is left of the entry. */
function failRepeatable(turn: Turn, entry: Pending): readonly Pending[] {
  const callers: PendingCaller[] = [];
  let first = 0;
  for (const caller of entry.callers) {
    if (isRepeatable(caller)) fail(turn, caller, undetermined(REASON));
    else callers.push({ ...caller, first });
    first += caller.commands;
  }
  return callers.length === 0 ? [] : [{ ...entry, callers }];
}
