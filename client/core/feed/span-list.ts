/**
 * The spans into which a feed divides its range. A feed may have hundreds of thousands, and asks
 * after every message for their least resolved ts and their next retry. Neither visits all spans.
 */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { Heap } from "../../../engine/base/heap.ts";

export interface ListedSpan<Subscription> extends KeyRange {
  /** Only `SpanList` may change this field and `retryAtMs`. Its `SpanGroup` may be ahead. */
  resolvedTs: Timestamp;
  subscription: Subscription | undefined;
  /** Subscriptions that have ended since `resolvedTs` last advanced. */
  failures: number;
  retryAtMs: number;
}

/** Spans that advance together. They count as one, and only `SpanList` may change the fields. */
export interface SpanGroup {
  resolvedTs: Timestamp;
  size: number;
}

export class SpanList<Subscription> {
  /** The spans in key order. They cover the range exactly. */
  readonly all: ListedSpan<Subscription>[];
  /** The number of spans at each resolved ts. A store resolves most of its regions to the same. */
  readonly #counts = new Map<Timestamp, number>();
  readonly #groups = new Map<ListedSpan<Subscription>, SpanGroup>();
  /** The least key of `#counts`, or undefined if it must be searched again. */
  #least: Timestamp | undefined;
  /** The spans without a subscription, except those in `#due`. */
  readonly #waiting = new Heap<ListedSpan<Subscription>>((a, b) => a.retryAtMs < b.retryAtMs);
  /** The spans that were last found due, in descending key order. */
  #due: ListedSpan<Subscription>[] = [];

  constructor({ start, end }: KeyRange, resolvedTs: Timestamp) {
    const retryAtMs = Number.NEGATIVE_INFINITY;
    const span = { start, end, resolvedTs, subscription: undefined, failures: 0, retryAtMs };
    this.all = [span];
    this.#waiting.set(span);
    this.#count(resolvedTs, 1);
  }

  /** The least resolved ts of all spans. */
  get resolvedTs(): Timestamp {
    this.#least ??= [...this.#counts.keys()].reduce((least, ts) => (ts < least ? ts : least));
    return this.#least;
  }

  /** The time from which `nextDue` returns a span. It is infinite if all are subscribed. */
  get retryAtMs(): number {
    if (this.#due.length > 0) return Number.NEGATIVE_INFINITY;
    return this.#waiting.first?.retryAtMs ?? Number.POSITIVE_INFINITY;
  }

  /** The number of spans that are due or have the least resolved ts. A span may count twice. */
  get outstanding(): number {
    return this.#due.length + this.#counts.get(this.resolvedTs)!;
  }

  /** True until the first subscription has been attempted for every part of the range. */
  get hasUntriedKeys(): boolean {
    const last = this.all.at(-1)!;
    return last.retryAtMs === Number.NEGATIVE_INFINITY && last.subscription === undefined;
  }

  resolvedTsOf(span: ListedSpan<Subscription>): Timestamp {
    return (this.#groups.get(span) ?? span).resolvedTs;
  }

  /** The span must be subscribed, and have the resolved ts of the group. */
  join(span: ListedSpan<Subscription>, group: SpanGroup): void {
    this.#groups.set(span, group);
    if ((group.size += 1) > 1) this.#count(group.resolvedTs, -1);
  }

  /** The span keeps the resolved ts of its group. False if it is in none. */
  leave(span: ListedSpan<Subscription>): boolean {
    const group = this.#groups.get(span);
    if (group === undefined) return false;
    this.#groups.delete(span);
    span.resolvedTs = group.resolvedTs;
    if ((group.size -= 1) > 0) this.#count(group.resolvedTs, 1);
    return true;
  }

  advanceGroup(group: SpanGroup, ts: Timestamp): void {
    if (ts <= group.resolvedTs) return;
    if (group.size > 0) {
      this.#count(ts, 1);
      this.#count(group.resolvedTs, -1);
    }
    group.resolvedTs = ts;
  }

  /** The span must be in no group. */
  setResolvedTs(span: ListedSpan<Subscription>, ts: Timestamp): void {
    this.#count(ts, 1);
    this.#count(span.resolvedTs, -1);
    span.resolvedTs = ts;
  }

  /** Lets a span without a subscription wait for its next attempt. */
  retryAt(span: ListedSpan<Subscription>, atMs: number): void {
    span.retryAtMs = atMs;
    this.#waiting.set(span);
  }

  /** Returns the next span to subscribe, and the same one again until it is passed to `fit`. */
  nextDue(nowMs: number): ListedSpan<Subscription> | undefined {
    if (this.#due.length === 0) {
      const waiting = this.#waiting;
      for (let span = waiting.first; span && span.retryAtMs <= nowMs; span = waiting.first) {
        waiting.delete(span);
        this.#due.push(span);
      }
      this.#due.sort((a, b) => (a.start < b.start ? 1 : -1));
    }
    return this.#due.at(-1);
  }

  /** Returns the first `limit` of the spans that `nextDue` is going to return. */
  peekDue(nowMs: number, limit: number): readonly ListedSpan<Subscription>[] {
    return this.nextDue(nowMs) === undefined ? [] : this.#due.slice(-limit).reverse();
  }

  /**
   * Replaces `first` by a span that is as long as its region and the waiting spans after it allow.
   * The caller must subscribe the result, or pass it to `retryAt`.
   */
  fit(first: ListedSpan<Subscription>, region: KeyRange): ListedSpan<Subscription> {
    const { all } = this;
    const at = this.#indexOf(first);
    let { resolvedTs } = first;
    let last = at;
    for (; within(all[last]!, region).end !== region.end; last++) {
      const next = all[last + 1];
      if (next === undefined || next.subscription !== undefined) break;
      if (next.resolvedTs < resolvedTs) ({ resolvedTs } = next);
    }
    const tail = all[last]!;
    const { end } = within(tail, region);
    const span = { ...first, end, resolvedTs };
    const rest = end === tail.end || end === EMPTY_KEY ? [] : [{ ...tail, start: end }];
    for (const added of [span, ...rest]) this.#count(added.resolvedTs, 1);
    let isTailDue = false;
    for (const replaced of all.splice(at, last - at + 1, span, ...rest)) {
      this.#count(replaced.resolvedTs, -1);
      this.#waiting.delete(replaced);
      if (this.#due.at(-1) !== replaced) continue;
      this.#due.pop();
      isTailDue = replaced === tail;
    }
    if (isTailDue) this.#due.push(...rest);
    else for (const added of rest) this.#waiting.set(added);
    return span;
  }

  #indexOf({ start }: KeyRange): number {
    let [low, high] = [0, this.all.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.all[middle]!.start < start) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #count(resolvedTs: Timestamp, change: 1 | -1): void {
    const before = this.#counts.get(resolvedTs) ?? 0;
    const after = before + change;
    if (after === 0) this.#counts.delete(resolvedTs);
    else this.#counts.set(resolvedTs, after);
    const isNewOrGone = before === 0 || after === 0;
    if (isNewOrGone && this.#least !== undefined && resolvedTs <= this.#least)
      this.#least = undefined;
  }
}
