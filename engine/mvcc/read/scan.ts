/**
 * Scans a range at a snapshot, forward or in reverse. It reads a batch of keys from the write
 * records first, and then only the locks within that batch. An unbounded lock cursor could have to
 * skip any number of tombstones to find the next lock.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, type Key, keyAfter } from "../../base/bytes.ts";
import { MAX_TIMESTAMP, type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import { afterVersions, decodeKey, keyOfVersion, timestampOfVersion } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { Refusal } from "../refusal.ts";
import { OldestFirst } from "./downwards.ts";
import { NearCursor } from "./near-cursor.ts";
import { type Found, foundInLock, isReadable } from "./point.ts";
import type { MvccReader } from "./reader.ts";
import { type ScanRanges, Skipping } from "./skipping.ts";
import { type Snapshot, checksLocks, conflictOf, hasExpired, newerVersion } from "./snapshot.ts";
import { deleteOfExpired, type Version, Versions } from "./versions.ts";
import type { KeyRange } from "../../base/range.ts";
import { ENTRY_WORK, LOOKUP_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import type { KvCursor } from "../../storage/view.ts";

export interface ScanRange {
  /** Encoded, inclusive. */
  readonly lower: Key;
  /** Encoded, exclusive; empty: no bound. */
  readonly upper: Key;
  /** The maximum number of items. */
  readonly limit: number;
  readonly keyOnly: boolean;
  /** The scan runs from `upper` downwards. */
  readonly reverse: boolean;
  /** Returns every n-th key found, starting with the first; 0 returns all. */
  readonly sampleStep: number;
  /**
   * If set, items have their versions. Above 0, only the keys that changed after it are found,
   * deleted and expired ones too. Not for reverse scans.
   */
  readonly changedAfter?: Timestamp | undefined;
}

/** A key's value, or the conflict with its lock. The scan continues after either. */
export type ScanItem =
  | {
      readonly ok: true;
      readonly key: Key;
      readonly value: Uint8Array;
      readonly expiresAtMs: number;
      readonly version?: Version;
    }
  | { readonly ok: false; readonly refusal: Refusal };

/** Makes a scan resumable. The reader's view charges `budget`, whose scan family is "lock". */
export interface ScanProgress {
  readonly budget: ReadBudget;
  /** In and out: keys found so far, for sampling. */
  seen: number;
  /** Out: the unread part of the range, if the budget ended the scan. */
  rest: KeyRange | undefined;
  readonly emptyRanges?: ScanRanges | undefined;
}

/** The maximum number of keys in a batch. */
const AHEAD = 256;
/** What a forward scan is charged for decoding a row, besides its cursor's steps. */
const ROW_WORK = LOOKUP_WORK + ENTRY_WORK;

/** The items of the range at `snapshot`, in scan order. */
export function scan(
  reader: MvccReader,
  snapshot: Snapshot,
  range: ScanRange,
  progress?: ScanProgress,
): Outcome<readonly ScanItem[]> {
  const walk = new Walk(reader, snapshot, range, progress);
  const items: ScanItem[] = [];
  let seen = progress?.seen ?? 0;
  while (items.length < range.limit) {
    const step = walk.next();
    if (!step.ok) return step;
    const item = step.value;
    if (item === undefined) break;
    const isTaken = !item.ok || range.sampleStep === 0 || seen % range.sampleStep === 0;
    if (item.ok) seen += 1;
    if (isTaken) items.push(item);
  }
  const { resumeAt } = walk;
  if (progress !== undefined && resumeAt !== undefined) {
    const { lower: start, upper: end } = range;
    progress.seen = seen;
    progress.rest = range.reverse ? { start, end: resumeAt } : { start: resumeAt, end };
  }
  return done(items);
}

/** A key with a visible version, or with a refusal that fails the whole scan. */
interface Row {
  /** Encoded. */
  readonly key: Key;
  readonly item: Outcome<ScanItem>;
}

