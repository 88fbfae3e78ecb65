/**
 * Reads ranges of a snapshot in batches. The lock cursor runs ahead of the walk over versions and
 * stops at a lock that blocks the read, so a lock fails the request only if the scan reaches its
 * key. Both cursors stay open between batches, and a batch may end at any entry. A batch that lacks
 * a block is undone, and repeated with new cursors.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import { hullOf, type KeyRange } from "../../base/range.ts";
import { afterVersions, encodeBound } from "../../mvcc/keys.ts";
import type { Pairs } from "../../mvcc/read/pairs.ts";
import { foundInLock, isReadable, type ReadOptions } from "../../mvcc/read/point.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import { positionAfter } from "../../mvcc/read/skipping.ts";
import { checksLocks, conflictOf, type Snapshot } from "../../mvcc/read/snapshot.ts";
import { RECORD_WORK } from "../../mvcc/read/version-filter.ts";
import { VersionWalk } from "../../mvcc/read/walk.ts";
import type { Lock } from "../../mvcc/record/lock.ts";
import type { Refusal } from "../../mvcc/refusal.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { LOOKUP_WORK, ReadBudget } from "../../storage/read-budget.ts";
import { TOMBSTONE } from "../../storage/table/types.ts";
import type { Entries } from "../../storage/view.ts";
import { reject } from "../failure.ts";
import { type Attempt, unlessMissed } from "./attempt.ts";

export interface ScanSource {
  readonly stack: Stack;
  readonly tables: TableReader;
  readonly snapshot: Snapshot;
  /** Absent where reads block. */
  readonly attempt?: Attempt;
}

export interface ScanOptions extends ReadOptions {
  /** From the end of the last range to the start of the first. */
  readonly descending: boolean;
}

interface BlockingLock {
  readonly user: Key;
  readonly lock: Lock;
  readonly refusal: Refusal;
}

export class Scanner {
  readonly pairs: Pairs;
  /** The rows found in each range that has been started. */
  readonly rangeCounts: number[] = [];
  readonly #ranges: readonly KeyRange[];
  readonly #snapshot: Snapshot;
  readonly #options: ScanOptions;
  readonly #reader: MvccReader;
  /** Counts the work of all batches. It stops no cursor. */
  readonly #budget = new ReadBudget(Infinity);
  readonly #walk: VersionWalk;
  readonly #attempt: Attempt | undefined;
  readonly #openLocks: () => Entries;
  #locks: Entries | undefined;
  /** Set while the lock cursor must be replaced: the key at which it stood. */
  #undone: { readonly lockKey: Key | undefined } | undefined;
  /** Encoded: the range that was started last. */
  #range: KeyRange | undefined;
  #isInRange = false;

