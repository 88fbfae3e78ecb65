/** Proposes the entries of a merge, one at a time, and refuses the requests that it excludes. */
import { nextIndex } from "../base/ids.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import type { TikvCall } from "../protocol/services.ts";
import { entryAt } from "../raft/log.ts";
import { isLeader } from "../raft/query.ts";
import { encodeEntry, type MergeEntry, tupleEntryIn } from "./command.ts";
import { epochOf, idOf } from "./descriptor.ts";
import { propose } from "./drive.ts";
import { proposalInMergingMode, type RegionError } from "./errors.ts";
import type { Replica } from "./replica.ts";
import type { Turn } from "./turn.ts";
import { isMergeSource } from "./merge-state.ts";

/** Does nothing unless `replica` leads and has applied every merge entry in its log. */
export function proposeMergeStep(
  turn: Turn,
  replica: Replica,
  step: MergeEntry["step"],
  other: Region,
): void {
  if (!isLeader(replica.raft) || hasUnappliedStep(turn, replica)) return;
  const { version, confVer } = epochOf(replica.region);
  const appliedWrites =
    step === "commit" ? turn.replicas.get(idOf(other))?.appliedWrites : undefined;
  const data = encodeEntry(
    { type: "merge", step, version, confVer, other, appliedWrites },
    turn.wire,
  );
  propose(turn, replica, [{ data, callers: [] }]);
}

/**
 * True if the region is in a merge, or may be once its log is applied. The leader must then refuse
 * membership changes: they take effect when they are appended, so apply cannot void them.
 */
export const isInMerge = (turn: Turn, replica: Replica): boolean =>
  replica.merge !== undefined || hasUnappliedStep(turn, replica);

function hasUnappliedStep({ wire }: Turn, { raft: { log }, applied }: Replica): boolean {
  for (let index = nextIndex(applied); index <= log.last; index = nextIndex(index)) {
    const { type, data } = entryAt(log, index);
    if (type === "normal" && tupleEntryIn(data, wire)?.type === "merge") return true;
  }
  return false;
}

/** A source serves nothing: on another store, the target may already accept writes to its keys. */
export function refusedByMerge(replica: Replica, { method }: TikvCall): RegionError | undefined {
  if (replica.merge === undefined) return undefined;
  const changesEpoch = method === "SplitRegion" || method === "KvPrepareFlashbackToVersion";
  if (!isMergeSource(replica) && !changesEpoch) return undefined;
  return proposalInMergingMode(replica.region.id);
}
