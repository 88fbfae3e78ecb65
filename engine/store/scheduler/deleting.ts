/**
 * Ranges whose deletion is being evaluated or replicated. A range deletion takes no latches, so a
 * write to such a range waits: evaluated now, it would rest on records that are gone when it is
 * applied, as a commit whose value was deleted. `endDeletion` in `running.ts` ends the wait.
 */
import { assert } from "../../base/assert.ts";
import { inRange, type Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import { safePointOf } from "../../base/keyspace.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { chunkOfDeleteRange, deleteRange } from "../../mvcc/command/delete-range.ts";
import type { Chunk } from "../../mvcc/command/chunk.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import type { DeleteRangeRequest } from "../../protocol/gen/kvrpcpb.ts";
import { epochOf } from "../../region/descriptor.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import type { KvOperation } from "../../storage/types.ts";
import { sourcesFrom } from "../backup/changed-sources.ts";
import { suspendWrite } from "../reads/work.ts";
import { readForWrite } from "./budget.ts";
import { type LedRegion, restToDelete, withDeleted } from "./deleted-ranges.ts";
import { refusalOfDeletion } from "./other-kind.ts";
import { end } from "./running.ts";
import { type Running, runningOf } from "./state.ts";
import { type SchedulerTurn, setRunning } from "./turn.ts";

/**
 * The next chunk of a `KvDeleteRange`; undefined while it waits or scans, and if it is refused. It
 * closes its range to new writes and waits for those in the log, so that its scan sees every record
 * that it deletes. Raw writes go on, so the chunk must be proposed in this step.
 */
export function findDeletedChunk(
  turn: SchedulerTurn,
  running: Running,
  request: DeleteRangeRequest,
  replica: Replica,
): Chunk | undefined {
  const { scheduler, gc } = turn;
  const { region, raft } = replica;
  const { ticket, from = region.startKey } = running;
  const range = within(rangeOf(request), { start: from, end: region.endKey });
  if (!request.notifyOnly && !isEmptyRange(range) && !closeForDeletion(turn, ticket, range))
    return undefined;
  // Another leader may have written since an earlier slice of the scan.
  const earlier = running.skipped?.term === raft.term ? running.chunk : undefined;
  const resumed = { ...running, chunk: earlier };
  const safePoint = safePointOf(range.start, gc.safePoint, gc.keyspaces);
  const rest = restToDelete(scheduler.deleted, ledRegionOf(replica), range);
  // Another read of this write would release the blocks that the search for raw keys waited for.
  const chunk =
    earlier !== undefined && isScanned(earlier)
      ? earlier
      : readForWrite(
          turn,
          resumed,
          replica,
          "write",
          (view) => chunkOfDeleteRange(view, request, rest, safePoint, earlier),
          // No record below the safe point is kept, but a rollback exactly at it is.
          (stack) => sourcesFrom(stack, range, safePoint),
        );
  if (chunk === undefined) return undefined;
  if (isScanned(chunk)) {
    const bounds = { start: region.startKey, end: region.endKey };
    const { operations } = deleteRange(request, bounds, chunk);
    const refusal = refusalOfDeletion(turn, replica, ticket, operations);
    if (refusal === undefined) return chunk;
    if (refusal !== "pending") {
      end(turn, running, refusal);
      return undefined;
    }
  }
  setRunning(turn, {
    ...running,
    chunk,
    skipped: { term: raft.term, applied: 0, runs: undefined },
  });
  suspendWrite(turn, ticket);
  return undefined;
}

const isScanned = ({ deletion }: Chunk): boolean => deletion?.stoppedAt === undefined;

const ledRegionOf = (replica: Replica): LedRegion => ({
  region: regionId(replica),
  term: replica.raft.term,
  version: epochOf(replica.region).version,
});

/** Call when a chunk of a write is proposed. */
export function noteDeletedChunk(
  { scheduler }: SchedulerTurn,
  replica: Replica,
  chunk: Chunk | undefined,
): void {
  if (chunk?.deletion === undefined || chunk.next === undefined) return;
  const range = { start: chunk.deletion.start, end: chunk.next };
  scheduler.deleted = withDeleted(scheduler.deleted, ledRegionOf(replica), range);
}

/** Closes `range` to new writes. False if the deletion must wait for an earlier one. */
export function closeForDeletion(turn: SchedulerTurn, ticket: Ticket, range: KeyRange): boolean {
  const { scheduler } = turn;
  if (!scheduler.deleting.some((one) => one.ticket === ticket))
    scheduler.deleting = [...scheduler.deleting, { ticket, ...range, waiting: [] }];
  return !awaitWrites(turn, ticket, range);
}

/** True if `deletion` must wait for a write to `range` that is not applied yet. */
function awaitWrites({ scheduler }: SchedulerTurn, deletion: Ticket, range: KeyRange): boolean {
  const overlaps = (other: KeyRange): boolean => !isEmptyRange(within(other, range));
  const touches = (operation: KvOperation): boolean =>
    operation.type === "delete_range"
      ? overlaps(operation)
      : inRange(operation.key, range.start, range.end);
  // A prewrite with a range relies on what it has searched, so it shares its range with no other
  // deletion. They take their turns in the order in which they have closed their ranges.
  const isPrewrite = (ticket: Ticket): boolean =>
    runningOf(scheduler, ticket)?.call.method === "KvPrewrite";
  const own = scheduler.deleting.findIndex(({ ticket }) => ticket === deletion);
  assert(own >= 0, "a deletion closes its range before it waits for writes");
  const excludes = (one: KeyRange & { readonly ticket: Ticket }, at: number): boolean =>
    at < own && overlaps(one) && (isPrewrite(deletion) || isPrewrite(one.ticket));
  // A deletion that is no running write is an `UnsafeDestroyRange`.
  const write =
    idMap.values(scheduler.running).find(({ operations }) => operations.some(touches)) ??
    scheduler.deleting.find(excludes) ??
    scheduler.deleting.find((one) => overlaps(one) && !idMap.has(scheduler.running, one.ticket));
  if (write === undefined) return false;
  assert(write.ticket !== deletion, "a deletion does not wait for itself");
  const wait = { ticket: write.ticket, ...NO_KEYS, waiting: [deletion] };
  scheduler.deleting = [...scheduler.deleting, wait];
  return true;
}

const NO_KEYS: KeyRange = { start: "\0" as Key, end: "\0" as Key };

/** Call when the operations of an `UnsafeDestroyRange` are proposed. They share one range. */
export function noteDeletion(
  { scheduler }: SchedulerTurn,
  ticket: Ticket,
  [first]: readonly KvOperation[],
): void {
  if (first?.type !== "delete_range") return;
  const { start, end: to } = first;
  scheduler.deleting = [...scheduler.deleting, { ticket, start, end: to, waiting: [] }];
}

/** True if the write must wait. It keeps its latches, and `endDeletion` schedules it again. */
export function awaitDeletion(
  { scheduler }: SchedulerTurn,
  ticket: Ticket,
  keys: readonly Key[],
): boolean {
  if (scheduler.deleting.length === 0) return false;
  const found = scheduler.deleting.find(({ start, end: to }) =>
    keys.some((key) => inRange(key, start, to)),
  );
  if (found === undefined) return false;
  assert(found.ticket !== ticket, "a write does not wait for itself");
  scheduler.deleting = scheduler.deleting.map((one) =>
    one === found ? { ...one, waiting: [...one.waiting, ticket] } : one,
  );
  return true;
}
