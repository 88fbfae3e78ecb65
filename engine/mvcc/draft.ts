/** Collects the writes of one command, and the locks that it releases or holds in memory. */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/bytes.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Traits } from "../protocol/clients.ts";
import type { LockInfo } from "../protocol/gen/kvrpcpb.ts";
import type { KvOperation } from "../storage/types.ts";
import type { MemoryLock, ReleasedLock } from "./evaluation.ts";
import { GROUP_BYTES, VersionKeys } from "./keys.ts";
import { FieldWriter } from "./record/fields.ts";
import {
  type Lock,
  encodeLock,
  encodeLockWith,
  holdersOf,
  isPessimisticTransaction,
} from "./record/lock.ts";
import { type Write, encodeWriteWith } from "./record/write.ts";

/** All keys are encoded. */
export class Draft {
  readonly operations: KvOperation[] = [];
  readonly released: ReleasedLock[] = [];
  readonly memoryLocks: MemoryLock[] = [];
  blockedBy: LockInfo | undefined;
  /** See `Evaluation.protection`. */
  protection: keyof Traits | undefined;
  /** See `Evaluation.unfinished`. */
  unfinished: LockInfo | undefined;
  /** For shared locks that have lost holders: those that remain, and the index of the operation. */
  private shrunk:
    Map<Key, { readonly remaining: readonly Lock[]; readonly at: number }> | undefined;
  private readonly records: FieldWriter = new FieldWriter();
  private readonly startKeys: VersionKeys = new VersionKeys();
  private readonly commitKeys: VersionKeys = new VersionKeys();

  putLock(key: Key, lock: Lock): void {
    assert(key.length % GROUP_BYTES === 0, "a lock is stored under an encoded key");
    assert(
      lock.sharedWith === undefined || lock.type === "lock" || lock.type === "pessimistic",
      "the holder of a shared lock changes no value",
    );
    const value = encodeLockWith(this.records, lock);
    this.operations.push({ type: "put", cf: "lock", key, value });
  }

  /** Removes `lock`. `commitTs` is its transaction's commit ts, or 0 for a rollback. */
  unlock(key: Key, lock: Lock, commitTs: Timestamp): void {
    if (lock.sharedWith !== undefined) return this.removeHolder(key, lock, commitTs);
    this.operations.push({ type: "delete", cf: "lock", key });
    const isPessimistic = isPessimisticTransaction(lock);
    this.released.push({ key, startTs: lock.startTs, commitTs, isPessimistic });
  }

  private removeHolder(key: Key, lock: Lock, commitTs: Timestamp): void {
    const { startTs } = lock;
    this.shrunk ??= new Map();
    const earlier = this.shrunk.get(key);
    const holders: readonly Lock[] = earlier?.remaining ?? holdersOf(lock);
    const remaining = holders.filter((holder) => holder.startTs !== startTs);
    const at: number = earlier?.at ?? this.operations.length;
    assert(
      earlier === undefined || this.operations[at]?.cf === "lock",
      "a shared lock replaces its own operation",
    );
    this.shrunk.set(key, { remaining, at });
    const [first, ...sharedWith] = remaining;
    this.operations[at] =
      first === undefined
        ? { type: "delete", cf: "lock", key }
        : { type: "put", cf: "lock", key, value: encodeLock({ ...first, sharedWith }) };
    const isPessimistic = isPessimisticTransaction(lock);
    this.released.push({ key, startTs, commitTs, isPessimistic, remaining });
  }

  putWrite(key: Key, commitTs: Timestamp, write: Write): void {
    assert(key.length % GROUP_BYTES === 0, "a version is stored under an encoded key");
    const value = encodeWriteWith(this.records, write);
    const stored = this.commitKeys.of(key, commitTs);
    this.operations.push({ type: "put", cf: "write", key: stored, value });
  }

  deleteWrite(key: Key, commitTs: Timestamp): void {
    this.operations.push({ type: "delete", cf: "write", key: this.commitKeys.of(key, commitTs) });
  }

  /** Keeps a reference to `value`. */
  putValue(key: Key, startTs: Timestamp, value: Uint8Array): void {
    this.operations.push({
      type: "put",
      cf: "default",
      key: this.startKeys.of(key, startTs),
      value,
    });
  }

  deleteValue(key: Key, startTs: Timestamp): void {
    this.operations.push({ type: "delete", cf: "default", key: this.startKeys.of(key, startTs) });
  }

  /** Removes [start, end) from all column families. An empty end is unbounded. */
  deleteRange(start: Key, end: Key): void {
    for (const cf of ["default", "lock", "write"] as const) {
      this.operations.push({ type: "delete_range", cf, start, end });
    }
  }

  /** Discards everything collected so far. */
  clear(): void {
    this.operations.length = 0;
    this.released.length = 0;
    this.memoryLocks.length = 0;
    this.blockedBy = undefined;
    this.shrunk = undefined;
  }
}