  /** `ranges` are of user keys. */
  constructor(
    { stack, tables, snapshot, attempt }: ScanSource,
    ranges: readonly KeyRange[],
    options: ScanOptions,
  ) {
    const hull = hullOf(ranges);
    const [start, end] = [encodeBound(hull.start), encodeBound(hull.end)];
    const view = stackView(stack, tables, this.#budget);
    this.#ranges = options.descending ? ranges.toReversed() : ranges;
    this.#snapshot = snapshot;
    this.#options = options;
    this.#reader = new MvccReader(view);
    this.#walk = new VersionWalk(this.#reader, snapshot, options, { start, end }, this.#budget);
    this.#attempt = attempt;
    this.#openLocks = () => view.entries("lock", { lower: start, upper: end });
    this.#locks = checksLocks(snapshot) ? this.#openLocks() : undefined;
    this.pairs = this.#walk.pairs;
  }

  get isDone(): boolean {
    return !this.#isInRange && this.rangeCounts.length === this.#ranges.length;
  }

  get isDescending(): boolean {
    return this.#options.descending;
  }

  /** Write records seen so far. */
  get records(): number {
    return this.#walk.filter.records;
  }

  /** Replaces `pairs` by the next batch, which may be empty. Returns the work done. */
  next(maxRows: number, maxWork: number): number {
    const { used } = this.#budget;
    this.#walk.filter.begin(maxRows, maxWork);
    const undo = this.#mark();
    if (unlessMissed(this.#attempt, () => this.#fill()) === undefined) undo();
    return this.#budget.used - used;
  }

  /** Returns a function that undoes the next batch. */
  #mark(): () => void {
    const { rangeCounts } = this;
    const locks = this.#undone ?? { lockKey: this.#locks?.valid ? this.#locks.key : undefined };
    const [range, isInRange] = [this.#range, this.#isInRange];
    const [started, found] = [rangeCounts.length, rangeCounts.at(-1)];
    const restoreWalk = this.#walk.mark();
    return () => {
      this.pairs.clear();
      this.#undone = locks;
      [this.#range, this.#isInRange] = [range, isInRange];
      rangeCounts.length = started;
      if (found !== undefined) rangeCounts[started - 1] = found;
      this.#reader.damage = undefined;
      restoreWalk();
    };
  }

  #reopenLocks(key: Key | undefined): Entries {
    const cursor = this.#openLocks();
    if (key !== undefined && this.#options.descending) cursor.seekBefore(keyAfter(key));
    else if (key !== undefined) cursor.seek(key);
    return cursor;
  }

  #fill(): Pairs {
    const { pairs, rangeCounts } = this;
    const { filter } = this.#walk;
    if (this.#undone !== undefined) this.#locks &&= this.#reopenLocks(this.#undone.lockKey);
    this.#undone = undefined;
    while (filter.hasRoom && !this.isDone) {
      const before = pairs.count;
      if (this.#isInRange) this.#advance(this.#range!);
      else this.#startRange();
      rangeCounts[rangeCounts.length - 1]! += pairs.count - before;
    }
    const { rawKey: key, refusal } = filter;
    if (key !== undefined)
      this.#reader.note({ cf: "write", key, reason: "malformed_key", offset: 0 });
    const { damage } = this.#reader;
    if (damage !== undefined) reject({ type: "damaged", damage });
    if (refusal !== undefined) reject(refusal);
    return pairs;
  }

  #startRange(): void {
    const user = this.#ranges[this.rangeCounts.length]!;
    const [start, end] = [encodeBound(user.start), encodeBound(user.end)];
    const { descending } = this.#options;
    const [last, locks] = [this.#range, this.#locks];
    const follows = last !== undefined && last.start < last.end && last.end <= start;
    if (descending) locks?.seekBefore(end);
    else if (!follows || (locks?.valid === true && locks.key < start)) locks?.seek(start);
    this.#walk.moveTo(descending ? end : start);
    this.#range = { start, end };
    this.#isInRange = true;
    this.rangeCounts.push(0);
    this.#budget.used += 3 * LOOKUP_WORK;
  }

  /** Reads up to the lock cursor; once there, moves that on. */
  #advance(range: KeyRange): void {
    const lockKey = this.#lockKey(range);
    const bound = this.#options.descending
      ? lockKey === undefined
        ? range.start
        : afterVersions(lockKey)
      : (lockKey ?? range.end);
    if (!this.#walk.readTo(bound)) return;
    if (lockKey === undefined) this.#isInRange = false;
    else if (this.#walk.filter.hasRoom) this.#passLocks(range, lockKey);
  }

  #lockKey({ start, end }: KeyRange): Key | undefined {
    if (this.#locks?.valid !== true) return undefined;
    const { key } = this.#locks;
    return key >= start && (end === EMPTY_KEY || key < end) ? key : undefined;
  }

  /** Handles the lock entry that the scan has reached, and skips harmless ones after it. */
  #passLocks(range: KeyRange, key: Key): void {
    const { filter } = this.#walk;
    const blocking = this.#blockingLock();
    if (blocking !== undefined && !isReadable(this.#snapshot, blocking.lock, this.#options)) {
      if (this.pairs.count === 0) reject(blocking.refusal);
      // The rows so far may satisfy a limit.
      filter.maxRows = 0;
      return;
    }
    if (blocking !== undefined) this.#readCommitted(key, blocking);
    let left = filter.maxRows;
    do {
      this.#budget.used += 2 * RECORD_WORK;
      if (this.#options.descending) this.#locks!.previous();
      else this.#locks!.next();
    } while (
      --left > 0 &&
      filter.hasRoom &&
      this.#lockKey(range) !== undefined &&
      this.#blockingLock() === undefined
    );
  }

  #blockingLock(): BlockingLock | undefined {
    const { key, entry } = this.#locks!;
    if (entry === TOMBSTONE) return undefined;
    this.#budget.used += LOOKUP_WORK + entry.length;
    const user = this.#reader.userKey("lock", key);
    const lock = this.#reader.lockOf(key, entry);
    if (user === undefined || lock === undefined) return undefined;
    const refusal = conflictOf(this.#snapshot, user, lock);
    return refusal === undefined ? undefined : { user, lock, refusal };
  }

  /** Takes the value from the lock of a transaction that the client knows to have committed. */
  #readCommitted(key: Key, { user, lock }: BlockingLock): void {
    const found = foundInLock(this.#reader, this.#snapshot, key, lock, this.#options);
    if (found !== undefined) {
      this.pairs.keys.text(user);
      this.pairs.add(found.value, 0, found.value.length);
      this.#budget.used += found.value.length;
    }
    this.#walk.moveTo(positionAfter(key, this.#options.descending));
  }
}
