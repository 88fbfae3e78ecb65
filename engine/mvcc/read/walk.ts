/**
 * The walk over the versions of a range, which scans, counts, range deletions and the coprocessor
 * share. It moves a cursor over the write records, and hands them to a `VersionFilter`. Locks are
 * left to the caller.
 *
 * A batch may end at any entry, since one key can have more tombstones than a slice can pass.
 * `position` and `inside` then say where to go on, so a new walk can continue an earlier one.
 */
import { EMPTY_KEY, hasPrefix, type Key } from "../../base/bytes.ts";
import { type KeyRange, within } from "../../base/range.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import { ENTRY_WORK, LOOKUP_WORK, type ReadBudget } from "../../storage/read-budget.ts";
import { type Entry, TOMBSTONE } from "../../storage/table/types.ts";
import type { Entries } from "../../storage/view.ts";
import { afterVersions, isRecordKey, keyOfVersion } from "../keys.ts";
import type { Pairs } from "./pairs.ts";
import type { MvccReader } from "./reader.ts";
import { type ScanRanges, Skipping } from "./skipping.ts";
import type { Snapshot } from "./snapshot.ts";
import { type FilterOptions, VersionFilter } from "./version-filter.ts";
import { NEAR_STEPS } from "./versions.ts";

export interface WalkOptions extends FilterOptions {
  /** The walk skips the known ranges, and adds those that it finds. It then never moves back. */
  readonly emptyRanges?: ScanRanges | undefined;
}

export class VersionWalk {
  readonly filter: VersionFilter;
  readonly pairs: Pairs;
  /** The bound of the unread entries: the lower one, or descending the exclusive upper one. */
  position: Key;
  /** Descending: the next key has many records, of which those before this one decide nothing. */
  inside: Key | undefined = undefined;
  readonly #reader: MvccReader;
  readonly #range: KeyRange;
  readonly #budget: ReadBudget;
  readonly #descending: boolean;
  readonly #refusesNewer: boolean;
  readonly #skipping: Skipping | undefined;
  readonly #finder: Skipping | undefined;
  #cursor: Entries | undefined;
  /** Whether the cursor can go on without a seek to `position`. */
  #isPlaced = false;
  /** Descending: the entries of the current key, oldest first. */
  readonly #storedKeys: Key[] = [];
  readonly #entries: Entry[] = [];

