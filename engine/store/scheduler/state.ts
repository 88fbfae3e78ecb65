/** The state of the transaction scheduler. */
import type { LogIndex, RegionId, StoreId, Ticket, Term } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { MvccWrite, Chunk } from "../../mvcc/calls.ts";
import type { MemoryLock, ReleasedLock } from "../../mvcc/evaluation.ts";
import type { TikvReply } from "../../protocol/services.ts";
import type { KvOperation } from "../../storage/types.ts";
import { noWaiters, type WaitQueues } from "../../concurrency/wait-queues.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { TombstoneRuns } from "../../storage/read-budget.ts";
import type { DestroyRangeCall } from "../../region/destroy-range-messages.ts";
import type { RawCommand } from "../../raw/command.ts";
import type { RawProposal } from "../../region/propose.ts";
import type { PendingCaller } from "../../region/replica.ts";
import type { DeletedRanges } from "./deleted-ranges.ts";
import { type Fences, noFences } from "./fences.ts";

export interface Scheduler {
  /** Writes that are not answered yet, by ticket. */
  readonly running: idMap.IdMap<Running>;
  readonly waitQueues: WaitQueues;
  readonly destroying: Destroying;
  /** See `ingesting.ts`. */
  readonly ingesting: readonly (KeyRange & { readonly ticket: Ticket })[];
  readonly deleted: DeletedRanges;
  /** See `deleting.ts`. */
  readonly deleting: readonly PendingDeletion[];
  /** See `raw-deletions.ts`. */
  readonly rawDeletions: readonly RawDeletion[];
  readonly fences: Fences;
}

/** A raw range deletion that goes key by key. */
export interface RawDeletion {
  readonly write: RawProposal;
  readonly region: RegionId;
  readonly term: Term;
  /** The part of the range that is not scanned yet. */
  readonly rest: Extract<RawCommand, { readonly type: "delete_range" }>;
  /** The next slice is read once this entry is applied. */
  readonly after: LogIndex;
  /** How many slices were read. */
  readonly slices: number;
}

interface PendingDeletion extends KeyRange {
  readonly ticket: Ticket;
  /** The writes that wait for this deletion, in order of arrival. */
  readonly waiting: readonly Ticket[];
}

export const emptyScheduler = (): Scheduler => ({
  running: idMap.empty(),
  waitQueues: noWaiters(),
  destroying: tree.empty(),
  ingesting: [],
  deleted: [],
  deleting: [],
  rawDeletions: [],
  fences: noFences(),
});

export const runningOf = ({ running }: Scheduler, ticket: Ticket): Running | undefined =>
  idMap.get(running, ticket);

/** A transactional write in progress. */
export interface Running {
  readonly ticket: Ticket;
  readonly region: RegionId;
  readonly call: MvccWrite;
  /** The current batch of keys; undefined until it has been found. */
  readonly chunk: Chunk | undefined;
  /** The response of the evaluation that is being replicated, or that waits for a lock. */
  readonly response: TikvReply | undefined;
  readonly memoryLocks: readonly MemoryLock[];
  readonly released: readonly ReleasedLock[];
  /** The writes of the evaluation that is being replicated. */
  readonly operations: readonly KvOperation[];
  /** A flashback waits for this entry, which closes its region or opens it again. */
  readonly gate: "close" | "open" | undefined;
  /** The answer was given when the entry was proposed. */
  readonly answered: boolean;
  /** A chunk has left locks to the finisher, so the call must not succeed. */
  readonly isUndecided: boolean;
  /** Monotonic time up to which the write may wait for locks; undefined before it has met one. */
  readonly waitsUntil: number | undefined;
  /** Monotonic time after which the write is no longer evaluated. */
  readonly deadlineAt: number;
  /** Where the search for the next chunk continues. */
  readonly from: Key | undefined;
  /** Progress of an interrupted evaluation; see `readForWrite`. */
  readonly skipped:
    | { readonly term: Term; readonly applied: number; readonly runs: TombstoneRuns | undefined }
    | undefined;
}

type Progress = "chunk" | "response" | "memoryLocks" | "released" | "operations" | "skipped";

/** One literal for the changes that every write goes through: a spread costs ten times more. */
export const withProgress = (running: Running, progress: Pick<Running, Progress>): Running => ({
  ticket: running.ticket,
  region: running.region,
  call: running.call,
  chunk: progress.chunk,
  response: progress.response,
  memoryLocks: progress.memoryLocks,
  released: progress.released,
  operations: progress.operations,
  gate: running.gate,
  answered: running.answered,
  isUndecided: running.isUndecided,
  waitsUntil: running.waitsUntil,
  deadlineAt: running.deadlineAt,
  from: running.from,
  skipped: progress.skipped,
});

/** The calls under way, by `idKey` of their ticket. */
export type Destroying = Tree<Destruction>;

export interface Destruction {
  readonly ticket: Ticket;
  readonly call: DestroyRangeCall;
  /** The store that has forwarded the call; undefined for a client's. */
  readonly from: StoreId | undefined;
  /** How many regions have not applied their entry yet. */
  readonly left: number;
  /** The stores that have not responded yet, and the monotonic time until which they may. */
  readonly awaited: readonly StoreId[];
  readonly deadlineAt: number;
  /** Set between a failed attempt and the next. */
  readonly retryAt?: number;
  /** The first error of any region, or empty. */
  readonly problem: string;
}

export interface Batch {
  /** The region's version when the writes were evaluated. */
  readonly version: number;
  readonly entries: BatchEntry[];
}

interface BatchEntry {
  readonly operations: KvOperation[];
  readonly callers: PendingCaller[];
  bytes: number;
}
