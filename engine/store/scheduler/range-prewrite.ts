/**
 * Searches the keys of a prewrite with a range (`mvcc/command/range-prewrite.ts`). It latches only
 * its primary. The rest of its range is closed to other writes (`deleting.ts`), from the first
 * slice of the search until its entry is applied.
 */
import { assert } from "../../base/assert.ts";
import { allows } from "../../base/features.ts";
import { type KeyRange, within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { type Chunk, wholeChunk } from "../../mvcc/calls.ts";
import { chunkOfRangePrewrite } from "../../mvcc/command/range-prewrite.ts";
import { afterVersions, decodeKey, rangeOf } from "../../mvcc/keys.ts";
import { withEmpty } from "../../mvcc/read/empty-ranges.ts";
import { lockInfoOf, type Refusal } from "../../mvcc/refusal.ts";
import type { PrewriteRequest } from "../../protocol/gen/kvrpcpb.ts";
import type { Replica } from "../../region/replica.ts";
import { suspendWrite } from "../reads/work.ts";
import { readForWrite } from "./budget.ts";
import { closeForDeletion } from "./deleting.ts";
import { rejectionOfRange } from "./ingesting.ts";
import { endWith } from "./running.ts";
import type { Running } from "./state.ts";
import { type SchedulerTurn, setRunning } from "./turn.ts";

/** The write with all keys in its chunk; undefined while it waits or searches, or if it ends. */
export function searchRange(
  turn: SchedulerTurn,
  running: Running,
  request: PrewriteRequest,
  replica: Replica,
): Running | undefined {
  const { ticket, skipped, memoryLocks } = running;
  const { term } = replica.raft;
  const range = rangeOf(request.range!);
  const rejection = rejectionOfRange(turn, range);
  if (rejection !== undefined) {
    endWith(turn, running, rejection);
    return undefined;
  }
  if (!closeForDeletion(turn, ticket, range)) return undefined;
  // Another leader may have written since an earlier slice.
  const earlier = skipped?.term === term ? running.chunk! : wholeChunk([range.start]);
  const refusal = memoryLocks.length === 0 ? refusalOf(turn, replica, range) : undefined;
  let chunk: Chunk | undefined = refusal ? { ...earlier, search: { refusal } } : earlier;
  if (!isSearched(chunk))
    chunk = readForWrite(turn, { ...running, chunk }, replica, "lock", (view, budget) =>
      chunkOfRangePrewrite(view, budget, request, earlier),
    );
  if (chunk === undefined) return undefined;
  const next = { ...running, chunk, skipped: { term, applied: 0, runs: skipped?.runs } };
  if (isSearched(chunk)) return next;
  setRunning(turn, next);
  suspendWrite(turn, ticket);
  return undefined;
}

/** Call when a write has been applied. A range that it has deleted is known to be empty. */
export function noteEmptied(
  turn: SchedulerTurn,
  { chunk, region, skipped, response }: Running,
): void {
  if (chunk?.search === undefined || response?.method !== "KvPrewrite") return;
  assert(
    response.response.onePcCommitTs !== 0n,
    "a prewrite with a range is applied only as a commit",
  );
  // The entry of a later leader, or an ingestion, may have been applied in the same step.
  const isNewest = turn.replicas.get(region)?.raft.term === skipped?.term;
  if (!isNewest || turn.scheduler.ingesting.length > 0) return;
  const range = { start: chunk.keys[0]!, end: afterVersions(chunk.keys.at(-1)!) };
  turn.emptyRanges = withEmpty(turn.emptyRanges, range, Timestamp(response.response.onePcCommitTs));
}

const isSearched = ({ search }: Chunk): boolean =>
  search !== undefined && search.from === undefined;

/**
 * Refuses the prewrite for a reason that the search of the stored keys cannot see. The refusal
 * counts only if the primary key shows that the request is not a repeat.
 */
function refusalOf(turn: SchedulerTurn, { region }: Replica, range: KeyRange): Refusal | undefined {
  if (!allows(turn.level, "range_calls"))
    return { type: "invalid_request", detail: "a prewrite with a range needs feature level 12" };
  if (within(range, { start: region.startKey, end: region.endKey }).end !== range.end)
    return { type: "invalid_request", detail: "the range of a prewrite must lie in its region" };
  // A commit that waits for the oracle has shown its locks, and is not in the log yet.
  for (const [key, { lock }] of tree.entries(
    turn.timestamps.concurrency.locks,
    range.start,
    range.end,
  ))
    return { type: "locked", info: lockInfoOf(lock, decodeKey(key)!) };
  return undefined;
}
