/**
 * Scans a range at a snapshot, forward or in reverse. It reads a batch of keys from the write
 * records first, and then only the locks within that batch. An unbounded lock cursor could have to
 * skip any number of tombstones to find the next lock.
 */
import { EMPTY_BYTES, type Key, keyAfter } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { KvPair, ScanResponse } from "../../protocol/gen/kvrpcpb.ts";
import { pairAt, scanResponseOf } from "../../protocol/pair-batches.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import { afterVersions, decodeKey, isRecordKey, keyOfVersion } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import { keyErrorOf, type Refusal } from "../refusal.ts";
import type { Pairs } from "./pairs.ts";
import { foundInLock, isReadable, type ReadOptions } from "./point.ts";
import type { MvccReader } from "./reader.ts";
import { positionAfter, type ScanRanges } from "./skipping.ts";
import { type Snapshot, checksLocks, conflictOf } from "./snapshot.ts";
import { VersionWalk, type WalkOptions } from "./walk.ts";

export interface ScanRange {
  /** Encoded, inclusive. */
  readonly lower: Key;
  /** Encoded, exclusive; empty: no bound. */
  readonly upper: Key;
  /** The maximum number of pairs. */
  readonly limit: number;
  readonly keyOnly: boolean;
  /** The scan runs from `upper` downwards. */
  readonly reverse: boolean;
  /** Returns every n-th key found, starting with the first; 0 returns all. */
  readonly sampleStep: number;
  /**
   * If set, pairs have their timestamps. Above 0, only the keys that changed after it are found,
   * deleted and expired ones too. Not for reverse scans.
   */
  readonly changedAfter?: Timestamp | undefined;
}

/** Makes a scan resumable. The reader's view charges `budget`, whose scan family is "lock". */
export interface ScanProgress {
  readonly budget: ReadBudget;
  /** In and out: keys found so far, for sampling. */
  seen: number;
  /** Out: the unread part of the range, if the budget ended the scan. */
  rest: KeyRange | undefined;
  /** In and out: see `VersionWalk.inside`. */
  inside?: Key | undefined;
  readonly emptyRanges?: ScanRanges | undefined;
}

/** What a scan is charged for making and encoding a pair, besides its bytes. */
const PAIR_WORK = 256;

/**
 * The pairs of the range at `snapshot`, in scan order. A key whose lock is in the way has a pair
 * with an error, and the scan continues after it.
 */
export function scan(
  reader: MvccReader,
  snapshot: Snapshot,
  range: ScanRange,
  progress: ScanProgress = { budget: new ReadBudget(Infinity), seen: 0, rest: undefined },
): Outcome<ScanResponse> {
  if (range.limit <= 0 || isEmptyRange({ start: range.lower, end: range.upper }))
    return done(ScanResponse.make());
  const slice = new Scan(reader, snapshot, range, progress);
  const refusal = slice.run();
  return refusal === undefined ? done(slice.response()) : refused(refusal);
}

/** Pair number `row` of a batch, as a reply has it. */
export function pairOf(pairs: Pairs, row: number, { keyOnly, needCommitTs }: ReadOptions): KvPair {
  const pair = pairAt(pairs, row);
  const write = pairs.writes.get(row);
  if (write === undefined && !keyOnly) return pair;
  return KvPair.make({
    key: pair.key,
    value: keyOnly ? EMPTY_BYTES : pair.value,
    commitTs: needCommitTs ? pairs.commitTimestamps[row]! : 0n,
    startTs: needCommitTs ? write!.startTs : 0n,
    isDeleted: write?.type === "delete",
    expiresAtMs: write?.expiresAtMs ?? 0,
  });
}

class Scan {
  readonly #reader: MvccReader;
  readonly #snapshot: Snapshot;
  readonly #range: ScanRange;
  readonly #progress: ScanProgress;
  readonly #options: WalkOptions;
  readonly #walk: VersionWalk;
  readonly #found: KvPair[] = [];
  /** True if the walk's batch is all that was found, and `#found` is still without it. */
  #isBatchKept = false;
  /** The next pair of the walk's batch. */
  #row = 0;
  /** The last encoded key at which a lock has taken the place of the versions. */
  #lockedKey: Key | undefined;
  /** A lock that RCCheckTS takes for a write conflict. As in TiKV, it fails the whole scan. */
  #lockConflict: Refusal | undefined;

  constructor(reader: MvccReader, snapshot: Snapshot, range: ScanRange, progress: ScanProgress) {
    const { lower: start, upper: end, keyOnly, reverse: descending, changedAfter } = range;
    const { budget, emptyRanges } = progress;
    const needCommitTs = changedAfter !== undefined;
    const pairWork = PAIR_WORK;
    this.#reader = reader;
    this.#snapshot = snapshot;
    this.#range = range;
    this.#progress = progress;
    this.#options = { keyOnly, needCommitTs, descending, changedAfter, pairWork, emptyRanges };
    this.#walk = new VersionWalk(reader, snapshot, this.#options, { start, end }, budget);
    this.#walk.inside = progress.inside;
  }

