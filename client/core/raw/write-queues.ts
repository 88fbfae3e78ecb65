/**
 * The order of a client's raw writes in one column family. A write gets its place when it is
 * called, and starts when the earlier writes of its key have ended. So no wait, retry or route can
 * let it pass one of them. Range deletions do not wait for each other, because they commute.
 */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import * as intervals from "../../../engine/base/interval-tree.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";

const WAITED = "the call waited for the client's earlier write of a key";

export interface Queued {
  /** Places ascend in the order of the calls. */
  readonly place: number;
  readonly backoff: Backoff;
}

/** The writes of one key. The queue exists only while one of them has not ended. */
export interface KeyQueue<W> {
  readonly key: Key;
  /** The write in progress. */
  running: Queued | undefined;
  /** In the order of their places. They stay here until they have an outcome. */
  waiting: Set<W> | undefined;
  /** The range deletion that the first of them waits for. */
  blocker: RangeDeletion<W> | undefined;
  /** Wakes the range deletions that wait for this key. */
  advanced: Ending | undefined;
}

interface RangeDeletion<W> extends Queued {
  /** The keys before it are deleted already. */
  next: Key;
  readonly blocked: Set<KeyQueue<W>>;
}

/**
 * Starts the first of `writes`, or several, after `previous`. It must call `release` when they have
 * ended.
 */
type Start<W> = (queue: KeyQueue<W>, writes: readonly W[], previous?: Backoff) => Backoff;

export class WriteQueues<W extends Queued> {
  readonly #start: Start<W>;
  readonly #count: { queuedRawWrites: number };
  readonly #keys = new Map<Key, KeyQueue<W>>();
  #sorted = tree.edit(tree.empty<KeyQueue<W>>());
  /** The queues that are not in `#sorted` yet. Only a range deletion needs them there. */
  readonly #unsorted = new Set<KeyQueue<W>>();
  #intervals: intervals.IntervalTree;
  readonly #ranges = new Map<number, RangeDeletion<W>>();
  /** The ranges that are not in `#intervals` yet. Only a write of a key needs them there. */
  readonly #unindexed = new Set<intervals.Interval>();
  #lastPlace = 0;

  constructor(start: Start<W>, count: { queuedRawWrites: number }) {
    this.#start = start;
    this.#count = count;
  }

  nextPlace(): number {
    return ++this.#lastPlace;
  }

