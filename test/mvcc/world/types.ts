/** The model's plans, and the observations that its final checks use. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { MvccRead, MvccWrite } from "../../../engine/mvcc/calls.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";

export type WriteKind = "put" | "long" | "delete" | "lock" | "insert";

/** What a client is going to do. */
export interface Plan {
  /** The first one is the primary key. */
  readonly writes: ReadonlyMap<Key, WriteKind>;
  readonly commit: "two_phase" | "async" | "one_phase";
  /** Keys that it locks first, written or not; undefined in an optimistic transaction. */
  readonly locks: ReadonlySet<Key> | undefined;
  /** Whether each key is prewritten by a request of its own, the primary one last. */
  readonly isSplit: boolean;
  /** The distance from the start ts to `max_commit_ts`; 0 for no limit. */
  readonly reach: bigint;
}

/** A transaction as its client knows it. */
export interface Transaction {
  readonly startTs: bigint;
  readonly plan: Plan;
  /** The outcome that the client reported to its user. */
  verdict: "unknown" | "committed" | "aborted";
  /** Where `verdict` is "committed". */
  commitTs: bigint;
  /** The greatest acknowledged commit ts when this transaction began to commit. */
  after: bigint;
  /** The for-update ts of its prewrites; 0 in an optimistic transaction. */
  forUpdateTs: bigint;
  /** The for-update ts of each key's lock, as acknowledged to the client. */
  readonly lockedAt: Map<Key, bigint>;
}

/** A read that a store answered. */
export interface SeenRead {
  readonly key: Key;
  readonly readTs: bigint;
  /** Undefined if the key had no value. */
  readonly value: string | undefined;
}

/** A status that `CheckTxnStatus` returned. */
export interface SeenStatus {
  readonly startTs: bigint;
  /** 0: rolled back. */
  readonly commitTs: bigint;
}

/** A request to the store of `key`. */
export interface Send {
  readonly key: Key;
  readonly call: MvccRead | MvccWrite;
}

/** A client yields requests, and receives each reply, or undefined if it is lost. */
export type Client = Generator<Send, void, TikvReply | undefined>;
/** A subroutine of a client, with a result. */
export type Part<T> = Generator<Send, T, TikvReply | undefined>;
