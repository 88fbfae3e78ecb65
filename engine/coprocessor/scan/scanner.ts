/**
 * Reads ranges of a snapshot in batches. The lock cursor runs ahead of the write cursor and stops
 * at a lock that blocks the read, so a lock fails the request only if the scan reaches its key.
 * Both cursors stay open between batches, and a batch may end at any entry. A batch that lacks a
 * block is undone, and repeated with new cursors.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import { descendingSuffix, SUFFIX_BYTES } from "../../base/memcomparable.ts";
import { hullOf, type KeyRange } from "../../base/range.ts";
import { afterVersions, encodeBound, keyOfVersion } from "../../mvcc/keys.ts";
import { RECORD_WORK } from "../../mvcc/read/live-keys.ts";
import { foundInLock, isReadable, type ReadOptions } from "../../mvcc/read/point.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import { checksLocks, conflictOf, type Snapshot } from "../../mvcc/read/snapshot.ts";
import type { Lock } from "../../mvcc/record/lock.ts";
import { isBehindFence, isChange } from "../../mvcc/record/write.ts";
import type { Refusal } from "../../mvcc/refusal.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import type { MergeCursor } from "../../storage/lsm/reading/merge.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import { stackEntries, stackView } from "../../storage/lsm/reading/view.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { ENTRY_WORK, LOOKUP_WORK } from "../../storage/read-budget.ts";
import { TOMBSTONE } from "../../storage/table/types.ts";
import { reject } from "../failure.ts";
import { type Attempt, unlessMissed } from "./attempt.ts";
import type { Pairs } from "./pairs.ts";
import { VersionFilter } from "./versions.ts";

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

/** The keys at which the cursors stand. */
interface CursorKeys {
  readonly writes: Key | undefined;
  readonly locks: Key | undefined;
}

const keyOf = (cursor: MergeCursor | undefined): Key | undefined =>
  cursor?.valid === true ? cursor.key : undefined;

const PUT = 0x50;

export class Scanner {
  readonly pairs: Pairs;
  /** The rows found in each range that has been started. */
  readonly rangeCounts: number[] = [];
  readonly #ranges: readonly KeyRange[];
  readonly #snapshot: Snapshot;
  readonly #options: ScanOptions;
  readonly #reader: MvccReader;
  readonly #filter: VersionFilter;
  readonly #attempt: Attempt | undefined;
  readonly #open: (cf: "write" | "lock") => MergeCursor;
  #writes: MergeCursor;
  #locks: MergeCursor | undefined;
  /** Set while the cursors must be replaced. */
  #undone: CursorKeys | undefined;
  /** Encoded: the range that was started last. */
  #range: KeyRange | undefined;
  #isInRange = false;
  /** Descending: the newest record so far that decides the current key. */
  #candidate: { readonly stored: Key; readonly record: Uint8Array } | undefined;

  /** `ranges` are of user keys. */
  constructor(
    { stack, tables, snapshot, attempt }: ScanSource,
    ranges: readonly KeyRange[],
    options: ScanOptions,
  ) {
    const { start, end } = hullOf(ranges);
    const bounds = { lower: encodeBound(start), upper: encodeBound(end) };
    this.#ranges = options.descending ? ranges.toReversed() : ranges;
    this.#snapshot = snapshot;
    this.#options = options;
    this.#reader = new MvccReader(stackView(stack, tables));
    this.#filter = new VersionFilter(this.#reader, snapshot, options);
    this.#attempt = attempt;
    this.#open = (cf) => stackEntries(stack, tables, cf, bounds);
    this.#writes = this.#open("write");
    this.#locks = checksLocks(snapshot) ? this.#open("lock") : undefined;
    this.pairs = this.#filter.pairs;
  }

  get isDone(): boolean {
    return !this.#isInRange && this.rangeCounts.length === this.#ranges.length;
  }

  get isDescending(): boolean {
    return this.#options.descending;
  }

  /** Write records seen so far. */
  get records(): number {
    return this.#filter.records;
  }