  /** After `run`. */
  response(): ScanResponse {
    const { pairs } = this.#walk;
    if (!this.#isBatchKept) return ScanResponse.make({ pairs: this.#found });
    if (this.#range.keyOnly) pairs.dropValues();
    return scanResponseOf([pairs], false);
  }

  run(): Refusal | undefined {
    const [walk, progress, found] = [this.#walk, this.#progress, this.#found];
    const { filter, pairs } = walk;
    const { lower, upper, limit, reverse, sampleStep } = this.#range;
    const { budget } = progress;
    const stopAt = budget.used + budget.limit;
    const bound = reverse ? lower : upper;
    for (;;) {
      const from = walk.position;
      filter.begin((limit - found.length) * Math.max(sampleStep, 1), stopAt - budget.used);
      const hasArrived = walk.readTo(bound) && !filter.isFull;
      if (this.#reader.damage !== undefined) return undefined;
      const newerKey = filter.conflict && keyOfVersion(filter.conflict);
      const lastKey = newerKey ?? (filter.isFull ? pairs.encodedKey(pairs.count - 1) : undefined);
      const to = lastKey === undefined ? walk.position : positionAfter(lastKey, reverse);
      const unchecked = this.#takeLocks(from, hasArrived ? bound : to);
      if (this.#lockConflict !== undefined) return this.#lockConflict;
      const isLast = hasArrived || pairs.count === limit || budget.used >= stopAt;
      this.#isBatchKept = isLast && unchecked === undefined && this.#isPlain();
      if (!this.#isBatchKept) this.#takeBefore(unchecked);
      if (found.length === limit || (this.#isBatchKept && pairs.count === limit)) return undefined;
      if (this.#reader.damage !== undefined) return undefined;
      if (unchecked === undefined && hasArrived) return undefined;
      if (unchecked === undefined && newerKey !== undefined && newerKey !== this.#lockedKey)
        return filter.refusal;
      const next = unchecked === undefined ? this.#beyondLock(to) : this.#resumeAt(unchecked);
      if (next !== walk.position || newerKey !== undefined) walk.moveTo(next);
      if (unchecked === undefined && budget.used < stopAt) continue;
      progress.rest = reverse ? { start: lower, end: next } : { start: next, end: upper };
      progress.inside = walk.inside;
      return undefined;
    }
  }

  /** A forward batch may end among the versions of a key whose lock has taken their place. */
  #beyondLock(position: Key): Key {
    if (this.#range.reverse || this.#lockedKey === undefined) return position;
    const beyond = afterVersions(this.#lockedKey);
    return beyond > position ? beyond : position;
  }

  /** Where the scan continues if the budget has stopped its lock cursor at the key `unchecked`. */
  #resumeAt(unchecked: Key): Key {
    if (!this.#range.reverse) return this.#beyondLock(unchecked);
    // A raw key may be a prefix of keys that have been taken.
    return isRecordKey("lock", unchecked) ? afterVersions(unchecked) : keyAfter(unchecked);
  }

  /** Whether the reply would have exactly the keys and values of the walk's batch. */
  #isPlain(): boolean {
    const isFirst = this.#found.length === 0 && this.#lockedKey === undefined;
    return isFirst && this.#range.sampleStep === 0 && this.#walk.pairs.writes.size === 0;
  }

  /**
   * Checks the locks between the positions `from` and `to`, and takes the pairs up to the last one
   * that is in the way. If the budget ends among the locks, the result is the first unchecked key.
   */
  #takeLocks(from: Key, to: Key): Key | undefined {
    const { reverse } = this.#range;
    const [lower, upper] = reverse ? [to, from] : [from, to];
    this.#row = 0;
    if (!checksLocks(this.#snapshot)) return undefined;
    const locks = this.#reader.view.cursor("lock", { lower, upper });
    if (reverse) locks.seekBefore(upper);
    else locks.seek(lower);
    while (locks.valid && !this.#isFull && this.#reader.damage === undefined) {
      this.#checkLock(locks.key, locks.value);
      if (this.#lockConflict !== undefined) return undefined;
      if (reverse) locks.previous();
      else locks.next();
    }
    return locks.stoppedAt;
  }

  /**
   * Unless the read can ignore the lock, its conflict or committed value replaces the key's pair.
   */
  #checkLock(key: Key, record: Uint8Array): void {
    const [reader, snapshot, options] = [this.#reader, this.#snapshot, this.#options];
    const user = decodeKey(key);
    const lock = user === undefined ? undefined : reader.lockOf(key, record);
    if (user === undefined || lock === undefined) return;
    const conflict = conflictOf(snapshot, user, lock);
    if (conflict === undefined) return;
    this.#takeBefore(key);
    if (this.#isFull) return;
    const { pairs } = this.#walk;
    if (this.#row < pairs.count && pairs.key(this.#row) === user) this.#row += 1;
    this.#lockedKey = key;
    if (!isReadable(snapshot, lock, options)) {
      if (conflict.type === "locked")
        this.#found.push(KvPair.make({ error: keyErrorOf(conflict) }));
      else this.#lockConflict = conflict;
      return;
    }
    const put = foundInLock(reader, snapshot, key, lock, options);
    if (put !== undefined && this.#isSampled())
      this.#found.push(KvPair.make({ key: user, value: put.value, expiresAtMs: put.expiresAtMs }));
  }

  /** Takes the walk's pairs that precede the encoded key `key` in scan order, or all of them. */
  #takeBefore(key: Key | undefined): void {
    const { pairs } = this.#walk;
    for (; this.#row < pairs.count && !this.#isFull; this.#row++) {
      if (key !== undefined && !this.#precedes(pairs.encodedKey(this.#row), key)) return;
      if (this.#isSampled()) this.#found.push(pairOf(pairs, this.#row, this.#options));
    }
  }

  #precedes(a: Key, b: Key): boolean {
    return this.#range.reverse ? a > b : a < b;
  }

  /** Counts a key that has a value. True if the reply takes it. */
  #isSampled(): boolean {
    const { sampleStep } = this.#range;
    const seen = this.#progress.seen++;
    return sampleStep === 0 || seen % sampleStep === 0;
  }

  get #isFull(): boolean {
    return this.#found.length >= this.#range.limit;
  }
}
