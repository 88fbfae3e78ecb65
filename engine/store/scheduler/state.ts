/** The state of the transaction scheduler. */
import { idKey } from "../../base/big-endian.ts";
import type { RegionId, StoreId, Ticket, Term } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { MvccWrite, Part } from "../../mvcc/calls.ts";
import type { MemoryLock, ReleasedLock } from "../../mvcc/evaluation.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { type Concurrency, noConcurrency } from "../../concurrency/concurrency.ts";
import type { KvOperation } from "../../storage/types.ts";
import { type Detector, noDetector } from "../../concurrency/detector.ts";
import { type Latches, noLatches } from "../../concurrency/latches.ts";
import type { Destroying } from "./destroying.ts";
import { type MemoryLocks, noMemoryLocks } from "./memory.ts";
import { type Oracle, newOracle } from "./oracle.ts";
import { newResolver, type Resolver } from "./safe-ts.ts";
import { noWaiters, type WaitQueues } from "../../concurrency/wait-queues.ts";
import type { SyncPoint } from "./sync.ts";
import type { Key } from "../../base/bytes.ts";
import type { TombstoneRuns } from "../../storage/read-budget.ts";

export interface Transactions {
  readonly concurrency: Concurrency;
  readonly latches: Latches;
  /** Writes that are not answered yet, by `idKey` of the ticket. */
  readonly running: Tree<Running>;
  readonly waitQueues: WaitQueues;
  /** Empty unless this store leads the first region. */
  readonly detector: Detector;
  readonly reporting: DeadlockReporting;
  readonly resolver: Resolver;
  readonly held: MemoryLocks;
  /** By `idKey` of the region: when its leader last synced `max_ts`. */
  readonly synced: Tree<SyncPoint>;
  readonly oracle: Oracle;
  readonly destroying: Destroying;
}

/** Times are monotonic. */
export interface DeadlockReporting {
  /** The detector's store according to PD, and when PD reported it. */
  readonly detectorHint: StoreId | undefined;
  readonly hintAt: number;
  /** The receiver and time of the last report of all waits. */
  readonly reportedTo: StoreId | undefined;
  readonly reportedAt: number;
}

/** A transactional write in progress. */
export interface Running {
  readonly ticket: Ticket;
  readonly region: RegionId;
  readonly call: MvccWrite;
  /** The current batch of keys; undefined until it has been found. */
  readonly part: Part | undefined;
  /** Of the evaluation that is being replicated, or that waits for a lock. */
  readonly response: TikvReply | undefined;
  readonly memoryLocks: readonly MemoryLock[];
  readonly released: readonly ReleasedLock[];
  /** Of the evaluation that is being replicated. */
  readonly operations: readonly KvOperation[];
  /** Of a flashback: the entry that it waits for, which closes its region or opens it again. */
  readonly gate: "close" | "open" | undefined;
  /** The answer was given when the entry was proposed. */
  readonly answered: boolean;
  /** Monotonic time up to which it may wait for locks; undefined before it has met one. */
  readonly waitsUntil: number | undefined;
  /** Monotonic time after which it is no longer evaluated. */
  readonly deadlineAt: number;
  /** Where the search for its next part continues. */
  readonly from: Key | undefined;
  /** Progress of an interrupted evaluation; see `readForWrite`. */
  readonly skipped:
    | { readonly term: Term; readonly applied: number; readonly runs: TombstoneRuns | undefined }
    | undefined;
}

export const noTransactions = (): Transactions => ({
  concurrency: noConcurrency(),
  latches: noLatches(),
  running: tree.empty(),
  waitQueues: noWaiters(),
  detector: noDetector(),
  reporting: {
    detectorHint: undefined,
    hintAt: Number.NEGATIVE_INFINITY,
    reportedTo: undefined,
    reportedAt: Number.NEGATIVE_INFINITY,
  },
  resolver: newResolver(),
  held: noMemoryLocks(),
  synced: tree.empty(),
  oracle: newOracle(),
  destroying: tree.empty(),
});

export const runningOf = ({ running }: Transactions, ticket: Ticket): Running | undefined =>
  tree.get(running, idKey(ticket));