  /** Lets `write` start now, and returns what it must release. Undefined if it has to wait. */
  hold(key: Key, write: Queued): KeyQueue<W> | undefined {
    if (this.#keys.get(key) !== undefined) return undefined;
    if (this.#rangesAt(key).length > 0) return undefined;
    return this.#open(key, write);
  }

  release(queue: KeyQueue<W>): void {
    const { running } = queue;
    assert(running !== undefined, "a key is released once");
    queue.running = undefined;
    this.#advance(queue, running.backoff);
  }

  /** Adds a write for which `hold` has failed. */
  add(key: Key, write: W): KeyQueue<W> {
    const queue = this.#keys.get(key) ?? this.#open(key, undefined);
    (queue.waiting ??= new Set()).add(write);
    if (queue.blocker === undefined) this.#advance(queue);
    return queue;
  }

  /** Removes a write whose caller has stopped waiting. */
  remove(queue: KeyQueue<W>, write: W): void {
    if (queue.waiting?.delete(write) === true) this.#advance(queue);
  }

  /** Runs `work` after the earlier writes in `range`. It reports how far it has deleted. */
  async deleteRange(
    backoff: Backoff,
    { start, end }: KeyRange,
    work: (onDeleted: (until: Key) => void) => Promise<void>,
  ): Promise<void> {
    const place = this.nextPlace();
    const interval = { start, end, id: place };
    const range: RangeDeletion<W> = { place, backoff, next: start, blocked: new Set() };
    this.#unindexed.add(interval);
    this.#ranges.set(place, range);
    this.#count.queuedRawWrites += 1;
    try {
      let queue = this.#firstBefore(place, start, end);
      for (; queue !== undefined; queue = this.#firstBefore(place, queue.key, end)) {
        const advanced = (queue.advanced ??= new Ending());
        await backoff.waitFor(advanced);
        if (advanced.aborted) continue;
        backoff.noteFailure(causeOfWait(queue));
        backoff.giveUp();
      }
      await work((until) => {
        range.next = until;
        for (const blocked of range.blocked) if (blocked.key < until) this.#advance(blocked);
      });
    } finally {
      if (!this.#unindexed.delete(interval))
        this.#intervals = intervals.remove(this.#intervals, interval);
      this.#ranges.delete(place);
      this.#count.queuedRawWrites -= 1;
      for (const blocked of range.blocked) this.#advance(blocked);
    }
  }

  #open(key: Key, running: Queued | undefined): KeyQueue<W> {
    const queue = { key, running, waiting: undefined, blocker: undefined, advanced: undefined };
    this.#keys.set(key, queue);
    this.#unsorted.add(queue);
    this.#count.queuedRawWrites += 1;
    return queue;
  }

  /** Starts the writes that wait for nothing any more, or drops an empty queue. */
  #advance(queue: KeyQueue<W>, previous?: Backoff): void {
    if (queue.running !== undefined) return;
    queue.advanced?.abort();
    queue.advanced = undefined;
    queue.blocker?.blocked.delete(queue);
    queue.blocker = undefined;
    const ranges = queue.waiting === undefined ? [] : this.#rangesAt(queue.key);
    const limit = ranges.reduce((least, { place }) => Math.min(least, place), Infinity);
    const ready: W[] = [];
    for (const write of queue.waiting ?? []) {
      if (write.backoff.hasEnded) queue.waiting!.delete(write);
      else if (write.place < limit) ready.push(write);
      else if (ready.length > 0) break;
      else return block(queue, ranges, write.place);
    }
    if (ready.length > 0) {
      queue.running = { place: ready[0]!.place, backoff: this.#start(queue, ready, previous) };
    } else {
      assert(this.#keys.get(queue.key) === queue, "a key has one queue");
      this.#keys.delete(queue.key);
      if (!this.#unsorted.delete(queue)) this.#sorted.remove(queue.key);
      this.#count.queuedRawWrites -= 1;
    }
  }

  /** The range deletions that have yet to delete `key`. */
  #rangesAt(key: Key): RangeDeletion<W>[] {
    const found: RangeDeletion<W>[] = [];
    if (this.#ranges.size === 0) return found;
    for (const one of this.#unindexed) this.#intervals = intervals.insert(this.#intervals, one);
    this.#unindexed.clear();
    intervals.forEachOverlapping(this.#intervals, { start: key, end: keyAfter(key) }, (place) => {
      const range = this.#ranges.get(place)!;
      if (key >= range.next) found.push(range);
    });
    return found;
  }

  /** The first key in [start, end) that has a write before `place`. */
  #firstBefore(place: number, start: Key, end: Key): KeyQueue<W> | undefined {
    for (const queue of this.#unsorted) this.#sorted.set(queue.key, queue);
    this.#unsorted.clear();
    const keys = this.#sorted.done();
    this.#sorted = tree.edit(keys);
    for (const cursor = tree.seek(keys, start); cursor.valid; cursor.next()) {
      const queue = cursor.value;
      if (end !== EMPTY_KEY && queue.key >= end) break;
      const first = queue.running ?? queue.waiting!.values().next().value!;
      if (first.place < place) return queue;
    }
    return undefined;
  }
}

/** The latest of the deletions before `place` probably ends last, so it saves the most checks. */
function block<W>(queue: KeyQueue<W>, ranges: readonly RangeDeletion<W>[], place: number): void {
  queue.blocker = ranges
    .filter((range) => range.place < place)
    .reduce((latest, range) => (range.place > latest.place ? range : latest));
  queue.blocker.blocked.add(queue);
}

/** What the timeout of a waiting write names. */
export const causeOfWait = <W>({ running, blocker }: KeyQueue<W>): string =>
  (running ?? blocker)?.backoff.lastFailure || WAITED;