  /** Replaces `pairs` by the next batch, which may be empty. Returns the work done. */
  next(maxRows: number, maxWork: number): number {
    const filter = this.#filter;
    this.pairs.clear();
    filter.maxRows = maxRows;
    filter.workLeft = maxWork;
    const undo = this.#mark();
    if (unlessMissed(this.#attempt, () => this.#fill()) === undefined) undo();
    return maxWork - filter.workLeft;
  }

  /** Returns a function that undoes the next batch. */
  #mark(): () => void {
    const { rangeCounts } = this;
    const keys = this.#undone ?? { writes: keyOf(this.#writes), locks: keyOf(this.#locks) };
    const [range, isInRange, candidate] = [this.#range, this.#isInRange, this.#candidate];
    const [started, found] = [rangeCounts.length, rangeCounts.at(-1)];
    const restoreFilter = this.#filter.mark();
    return () => {
      this.pairs.clear();
      this.#undone = keys;
      [this.#range, this.#isInRange, this.#candidate] = [range, isInRange, candidate];
      rangeCounts.length = started;
      if (found !== undefined) rangeCounts[started - 1] = found;
      this.#reader.damage = undefined;
      restoreFilter();
    };
  }

  #reopen(cf: "write" | "lock", key: Key | undefined): MergeCursor {
    const cursor = this.#open(cf);
    if (key !== undefined && this.#options.descending) cursor.seekBefore(keyAfter(key));
    else if (key !== undefined) cursor.seek(key);
    return cursor;
  }

  #fill(): Pairs {
    const { pairs, rangeCounts } = this;
    const filter = this.#filter;
    if (this.#undone !== undefined) {
      this.#writes = this.#reopen("write", this.#undone.writes);
      this.#locks &&= this.#reopen("lock", this.#undone.locks);
      this.#undone = undefined;
    }
    while (filter.hasRoom && !this.isDone) {
      const before = pairs.count;
      if (this.#isInRange) this.#advance(this.#range!);
      else this.#startRange();
      rangeCounts[rangeCounts.length - 1]! += pairs.count - before;
    }
    const { damage } = this.#reader;
    if (damage !== undefined) reject({ type: "damaged", damage });
    return pairs;
  }

  #startRange(): void {
    const user = this.#ranges[this.rangeCounts.length]!;
    const [start, end] = [encodeBound(user.start), encodeBound(user.end)];
    const last = this.#range;
    const follows = last !== undefined && last.start < last.end && last.end <= start;
    for (const cursor of [this.#writes, this.#locks]) {
      if (cursor === undefined) continue;
      if (this.#options.descending) cursor.seekBefore(end);
      else if (!follows || (cursor.valid && cursor.key < start)) cursor.seek(start);
    }
    this.#range = { start, end };
    this.#isInRange = true;
    this.rangeCounts.push(0);
    this.#filter.reset();
    this.#filter.workLeft -= 4 * LOOKUP_WORK;
  }

  /** Reads up to the lock cursor; once there, moves that on. */
  #advance(range: KeyRange): void {
    const lockKey = this.#lockKey(range);
    const hasArrived = this.#options.descending
      ? this.#readDown(lockKey === undefined ? range.start : afterVersions(lockKey))
      : this.#readUp(lockKey ?? range.end);
    if (!hasArrived) return;
    if (lockKey === undefined) this.#isInRange = false;
    else if (this.#filter.hasRoom) this.#passLocks(range, lockKey);
  }

  /** False if the batch is full before `bound`. */
  #readUp(bound: Key): boolean {
    const writes = this.#writes;
    const filter = this.#filter;
    while (writes.valid && (bound.length === 0 || writes.key < bound)) {
      if (!filter.hasRoom) return false;
      filter.workLeft -= ENTRY_WORK;
      writes.drain(filter, bound);
      if (!filter.wantsSeek) continue;
      writes.seek(afterVersions(keyOfVersion(filter.storedKey)));
      filter.reset();
    }
    return true;
  }

  /** The versions of a key come oldest first, so it is decided when the next key appears. */
  #readDown(bound: Key): boolean {
    const writes = this.#writes;
    const filter = this.#filter;
    const readSuffix = descendingSuffix(this.#snapshot.readTs);
    while (filter.hasRoom) {
      const stored = writes.valid && writes.key >= bound ? writes.key : undefined;
      const candidate = this.#candidate;
      if (
        candidate !== undefined &&
        (stored === undefined || stored < keyOfVersion(candidate.stored))
      ) {
        this.#candidate = undefined;
        filter.acceptEntry(candidate.stored, candidate.record);
        continue;
      }
      if (stored === undefined) return true;
      const record = writes.entry;
      if (record !== TOMBSTONE && this.#decides(stored, record, readSuffix))
        this.#candidate = { stored, record };
      filter.workLeft -= ENTRY_WORK;
      writes.previous();
    }
    return false;
  }

  /** True if a reader that finds this record looks at no older one. */
  #decides(stored: Key, record: Uint8Array, readSuffix: Key): boolean {
    const { isolation, readTs } = this.#snapshot;
    if (stored.slice(-SUFFIX_BYTES) < readSuffix) return isolation === IsolationLevel.RCCheckTS;
    if (record[0] === PUT) return true;
    const write = this.#reader.writeOf(stored, record);
    if (write === undefined) return false;
    return isChange(write) || isBehindFence(write, readTs) || write.lastChange.type === "none";
  }

  #lockKey({ start, end }: KeyRange): Key | undefined {
    if (this.#locks?.valid !== true) return undefined;
    const { key } = this.#locks;
    return key >= start && (end === EMPTY_KEY || key < end) ? key : undefined;
  }

  /** Handles the lock entry that the scan has reached, and skips harmless ones after it. */
  #passLocks(range: KeyRange, key: Key): void {
    const filter = this.#filter;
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
      filter.workLeft -= 2 * RECORD_WORK;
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
    this.#filter.workLeft -= LOOKUP_WORK + entry.length;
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
      this.#filter.workLeft -= found.value.length;
    }
    if (this.#options.descending) this.#writes.seekBefore(key);
    else this.#writes.seek(afterVersions(key));
  }
}