class Walk {
  /** The bound of the unread keys, once the budget has ended the walk. */
  resumeAt: Key | undefined;
  private readonly reader: MvccReader;
  private readonly snapshot: Snapshot;
  private readonly range: ScanRange;
  private readonly data: Data;
  private rows: readonly Row[] = [];
  /** The index of the next row. */
  private at = 0;
  /** A cursor over the locks in the current batch's range; undefined if locks are ignored. */
  private locks: KvCursor | undefined;
  /** The boundary at which the current batch ends. */
  private boundary: Key;
  private isLast = false;

  constructor(
    reader: MvccReader,
    snapshot: Snapshot,
    range: ScanRange,
    progress: ScanProgress | undefined,
  ) {
    this.reader = reader;
    this.snapshot = snapshot;
    this.range = range;
    this.data = new Data(reader, snapshot, range, progress);
    this.boundary = range.reverse ? range.upper : range.lower;
  }

  /** The next item; undefined at the end. */
  next(): Outcome<ScanItem | undefined> {
    for (;;) {
      if (this.reader.damage !== undefined) return done(undefined);
      const row = this.rows[this.at];
      const lockKey = this.locks?.valid === true ? this.locks.key : undefined;
      const unchecked = lockKey === undefined ? this.locks?.stoppedAt : undefined;
      if (unchecked !== undefined && (row === undefined || !this.isBefore(row, unchecked))) {
        this.resumeAt = this.range.reverse ? afterVersions(unchecked) : unchecked;
        return done(undefined);
      }
      if (row === undefined && lockKey === undefined) {
        if (this.data.isStopped) this.resumeAt = this.boundary;
        if (this.isLast) return done(undefined);
        this.readAhead();
        continue;
      }
      const isLocked = lockKey !== undefined && (row === undefined || !this.isBefore(row, lockKey));
      const item = isLocked ? this.checkLock(lockKey) : "free";
      const isSame = row !== undefined && (!isLocked || row.key === lockKey);
      if (isSame) this.at += 1;
      if (item !== "free") {
        if (item !== undefined) return done(item);
      } else if (isSame) return row.item;
    }
  }

  private readAhead(): void {
    assert(this.at >= this.rows.length, "a scan passes every row of a batch before the next");
    assert(this.locks?.valid !== true, "a scan checks every lock of a batch before the next");
    const { range, boundary } = this;
    const rows: Row[] = [];
    const most = Math.min(AHEAD, range.limit);
    for (let row = this.data.next(); row !== undefined; row = this.data.next()) {
      rows.push(row);
      if (rows.length >= most || !row.item.ok) break;
    }
    this.rows = rows;
    this.at = 0;
    const end = rows.at(-1);
    const last = rows.length >= most || end?.item.ok === false ? end : undefined;
    this.isLast = last === undefined;
    if (this.data.isStopped) {
      const { lastKey } = this.data;
      if (lastKey === undefined) return;
      this.boundary = range.reverse ? lastKey : afterVersions(lastKey);
    } else if (range.reverse) this.boundary = last?.key ?? range.lower;
    else this.boundary = last === undefined ? range.upper : keyAfter(last.key);
    if (!checksLocks(this.snapshot)) return;
    const [lower, upper] = range.reverse ? [this.boundary, boundary] : [boundary, this.boundary];
    this.locks = this.reader.view.cursor("lock", { lower, upper });
    if (range.reverse) this.locks.seekBefore(upper);
    else this.locks.seek(lower);
  }

  /** True if `row` precedes `lockKey` in scan order. */
  private isBefore(row: Row, lockKey: Key): boolean {
    return this.range.reverse ? row.key > lockKey : row.key < lockKey;
  }

