/**
 * A split that a replica has logged and not applied. If it is committed, this store may belong to
 * the only quorum that has the data of the new regions. So the replica is neither destroyed nor
 * replaced until it has applied the split, or knows that no region needs it
 * (`store/replicas/pending-splits.ts`).
 */
import { type LogIndex, nextIndex, type Term } from "../base/ids.ts";
import { LogPosition, type Region } from "../protocol/gen/metapb.ts";
import { entryAt, termAt } from "../raft/log.ts";
import { type SplitEntry, tupleEntryIn } from "./command.ts";
import { epochOf, peerById, peerIdOf } from "./descriptor.ts";
import { isMergeSource } from "./merge-state.ts";
import { type Replica, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

export interface PendingSplit {
  readonly index: LogIndex;
  readonly term: Term;
  readonly entry: SplitEntry;
}

/** A descriptor records the splits of this many terms. */
export const MAX_SPLIT_TERMS = 16;

/** The first such split. A removed or incomplete replica has none. */
export function pendingSplit(
  { wire }: Pick<Turn, "wire">,
  { raft, region, peer, applied, damaged, dismissedSplit }: Replica,
  leastVersion: number = epochOf(region).version,
): PendingSplit | undefined {
  if (damaged !== undefined && damaged.cause === undefined) return undefined;
  if (peerById(region, peerIdOf(peer)) === undefined) return undefined;
  const { log, commit } = raft;
  const isCurrent = dismissedSplit && termAt(log, dismissedSplit.index) === dismissedSplit.term;
  const dismissedUpTo = isCurrent === true ? dismissedSplit.index : 0;
  for (let index = nextIndex(applied); index <= log.last; index = nextIndex(index)) {
    if (index > commit && index <= dismissedUpTo) continue;
    const { type, term, data } = entryAt(log, index);
    const entry = type === "normal" ? tupleEntryIn(data, wire) : undefined;
    if (entry?.type !== "split" || entry.version < leastVersion) continue;
    return { index, term, entry };
  }
  return undefined;
}

/**
 * The split that is committed if another region has taken keys of a replica whose log is complete.
 * The source of a merge can also lose them to its target, so only a split after a rollback counts.
 */
export const splitProvenByLaterRegion = (
  turn: Pick<Turn, "wire">,
  replica: Replica,
): PendingSplit | undefined =>
  pendingSplit(
    turn,
    withReplica(replica, { dismissedSplit: undefined }),
    epochOf(replica.region).version + Number(isMergeSource(replica)),
  );

/** `Region.lastSplits` after the split that `replica` is applying. */
export function recordedSplits({ region, applied, appliedTerm }: Replica): readonly LogPosition[] {
  const earlier = region.lastSplits.filter(({ term }) => term !== appliedTerm);
  const position = LogPosition.make({ index: applied, term: appliedTerm });
  return [...earlier, position].slice(-MAX_SPLIT_TERMS);
}

/** A leader's entries before one of its committed entries are committed too (Log Matching). */
export const isCommittedBy = (split: PendingSplit, { index, term }: LogPosition): boolean =>
  split.term === term && split.index <= index;

/** True if the descriptor has dropped its record of the split's term, or may have. */
export const isBeforeRecords = (split: PendingSplit, { lastSplits }: Region): boolean =>
  lastSplits.length >= MAX_SPLIT_TERMS && split.term < lastSplits[0]!.term;
