/**
 * The result of a write command: the operations to replicate, the response to send once they are
 * applied, and the changes to locks that the store must track. A refused command changes nothing.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Traits } from "../protocol/clients.ts";
import type { KeyError, LockInfo } from "../protocol/gen/kvrpcpb.ts";
import type { KvOperation } from "../storage/types.ts";
import type { KvView } from "../storage/view.ts";
import { Draft } from "./draft.ts";
import type { Outcome } from "./outcome.ts";
import { MvccReader, type RecordDamage } from "./read/reader.ts";
import { type Refusal, keyErrorOf } from "./refusal.ts";
import type { Lock } from "./record/lock.ts";

export interface Evaluation<Response> {
  readonly operations: readonly KvOperation[];
  readonly response: Response;
  /** The response is an error, which also ends a command that has more chunks. */
  readonly isRefused?: true;
  /** Locks that the operations remove. The store wakes their waiters. */
  readonly released: readonly ReleasedLock[];
  /**
   * Locks whose commit ts was just calculated from `max_ts`. Reads must see them from now until the
   * operations are applied.
   */
  readonly memoryLocks: readonly MemoryLock[];
  /** The lock that blocked a pessimistic lock request. The store may let the request wait. */
  readonly blockedBy: LockInfo | undefined;
  /** The damaged record that made the command fail. The response reports it too. */
  readonly damage: RecordDamage | undefined;
  /** The trait of the client that has made the result differ from that for other clients. */
  readonly protection?: keyof Traits;
  /** Locks that the client takes for ended, and that the store's finisher must judge. */
  readonly unfinished?: readonly LockInfo[];
  /** The response would not be true yet, so the client must repeat the call. */
  readonly isUndecided?: true;
}

export interface ReleasedLock {
  /** Encoded. */
  readonly key: Key;
  readonly startTs: Timestamp;
  /** 0 for a rollback. */
  readonly commitTs: Timestamp;
  /** True if the lock belonged to a pessimistic transaction, so it may have waiters. */
  readonly isPessimistic: boolean;
  /** For a shared lock: the transactions that still hold it. */
  readonly remaining?: readonly Lock[];
}

export interface MemoryLock {
  /** Encoded. */
  readonly key: Key;
  readonly lock: Lock;
  /** True for 1PC: this write is the commit, so not even a read at `MAX_TIMESTAMP` may skip it. */
  readonly onePhase: boolean;
}

/** A command reads through `reader` and writes into `draft`. */
export interface Work {
  readonly reader: MvccReader;
  readonly draft: Draft;
}

export const NOTHING: readonly never[] = [];

/** Evaluates `command` on `view`. `refuse` builds the method's error response. */
export function evaluate<Response>(
  view: KvView,
  refuse: (error: KeyError) => Response,
  command: (work: Work) => Outcome<Response>,
): Evaluation<Response> {
  const reader = new MvccReader(view);
  const draft = new Draft();
  const outcome = command({ reader, draft });
  if (reader.damage !== undefined) {
    return refusedEvaluation(refuse, { type: "damaged", damage: reader.damage });
  }
  const evaluation = outcome.ok
    ? drafted(draft, outcome.value)
    : refusedEvaluation(refuse, outcome.refusal);
  const { protection, unfinished } = draft;
  if (protection === undefined && unfinished === undefined) return evaluation;
  return {
    ...evaluation,
    ...(protection && { protection }),
    ...(unfinished && { unfinished: [unfinished], ...(!outcome.ok && { isUndecided: true }) }),
  };
}

function drafted<Response>(draft: Draft, response: Response): Evaluation<Response> {
  assert(
    draft.blockedBy === undefined || draft.operations.length === 0,
    "a blocked command writes nothing",
  );
  assert(
    draft.released.length === 0 || draft.operations.length > 0,
    "a lock is released by an operation",
  );
  assert(
    draft.memoryLocks.length <= draft.operations.length,
    "each lock in memory stands for an operation",
  );
  return {
    operations: draft.operations,
    response,
    released: draft.released,
    memoryLocks: draft.memoryLocks,
    blockedBy: draft.blockedBy,
    damage: undefined,
  };
}

function refusedEvaluation<Response>(
  refuse: (error: KeyError) => Response,
  refusal: Refusal,
): Evaluation<Response> {
  return {
    operations: NOTHING,
    response: refuse(keyErrorOf(refusal)),
    isRefused: true,
    released: NOTHING,
    memoryLocks: NOTHING,
    blockedBy: undefined,
    damage: refusal.type === "damaged" ? refusal.damage : undefined,
  };
}
