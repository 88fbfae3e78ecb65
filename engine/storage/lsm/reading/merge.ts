/**
 * The merging iterator: for each key, the entry of the newest source that has one, in either
 * direction. It seeks past ranges that a newer range tombstone covers, instead of stepping through
 * them.
 *
 * The current source (`ahead`) stays outside the heap. While it remains current, a step costs one
 * step of that source and one comparison.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY, type Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import { type Entry, type EntryCursor, type Sink, TOMBSTONE } from "../../table/types.ts";
import { RangeTombstoneFinder } from "../range-tombstones.ts";
import { ENTRY_WORK, type ReadBudget } from "../../read-budget.ts";
import { drainCursor } from "./source.ts";

/** One source of a merge, and the union of the range tombstones of all that are newer. */
export interface MergeInput {
  readonly cursor: EntryCursor;
  readonly hidden: readonly KeyRange[];
}

export class MergeCursor implements EntryCursor {
  private readonly sources: readonly Source[];
  /** The valid sources other than `ahead`, as a binary heap. */
  private readonly heap: Source[] = [];
  /** The source of the current entry. */
  private ahead: Source | undefined;
  /**
   * Going forward, each source is at its first visible key >= the current one, and the least is
   * `ahead`. Going backward, each is at its last key <= the current one, and the greatest is
   * `ahead`. The newest source wins a tie.
   */
  private forward = true;
  /** After `next`: the previous key. No source has an entry between it and `key`. */
  private left: Key | undefined;
  private readonly budget: ReadBudget | undefined;

  /** Newest first. `budget` is charged for entries that newer ones shadow. */
  constructor(inputs: readonly MergeInput[], budget?: ReadBudget) {
    this.budget = budget;
    this.sources = inputs.map((input, age) => new Source(input, age));
  }

  get valid(): boolean {
    return this.ahead !== undefined;
  }

  get key(): Key {
    return this.ahead!.key;
  }

  get entry(): Entry {
    return this.ahead!.cursor.entry;
  }

  seek(key: Key): void {
    // A transactional scan seeks the visible version of each key, which is mostly the newest.
    const { left, ahead } = this;
    if (left !== undefined && ahead !== undefined && left < key && key <= ahead.key) return;
    this.left = undefined;
    this.forward = true;
    for (const source of this.sources) source.seek(key);
    this.ahead = this.gather(undefined);
  }

  seekBefore(key: Key): void {
    this.left = undefined;
    this.forward = false;
    for (const source of this.sources) source.seekBefore(key);
    this.ahead = this.gather(undefined);
  }

  next(): void {
    const { ahead } = this;
    assert(ahead !== undefined, "only a valid cursor moves");
    if (!this.forward) this.turn(ahead, true);
    this.left = ahead.key;
    this.pass(ahead.key);
    ahead.next();
    this.settle(ahead);
  }

  previous(): void {
    const { ahead } = this;
    assert(ahead !== undefined, "only a valid cursor moves");
    if (this.forward) this.turn(ahead, false);
    this.left = undefined;
    this.pass(ahead.key);
    ahead.previous();
    this.settle(ahead);
  }

  /** Drains the source that is ahead, up to the key of the next one. */
  drain(sink: Sink, bound: Key): void {
    const { ahead } = this;
    assert(ahead !== undefined && this.forward, "only a valid forward cursor is drained");
    this.left = undefined;
    this.pass(ahead.key);
    ahead.drain(sink, lesserBound(bound, this.heap[0]?.key));
    this.settle(ahead);
  }

  /** Reverses the direction: moves the other sources to the other side of the current key. */
  private turn(ahead: Source, forward: boolean): void {
    this.forward = forward;
    for (const source of this.sources) {
      if (source !== ahead) source.turn(ahead.key, forward);
    }
    this.gather(ahead);
  }

  /** Rebuilds the heap without `ahead`. If `ahead` is undefined, pops the first source as it. */
  private gather(ahead: Source | undefined): Source | undefined {
    const { heap, sources } = this;
    heap.length = 0;
    for (const source of sources) {
      // A pending source invalidates the merge, and further steps would read blocks needlessly.
      if (!source.valid && source.cursor.isPending === true) return undefined;
      if (source.valid && source !== ahead) heap.push(source);
    }
    for (let i = (heap.length >>> 1) - 1; i >= 0; i--) this.sink(i);
    return ahead ?? this.pop();
  }

  /** Advances the older sources that are at `key`. */
  private pass(key: Key): void {
    const { heap, forward } = this;
    for (let top = heap[0]; top !== undefined && top.key === key; top = heap[0]) {
      if (this.budget !== undefined) {
        const { entry } = top.cursor;
        this.budget.used += ENTRY_WORK + (entry === TOMBSTONE ? 0 : entry.length);
      }
      if (forward) top.next();
      else top.previous();
      if (top.valid) this.sink(0);
      else this.pop();
    }
  }