  /**
   * Consumes the lock on `key`. Returns its conflict or its committed value, undefined for a
   * committed delete, or "free" if the read can ignore the lock.
   */
  private checkLock(key: Key): ScanItem | undefined | "free" {
    const { reader, snapshot, locks, range } = this;
    assert(locks?.valid === true, "a scan checks the lock at its cursor");
    const user = decodeKey(key);
    const lock = user === undefined ? undefined : reader.lockOf(key, locks.value);
    if (range.reverse) locks.previous();
    else locks.next();
    if (user === undefined || lock === undefined) return "free";
    const conflict = conflictOf(snapshot, user, lock);
    if (conflict === undefined) return "free";
    const options = { keyOnly: range.keyOnly, needCommitTs: range.changedAfter !== undefined };
    return isReadable(snapshot, lock, options)
      ? itemOf(user, foundInLock(reader, snapshot, key, lock, options))
      : { ok: false, refusal: conflict };
  }
}

const itemOf = (user: Key, found: Found | undefined): ScanItem | undefined =>
  found === undefined
    ? undefined
    : { ok: true, key: user, value: found.value, expiresAtMs: found.expiresAtMs };

/** Iterates over the visible versions of the range, ignoring locks. */
class Data {
  private readonly reader: MvccReader;
  private readonly snapshot: Snapshot;
  private readonly range: ScanRange;
  private readonly writes: NearCursor;
  private readonly longValues: ((stored: Key) => Uint8Array | undefined) | undefined;
  private readonly budget: ReadBudget | undefined;
  private readonly skipping: Skipping | undefined;
  /** The last key that was read completely. */
  lastKey: Key | undefined;
  /** True if the budget ended before the range. */
  isStopped = false;
  /** True if a reverse scan has skipped the rest of its range. */
  private isSkipped = false;
  /** Whether the key that was read last has a record above the snapshot's timestamp. */
  private hasNewer = false;

  constructor(
    reader: MvccReader,
    snapshot: Snapshot,
    range: ScanRange,
    progress: ScanProgress | undefined,
  ) {
    this.budget = progress?.budget;
    this.reader = reader;
    this.snapshot = snapshot;
    this.range = range;
    const { lower, upper, reverse } = range;
    const { readTs } = snapshot;
    // At `MAX_TIMESTAMP`, expiry depends on the store's clock.
    if (readTs !== MAX_TIMESTAMP && progress?.emptyRanges !== undefined) {
      // A scan for changes must find the deletes since `changedAfter`.
      const since = range.changedAfter && range.changedAfter < readTs ? range.changedAfter : readTs;
      const from = reverse ? upper : lower;
      this.skipping = new Skipping(progress.emptyRanges, since, progress.budget, from, reverse);
    }
    this.longValues = reader.view.inOrder?.("default", reverse);
    this.writes = new NearCursor(reader.view.cursor("write", { lower, upper }));
    if (!reverse) this.writes.seek(this.skip(lower));
    else if (upper === "") this.writes.seekBefore(upper);
    else this.seekBefore(this.skip(upper));
  }

  next(): Row | undefined {
    const { reader, writes, budget } = this;
    while (!this.isSkipped && writes.valid && reader.damage === undefined) {
      this.isStopped = budget?.isExhausted === true && this.lastKey !== undefined;
      if (this.isStopped) break;
      const used = budget?.used ?? 0;
      const key = keyOfVersion(writes.key);
      const user = decodeKey(key);
      if (user === undefined) {
        // The key is raw.
        if (this.range.reverse) writes.previous();
        else writes.next();
        continue;
      }
      const next = this.positionAfter(key);
      const target = this.skip(next);
      const version = this.visible(key, user, target !== next);
      if (budget?.interrupted === true) break;
      this.lastKey = key;
      const isEmpty = version.ok && version.value === undefined && !this.range.changedAfter;
      if (!isEmpty || this.hasNewer) this.skipping?.exclude(key, used);
      this.leave(next, target);
      if (!version.ok) return { key, item: version };
      const item = itemOf(user, this.found(key, version.value));
      if (item?.ok !== true) continue;
      const isPlain = this.range.changedAfter === undefined;
      return { key, item: done(isPlain ? item : { ...item, version: version.value! }) };
    }
    this.isStopped ||= budget?.interrupted === true;
    this.endSkipping();
    return undefined;
  }

