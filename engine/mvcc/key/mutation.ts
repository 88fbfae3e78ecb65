/**
 * The inputs of a prewrite: one key's mutation, and the fields common to all keys of the request.
 */
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import type {
  Assertion,
  AssertionLevel,
  PrewriteRequest_PessimisticAction,
} from "../../protocol/gen/kvrpcpb.ts";

/**
 * `insert` is a put of a key that must not exist. `check_not_exists` writes nothing, and
 * `lock_absent` is that check with a `lock`.
 */
export type MutationType =
  "put" | "delete" | "lock" | "insert" | "check_not_exists" | "lock_absent";

export interface KeyMutation {
  readonly type: MutationType;
  /** For a `lock`: other transactions may hold it too. */
  readonly isShared: boolean;
  /** The user key. */
  readonly user: Key;
  /** Encoded. */
  readonly key: Key;
  /** The value of a put or an insert. */
  readonly value: Uint8Array;
  /** When that value expires; 0 for never. */
  readonly expiresAtMs: number;
  readonly assertion: Assertion;
  /** The check to run in a pessimistic transaction. */
  readonly action: PrewriteRequest_PessimisticAction;
  /** The for-update ts that the key's pessimistic lock must have, if the client sent one. */
  readonly expectedForUpdateTs: Timestamp | undefined;
}

/** How the transaction is going to commit. */
export type CommitKind = "two_phase" | "asynchronous" | "one_phase";

export interface Prewriting {
  readonly startTs: Timestamp;
  readonly primary: Key;
  readonly ttlMs: number;
  readonly txnSize: bigint;
  readonly minCommitTs: Timestamp;
  /** 0 in an optimistic transaction. */
  readonly forUpdateTs: Timestamp;
  /** No key of the request has a version. */
  readonly noVersions: boolean;
  readonly assertionLevel: AssertionLevel;
  readonly txnSource: bigint;
  readonly commitKind: CommitKind;
  /** For async commit: all keys except the primary. */
  readonly secondaries: readonly Key[] | undefined;
  /** The store's `max_ts`. A calculated commit ts is above it. */
  readonly maxTs: Timestamp;
  /** The upper bound of a calculated commit ts; 0 if there is none. */
  readonly maxCommitTs: Timestamp;
  /** The flush generation of a pipelined transaction; 0 otherwise. */
  readonly generation: number;
}

/** Whether the key must not exist. */
export const mustNotExist = (mutation: KeyMutation): boolean =>
  mutation.type === "insert" ||
  mutation.type === "check_not_exists" ||
  mutation.type === "lock_absent";

export const isPessimistic = (txn: Prewriting): boolean => txn.forUpdateTs !== 0n;