  /** Selects the current source after `ahead` has moved. */
  private settle(ahead: Source): void {
    const { heap } = this;
    const top = heap[0];
    if (!ahead.valid) {
      this.ahead = ahead.cursor.isPending === true ? undefined : this.pop();
    } else if (top !== undefined && this.isBefore(top, ahead)) {
      heap[0] = ahead;
      this.sink(0);
      this.ahead = top;
    }
  }

  private pop(): Source | undefined {
    const { heap } = this;
    const top = heap[0];
    const last = heap.pop();
    if (last !== undefined && last !== top) {
      heap[0] = last;
      this.sink(0);
    }
    return top;
  }

  private sink(from: number): void {
    const { heap } = this;
    const { length } = heap;
    const source = heap[from]!;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= length) break;
      if (child + 1 < length && this.isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!this.isBefore(heap[child]!, source)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = source;
  }

  private isBefore(a: Source, b: Source): boolean {
    const less = a.key < b.key;
    if (this.forward) return less || (a.age < b.age && a.key === b.key);
    return !less && (a.age < b.age || a.key !== b.key);
  }
}

const lesserBound = (bound: Key, key: Key | undefined): Key =>
  key !== undefined && (bound === EMPTY_KEY || key < bound) ? key : bound;

/** A source's cursor without the entries under newer range tombstones. It caches its key. */
class Source {
  readonly cursor: EntryCursor;
  /** 0 for the newest source. */
  readonly age: number;
  valid = false;
  key: Key = EMPTY_KEY;
  private readonly hidden: RangeTombstoneFinder | undefined;
  private readonly hiddenRanges: readonly KeyRange[];

  constructor({ cursor, hidden }: MergeInput, age: number) {
    this.cursor = cursor;
    this.age = age;
    this.hiddenRanges = hidden;
    this.hidden = hidden.length === 0 ? undefined : new RangeTombstoneFinder(hidden);
  }

  /** Never seeks into a range under a range tombstone, because its blocks may be corrupt. */
  seek(key: Key): void {
    const tombstone = this.hidden?.covering(key);
    this.valid = false;
    if (tombstone?.end === EMPTY_KEY) return;
    this.cursor.seek(tombstone?.end ?? key);
    this.settleForward();
  }

  seekBefore(key: Key): void {
    const tombstone = this.hidden?.coveringBefore(key);
    this.valid = false;
    if (tombstone?.start === EMPTY_KEY) return;
    this.cursor.seekBefore(tombstone?.start ?? key);
    this.settleBackward();
  }

  next(): void {
    assert(this.valid, "only a valid source moves forward");
    this.cursor.next();
    this.settleForward();
  }

  previous(): void {
    assert(this.valid, "only a valid source moves backward");
    this.cursor.previous();
    this.settleBackward();
  }

  drain(sink: Sink, bound: Key): void {
    assert(this.valid, "only a valid source is drained");
    const nextHidden = this.hiddenRanges.find(({ start }) => start > this.key);
    drainCursor(this.cursor, sink, lesserBound(bound, nextHidden?.start));
    this.settleForward();
  }

  /**
   * Reverses the direction at `key`. Turning backward, it moves from the first key >= `key` to the
   * last one before it. Turning forward, it moves from the last key <= `key` to the next one; an
   * exhausted source seeks `key`.
   */
  turn(key: Key, forward: boolean): void {
    if (forward) {
      if (this.valid) this.next();
      else this.seek(key);
    } else if (this.valid) {
      this.previous();
    } else if (key === EMPTY_KEY) {
      this.valid = false;
    } else {
      this.seekBefore(key);
    }
  }

  private settleForward(): void {
    const { cursor, hidden } = this;
    while (cursor.valid) {
      this.key = cursor.key;
      const tombstone = hidden?.covering(this.key);
      if (tombstone === undefined) {
        this.valid = true;
        return;
      }
      if (tombstone.end === EMPTY_KEY) break;
      cursor.seek(tombstone.end);
    }
    this.valid = false;
  }

  private settleBackward(): void {
    const { cursor, hidden } = this;
    while (cursor.valid) {
      this.key = cursor.key;
      const tombstone = hidden?.covering(this.key);
      if (tombstone === undefined) {
        this.valid = true;
        return;
      }
      if (tombstone.start === EMPTY_KEY) break;
      cursor.seekBefore(tombstone.start);
    }
    this.valid = false;
  }
}
