/**
 * Turns locks and write records into the rows of one subscription. It tracks the locks that it has
 * sent: they hold back the resolved ts, and each is ended by a `COMMIT` or a `ROLLBACK`.
 */
import { EMPTY_BYTES, type Key } from "../../base/bytes.ts";
import { enqueue, type Queue } from "../../base/queue.ts";
import type { KeyRange } from "../../base/range.ts";
import { maxTimestamp, type Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { boundOf } from "../../concurrency/resolved-ts.ts";
import { decodeKey } from "../../mvcc/keys.ts";
import type { Lock } from "../../mvcc/record/lock.ts";
import { isChange, type Write } from "../../mvcc/record/write.ts";
import { Event_LogType, Event_Row, Event_Row_OpType } from "../../protocol/gen/cdcpb.ts";
import type { FeedGap } from "../../protocol/gen/metapb.ts";
import { gapsWithin, isIngested } from "../../region/feed-gaps.ts";
import { bytesOfLock, bytesOfRow, type Item, type OldValueRead, RESOLVED_BYTES } from "./state.ts";
import type { Subscription, TrackedLock } from "./state.ts";

const { PREWRITE, COMMIT, ROLLBACK, COMMITTED, INITIALIZED } = Event_LogType;

/** Bits of `txn_source`: written by TiCDC; by a DDL job or an import of TiDB. */
const FROM_REPLICATION = 0xffn;
const FROM_BULK_JOB = 0x1_ff00n;

/** Whether a write record is a row, in a scan as in the live path. An ingested one is a gap. */
export const isCommit = (write: Write, commitTs: Timestamp): boolean =>
  isChange(write) && !isIngested(write, commitTs);

/** Whether commits at `ts` lie above the last that the subscription asks for. */
export const isAfterEnd = ({ request: { endTs } }: Subscription, ts: Timestamp): boolean =>
  endTs !== 0n && ts > endTs;

/** The changes to a subscription within one step. Keys are encoded; values are copied. */
export class Rows {
  /** True once a row other than a prewrite has been added. */
  hasOutcome = false;
  readonly #subscription: Subscription;
  #locks: tree.Edit<TrackedLock>;
  #queue: Queue<Item>;
  #bytes: number;

  readonly #isScan: boolean;

  /** The rows of a scan are outside the quota: a stream holds at most one slice of them. */
  constructor(subscription: Subscription, isScan: boolean = false) {
    this.#isScan = isScan;
    this.#subscription = subscription;
    this.#locks = tree.edit(subscription.locks);
    this.#queue = subscription.queue;
    this.#bytes = subscription.bytes;
  }

  /** `value` is undefined for a delete, and for a put that is rewritten without its long value. */
  lock(key: Key, lock: Lock, value: Uint8Array | undefined): void {
    const { type, startTs, forUpdateTs } = lock;
    if ((type !== "put" && type !== "delete") || this.#isFiltered(lock)) return this.unlock(key);
    if (isAfterEnd(this.#subscription, startTs)) return this.unlock(key);
    const isTracked = this.#locks.set(key, { startTs, bound: boundOf(lock) }) !== undefined;
    if (!isTracked) this.#bytes += bytesOfLock(key);
    if (type === "put" && value === undefined) return;
    const readTs = maxTimestamp(startTs, forUpdateTs);
    return this.#add(key, PREWRITE, lock, 0n, value, readTs);
  }

  /**
   * The lock on `key` is gone. Unless it has committed, it was rolled back, with or without a
   * record.
   */
  unlock(key: Key): void {
    const tracked = this.#untrack(key);
    if (tracked === undefined) return;
    this.#push(Event_Row.make({ type: ROLLBACK, startTs: tracked.startTs, key: userKey(key) }));
  }

  unlockRange({ start, end }: KeyRange): void {
    const locks = this.#locks.done();
    this.#locks = tree.edit(locks);
    for (const [key] of tree.entries(locks, start, end)) this.unlock(key);
  }

  /** Ends the lock of `write`. False if there is none: it commits in one phase. */
  commit(key: Key, commitTs: Timestamp, write: Write): boolean {
    if (this.#locks.get(key)?.startTs !== write.startTs) return false;
    this.#untrack(key);
    this.#add(key, COMMIT, write, commitTs, undefined, undefined);
    return true;
  }

  committed(key: Key, commitTs: Timestamp, write: Write, value: Uint8Array | undefined): void {
    if (commitTs <= this.#subscription.request.checkpointTs || this.#isFiltered(write)) return;
    if (isAfterEnd(this.#subscription, commitTs)) return;
    this.#add(key, COMMITTED, write, commitTs, value, (commitTs - 1n) as Timestamp);
  }

  gaps(gaps: readonly FeedGap[]): void {
    const { request, range } = this.#subscription;
    if (!request.complete) return;
    for (const gap of gapsWithin(gaps, range)) this.#push(Event_Row.make({ gap }));
  }

  initialized(): void {
    this.#push(Event_Row.make({ type: INITIALIZED }));
  }

  resolved(reached: Timestamp): void {
    const { endTs } = this.#subscription.request;
    const ts = isAfterEnd(this.#subscription, reached) ? (endTs as Timestamp) : reached;
    this.#enqueue({ type: "resolved", ts, bytes: RESOLVED_BYTES });
  }

  done(): Subscription {
    const locks = this.#locks.done();
    const before = this.#subscription;
    if (locks === before.locks && this.#queue === before.queue) return before;
    return { ...before, locks, queue: this.#queue, bytes: this.#bytes };
  }

  #isFiltered({ txnSource }: Lock | Write): boolean {
    const { complete, filterLoop } = this.#subscription.request;
    if (txnSource === 0n || complete) return false;
    return (txnSource & (filterLoop ? FROM_BULK_JOB | FROM_REPLICATION : FROM_BULK_JOB)) !== 0n;
  }

  #untrack(key: Key): TrackedLock | undefined {
    const tracked = this.#locks.remove(key);
    if (tracked !== undefined) this.#bytes -= bytesOfLock(key);
    return tracked;
  }

  /** The old value is the one at `readTs`. */
  #add(
    key: Key,
    type: Event_LogType,
    record: Lock | Write,
    commitTs: bigint,
    value: Uint8Array | undefined,
    readTs: Timestamp | undefined,
  ): void {
    const { request, resolvedTs } = this.#subscription;
    const row = Event_Row.make({
      type,
      startTs: record.startTs,
      commitTs,
      opType: record.type === "put" ? Event_Row_OpType.PUT : Event_Row_OpType.DELETE,
      key: userKey(key),
      value: value === undefined ? EMPTY_BYTES : new Uint8Array(value),
      txnSource: record.txnSource,
      generation: "generation" in record ? record.generation : 0,
      expiresAtMs: record.expiresAtMs,
    });
    const oldValue =
      readTs === undefined || request.omitOldValues
        ? undefined
        : { key, readTs, bound: maxTimestamp(readTs, resolvedTs) };
    this.#push(row, oldValue);
  }

  #push(row: Event_Row, oldValue?: OldValueRead): void {
    if (row.type !== PREWRITE) this.hasOutcome = true;
    this.#enqueue({ type: "row", row, oldValue, bytes: this.#isScan ? 0 : bytesOfRow(row) });
  }

  #enqueue(item: Item): void {
    this.#queue = enqueue(this.#queue, item);
    this.#bytes += item.bytes;
  }
}

const userKey = (encoded: Key): Key => decodeKey(encoded) ?? encoded;