  /** `range` is of encoded keys, and the walk begins at one end of it. */
  constructor(
    reader: MvccReader,
    snapshot: Snapshot,
    options: WalkOptions,
    range: KeyRange,
    budget: ReadBudget,
  ) {
    const { descending, emptyRanges, changedAfter } = options;
    const { readTs } = snapshot;
    this.#reader = reader;
    this.#range = range;
    this.#budget = budget;
    this.#descending = descending;
    this.#refusesNewer = snapshot.isolation === IsolationLevel.RCCheckTS;
    // At `MAX_TIMESTAMP`, expiry depends on the store's clock.
    if (emptyRanges !== undefined && readTs !== MAX_TIMESTAMP) {
      // A scan for changes must find the deletes since `changedAfter`.
      const since = changedAfter && changedAfter < readTs ? changedAfter : readTs;
      this.#skipping = new Skipping(emptyRanges, since, budget, descending);
    }
    // A scan for changes leaves out unchanged values, so it cannot tell where there are none.
    this.#finder = changedAfter ? undefined : this.#skipping;
    this.filter = new VersionFilter(reader, snapshot, options, budget, this.#finder);
    this.pairs = this.filter.pairs;
    this.position = descending ? range.end : range.start;
  }

  /** Continues at `position`, which may be anywhere within the range. */
  moveTo(position: Key): void {
    const cursor = this.#cursor;
    this.#isPlaced &&=
      !this.#descending && position >= this.position && (!cursor!.valid || cursor!.key >= position);
    this.position = position;
    this.inside = undefined;
    this.filter.reset();
  }

  /** Returns a function that moves back to here, after reads that have lacked a block. */
  mark(): () => void {
    const { position, inside, filter } = this;
    const { records } = filter;
    return () => {
      this.#cursor = undefined;
      this.#isPlaced = false;
      this.moveTo(position);
      this.inside = inside;
      filter.records = records;
    };
  }

  /** Adds to the batch the pairs before `bound`. False if the batch has ended earlier. */
  readTo(bound: Key): boolean {
    this.#finder?.beginAt(this.position);
    const hasArrived = this.#readSkipping(bound) && this.filter.conflict === undefined;
    if (this.#reader.damage === undefined) this.#finder?.endAt(this.position, this.pairs);
    return hasArrived;
  }

  /** Reads from one known empty range to the next. */
  #readSkipping(bound: Key): boolean {
    for (;;) {
      const skipped = this.#skipping?.skip(this.position) ?? this.position;
      if (skipped !== this.position) {
        const isBeyond = this.#descending ? skipped <= bound : bound !== "" && skipped >= bound;
        this.position = isBeyond ? bound : skipped;
        this.#isPlaced = false;
        if (isBeyond) return true;
      }
      const stop = this.#skipping?.nextStop(bound) ?? bound;
      if (!(this.#descending ? this.#readDown(stop) : this.#readUp(stop))) return false;
      if (stop === bound) return true;
      if (!this.filter.hasRoom) return false;
    }
  }

  /** The seek does not count towards the batch, so that a batch of any size advances. */
  #placedCursor(): Entries {
    const { start: lower, end: upper } = this.#range;
    const cursor = (this.#cursor ??= this.#reader.view.entries("write", { lower, upper }));
    if (this.#isPlaced) return cursor;
    this.#isPlaced = true;
    this.filter.chargeApart(LOOKUP_WORK);
    if (this.#descending) cursor.seekBefore(this.position);
    else cursor.seek(this.position);
    return cursor;
  }

  #readUp(bound: Key): boolean {
    const { filter } = this;
    const cursor = this.#placedCursor();
    while (isBelow(cursor, bound) && filter.hasRoom) this.#drain(cursor, bound);
    const hasArrived = !isBelow(cursor, bound);
    const { decidedKey } = filter;
    if (decidedKey !== undefined) this.#advanceTo(afterVersions(decidedKey));
    if (hasArrived && bound !== EMPTY_KEY) this.#advanceTo(bound);
    else if (hasArrived && filter.isRecord)
      this.#advanceTo(afterVersions(keyOfVersion(filter.storedKey)));
    else if (!hasArrived && decidedKey === undefined) {
      // Positions between two keys give empty ranges that can be joined, so they are preferred.
      const { key } = cursor;
      const whole = isRecordKey("write", key) ? keyOfVersion(key) : key;
      this.position = whole > this.position ? whole : key;
    }
    return hasArrived;
  }

  #advanceTo(position: Key): void {
    if (position > this.position) this.position = position;
  }

  #drain(cursor: Entries, bound: Key): void {
    this.#budget.used += ENTRY_WORK;
    cursor.drain(this.filter, bound);
    const target = this.filter.takeSeek();
    if (target === undefined || !cursor.valid || cursor.key >= target) return;
    this.#budget.used += LOOKUP_WORK;
    cursor.seek(target);
  }

  /** Reads whole keys, also if `bound` lies among the versions of one. */
  #readDown(bound: Key): boolean {
    const { filter } = this;
    const cursor = this.#placedCursor();
    while (cursor.valid && cursor.key >= bound) {
      if (!filter.hasRoom) return false;
      const stored = cursor.key;
      filter.nextKey();
      filter.setKey(stored);
      if (!filter.isRecord) {
        filter.acceptValue(cursor.entry);
        this.#stepDown(cursor);
        this.position = stored;
        continue;
      }
      const key = keyOfVersion(stored);
      const isResumed = this.inside !== undefined && hasPrefix(this.inside, key);
      if (isResumed || !this.#readFew(cursor, key)) {
        if (!this.#readMany(cursor, key, isResumed ? this.inside! : key)) return false;
      }
      this.position = key;
    }
    if (this.position === EMPTY_KEY || bound < this.position) this.position = bound;
    return true;
  }

  /**
   * The cursor meets the oldest record of `key` first, and a change of its direction is expensive.
   * So it collects the records, which the filter then gets newest first. False if there are many.
   */
  #readFew(cursor: Entries, key: Key): boolean {
    const { filter } = this;
    const [storedKeys, entries] = [this.#storedKeys, this.#entries];
    const least = key < this.#range.start ? this.#range.start : key;
    let count = 0;
    do {
      if (count === NEAR_STEPS) return false;
      if (this.#isRefusedAt(cursor)) return true;
      storedKeys[count] = cursor.key;
      entries[count++] = cursor.entry;
      this.#stepDown(cursor);
    } while (cursor.valid && cursor.key >= least);
    // Most keys have one record, whose key the filter has already.
    if (count === 1) {
      filter.acceptValue(entries[0]!);
      return true;
    }
    while (count-- > 0 && !filter.isDecided)
      filter.acceptEntry(storedKeys[count]!, entries[count]!);
    filter.records += count + 1;
    return true;
  }

  /**
   * As in TiKV, the refusal of an RCCheckTS read names the first newer record that its steps meet.
   */
  #isRefusedAt(cursor: Entries): boolean {
    const { filter } = this;
    if (!this.#refusesNewer || cursor.entry === TOMBSTONE) return false;
    filter.setKey(cursor.key);
    if (filter.isRecord && filter.isNewer) filter.acceptValue(cursor.entry);
    return filter.conflict !== undefined;
  }

  /** Reads the records of `key` upwards from `from`. False if the batch ends among them. */
  #readMany(cursor: Entries, key: Key, from: Key): boolean {
    const { filter } = this;
    // The cursor lacks the tables outside its range, which may hide entries of the others.
    const { start, end } = within({ start: from, end: afterVersions(key) }, this.#range);
    this.#budget.used += LOOKUP_WORK;
    // The newer records before `from` are not known any more.
    if (from !== key) this.#finder?.beginAt(key);
    cursor.seek(start);
    while (isBelow(cursor, end)) {
      this.#drain(cursor, end);
      if (filter.isDecided || filter.conflict !== undefined) break;
      if (filter.hasRoom || !isBelow(cursor, end)) continue;
      this.inside = cursor.key;
      this.#isPlaced = false;
      if (this.position === EMPTY_KEY || end < this.position) this.position = end;
      return false;
    }
    this.inside = undefined;
    this.#budget.used += LOOKUP_WORK;
    cursor.seekBefore(key);
    return true;
  }

  #stepDown(cursor: Entries): void {
    this.#budget.used += ENTRY_WORK;
    cursor.previous();
  }
}

const isBelow = (cursor: Entries, bound: Key): boolean =>
  cursor.valid && (bound === EMPTY_KEY || cursor.key < bound);