  private endSkipping(): void {
    const { lastKey, range, budget } = this;
    if (this.reader.damage !== undefined || budget === undefined) return;
    if (!this.isStopped && (range.reverse || range.upper !== ""))
      this.skipping?.endAt(range.reverse ? range.lower : range.upper, budget.used);
    else if (lastKey !== undefined) this.skipping?.endAt(this.positionAfter(lastKey), budget.used);
  }

  /** The bound of the keys that follow `key` in scan order. */
  private positionAfter(key: Key): Key {
    return this.range.reverse ? key : afterVersions(key);
  }

  private skip(position: Key): Key {
    return this.skipping?.skip(position) ?? position;
  }

  /** The version of `key` that the snapshot sees. The cursor is among the key's records. */
  private visible(key: Key, user: Key, isBeforeEmpty: boolean): Outcome<Version | undefined> {
    const { reader, snapshot, writes, range } = this;
    const { readTs } = snapshot;
    if (range.reverse) {
      const records = new OldestFirst(reader, key, writes);
      // A refusal names the first newer record that the steps meet.
      const seeks = isBeforeEmpty && snapshot.isolation !== IsolationLevel.RCCheckTS;
      const found = seeks ? records.seekVisibleAt(readTs) : records.visibleAt(readTs);
      this.hasNewer = found.newerTs !== undefined;
      return snapshot.isolation === IsolationLevel.RCCheckTS && found.newerTs !== undefined
        ? refused(newerVersion(snapshot, user, found.newerTs))
        : done(this.unexpired(found.version));
    }
    const versions = new Versions(reader, key, writes);
    const commitTs = timestampOfVersion(writes.key)!;
    this.hasNewer = commitTs > readTs;
    if (snapshot.isolation === IsolationLevel.RCCheckTS && this.hasNewer) {
      const newest = versions.newest()?.commitTs ?? ZERO_TIMESTAMP;
      return refused(newerVersion(snapshot, user, newest));
    }
    const { changedAfter = ZERO_TIMESTAMP } = range;
    if (changedAfter === 0n) {
      const newest = commitTs < readTs ? this.here(commitTs) : versions.atOrBefore(readTs);
      return done(this.unexpired(versions.visibleFrom(newest, readTs)));
    }
    const change = versions.changeBetween(changedAfter, readTs);
    return done(change && (this.unexpired(change) ?? deleteOfExpired(change)));
  }

  /** The record at the cursor. */
  private here(commitTs: Timestamp): Version | undefined {
    const { key, value } = this.writes;
    if (this.budget !== undefined) this.budget.used += ROW_WORK + value.length;
    const write = this.reader.writeOf(key, value);
    return write && { commitTs, write };
  }

  private unexpired(version: Version | undefined): Version | undefined {
    return version === undefined || hasExpired(this.snapshot, version.write) ? undefined : version;
  }

  private found(key: Key, version: Version | undefined): Found | undefined {
    if (version === undefined) return undefined;
    const { commitTs, write } = version;
    const isEmpty = this.range.keyOnly || write.type === "delete";
    const value = isEmpty ? EMPTY_BYTES : this.reader.value(key, write, this.longValues);
    return value === undefined ? undefined : { value, commitTs, expiresAtMs: write.expiresAtMs };
  }

  /**
   * Moves the cursor from a key to the position `next` that follows it, or to `target` beyond an
   * empty range. A step would pass the tombstones of that range one by one.
   */
  private leave(next: Key, target: Key): void {
    const { writes } = this;
    if (!this.range.reverse) {
      if (target === next) writes.forwardTo(next);
      else writes.seek(target);
    } else if (target === next && writes.valid) writes.backwardBefore(next);
    // The search for the version may also have run off the upper end of the range.
    else this.seekBefore(target);
  }

  /** An empty range may begin at the empty key, which the cursor would take for no bound. */
  private seekBefore(position: Key): void {
    this.isSkipped = position <= this.range.lower;
    if (!this.isSkipped) this.writes.seekBefore(position);
  }
}
