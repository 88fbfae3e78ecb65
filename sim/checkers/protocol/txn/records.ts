/**
 * The state of the transactional model: the locks and write records of each key, as plain lists.
 */
import { hex, type Key } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { Op, WriteConflict_Reason } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../match.ts";

/** The commit timestamp of the last put or delete, and the number of records up to it. */
export type ChangeHint = readonly [commitTs: bigint, distance: number];

interface Content {
  readonly op: Op;
  readonly startTs: bigint;
  readonly value: string;
  readonly expiresAtMs?: number | undefined;
  readonly hint?: ChangeHint | undefined;
}

export interface LockRecord extends Content {
  readonly primary: Key;
  readonly ttl: number;
  readonly forUpdateTs: bigint;
  readonly minCommitTs: bigint;
  readonly txnSize: bigint;
  readonly generation: number;
  /** Set for async commit. */
  readonly secondaries?: readonly Key[] | undefined;
  readonly rollbackTs?: readonly bigint[];
  readonly isShared?: boolean;
  readonly hadConflict?: boolean;
}

export interface WriteRecord extends Content {
  readonly commitTs: bigint;
  readonly hasRollback?: boolean;
  readonly fence?: bigint | undefined;
}

export interface Row {
  /** Several only if they are shared; oldest transaction first. */
  readonly locks: readonly LockRecord[];
  /** Newest first. */
  readonly writes: readonly WriteRecord[];
  /** What `locks` may revert to if pessimistic locks that are not replicated get lost. */
  readonly fallbacks: readonly (readonly LockRecord[])[];
}

/** The rows, in key order. */
export type Rows = ReadonlyMap<Key, Row>;

export const EMPTY_ROW: Row = { locks: [], writes: [], fallbacks: [] };
/** The value of a rollback record that is never collapsed. */
export const PROTECTED = "p";
export const INVALID: Expected = { abort: /^invalid request: / };

/** The changes of one request. */
export class Table {
  readonly before: Rows;
  /** Decides expiry for reads at `MAX_TIMESTAMP`. */
  readonly now: bigint;
  #changed: Map<Key, Row> | undefined;

  constructor(rows: Rows, now: bigint = 0n) {
    this.before = rows;
    this.now = now;
  }

  get rows(): Rows {
    return this.#changed ?? this.before;
  }

  row(key: Key): Row {
    return this.rows.get(key) ?? EMPTY_ROW;
  }

  lockOf(key: Key, startTs: bigint): LockRecord | undefined {
    return this.row(key).locks.find((lock) => lock.startTs === startTs);
  }

  otherLocks(key: Key, startTs: bigint): LockRecord[] {
    return this.row(key).locks.filter((lock) => lock.startTs !== startTs);
  }

  update(key: Key, change: Partial<Row>): void {
    (this.#changed ??= new Map(this.before)).set(key, { ...this.row(key), ...change });
  }

  putLock(key: Key, lock: LockRecord, mayBeLost: boolean = false): void {
    const old = this.row(key);
    const fallbacks = mayBeLost ? [old.locks, ...old.fallbacks] : [];
    const locks = [lock, ...this.otherLocks(key, lock.startTs)];
    this.update(key, { locks: locks.sort((a, b) => Number(a.startTs - b.startTs)), fallbacks });
  }

  unlock(key: Key, startTs: bigint): void {
    this.update(key, { locks: this.otherLocks(key, startTs), fallbacks: [] });
  }

  putWrite(key: Key, write: WriteRecord): void {
    const others = this.row(key).writes.filter(({ commitTs }) => commitTs !== write.commitTs);
    this.update(key, {
      writes: [write, ...others].sort((a, b) => Number(b.commitTs - a.commitTs)),
    });
  }

  /** A request that fails changes nothing. */
  discard(reply: Expected): Expected {
    this.#changed = undefined;
    return reply;
  }
}

export const greatest = (...all: bigint[]): bigint => all.reduce((a, b) => (a > b ? a : b), 0n);

export const isReserved = (ts: bigint): boolean => ts === 0n || ts === MAX_TIMESTAMP;

export const changesData = ({ op }: { readonly op: Op }): boolean => op === Op.Put || op === Op.Del;

export const isLivePut = ({ op, expiresAtMs = 0 }: Content, now: bigint): boolean =>
  op === Op.Put && (expiresAtMs === 0 || now >> 18n < expiresAtMs);

export const changeAt = ({ writes }: Row, ts: bigint): WriteRecord | undefined =>
  writes.find((write) => write.commitTs <= ts && changesData(write));

/** The put that a snapshot at `ts` sees, unless it has expired at `now`. */
export function visiblePut(row: Row, ts: bigint, now: bigint = ts): WriteRecord | undefined {
  const last = changeAt(row, ts);
  return last && isLivePut(last, now) ? last : undefined;
}

export const newestPut = (row: Row, now: bigint): WriteRecord | undefined =>
  visiblePut(row, MAX_TIMESTAMP, now);

export const commitTsOf = ({ writes }: Row, startTs: bigint): bigint | undefined =>
  writes.find((write) => write.startTs === startTs && write.op !== Op.Rollback)?.commitTs;

export const rollbackOf = ({ writes }: Row, startTs: bigint): WriteRecord | undefined =>
  writes.find(
    ({ commitTs, op, hasRollback }) => commitTs === startTs && (op === Op.Rollback || hasRollback),
  );

export function hintAbove(writes: readonly WriteRecord[]): ChangeHint {
  const at = writes.findIndex((write) => changesData(write) || write.hint !== undefined);
  const [commitTs, distance] = writes[at]?.hint ?? [writes[at]?.commitTs ?? 0n, 0];
  return commitTs === 0n ? [0n, 1] : [commitTs, distance + at + 1];
}

export const expectedLock = (key: Key, lock: LockRecord): Expected => ({
  key,
  primaryLock: lock.primary,
  lockVersion: lock.startTs,
  lockTtl: lock.ttl,
  txnSize: lock.txnSize,
  lockType: lock.op,
  lockForUpdateTs: lock.forUpdateTs,
  minCommitTs: lock.minCommitTs,
  useAsyncCommit: lock.secondaries !== undefined,
  secondaries: lock.secondaries,
});

export function expectedHolders(key: Key, locks: readonly LockRecord[]): Expected {
  const all = locks.map((lock) => expectedLock(key, lock));
  if (locks[0]?.isShared !== true) return all[0]!;
  return { ...all[0], lockType: Op.SharedLock, sharedLockInfos: all };
}

export const writeConflict = (
  reason: keyof typeof WriteConflict_Reason,
  loser: { readonly key: Key; readonly startTs: bigint; readonly primary?: Key },
  winner: { readonly startTs?: unknown; readonly commitTs?: unknown },
): Expected => ({
  // A client removes the prefix of its keyspace from fields, but not from text.
  retryable: new RegExp(
    `^WriteConflict . start_ts: ${loser.startTs}, .* key: (78.{6})?${hex(loser.key)}, `,
  ),
  conflict: {
    ...loser,
    conflictTs: winner.startTs,
    conflictCommitTs: winner.commitTs,
    reason: WriteConflict_Reason[reason],
  },
});
