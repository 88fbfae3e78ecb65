/** The waiting requests of one connection at one priority, and the work that it has been given. */
import { assert } from "../../base/assert.ts";
import type { Kind } from "../../protocol/cost.ts";
import type { Entry } from "./entry.ts";
import { hasBegun, LARGE_WORK } from "./request-cost.ts";

/** The objects of a waiting request take about this much memory, beside its keys and values. */
export const ENTRY_BYTES = 1024;

/** Sums over waiting requests. */
export class Waiting {
  count = 0;
  work = 0;
  bytes = 0;

  add({ cost }: Entry, sign: 1 | -1): void {
    this.count += sign;
    this.work += sign * cost.work;
    this.bytes += sign * (ENTRY_BYTES + cost.bytes);
    assert(this.count > 0 || this.bytes === 0, "an empty queue holds no memory");
  }
}

/** The entry at `first` waits. The earlier ones have left, and some of the later ones may have. */
interface List {
  entries: (Entry | undefined)[];
  first: number;
}

export class Flow {
  /** The flow's share of a busy store, relative to a flow of normal priority. */
  readonly weight: number;
  readonly waiting: Waiting = new Waiting();
  /** The flow's virtual time: the work that it has started, divided by its weight. */
  used = 0;
  /** The mean work of its recent scans, and the number of its running ones. */
  scanWork: number = LARGE_WORK;
  scans = 0;
  /** When it last started bulk work, and the latest end of the pause after that. */
  bulkAtMs: number = -Infinity;
  pausedUntilMs: number = -Infinity;
  /** The latest overload in which the caller of one of its raw writes has given up. */
  missedIn = -1;
  readonly #total: Waiting;
  /** No list is empty. */
  readonly #lists = new Map<Kind, List>();

  constructor(weight: number, total: Waiting) {
    this.weight = weight;
    this.#total = total;
  }

  add(entry: Entry, at: "first" | "last"): void {
    const list = this.#lists.get(entry.cost.kind);
    if (list === undefined) this.#lists.set(entry.cost.kind, { entries: [entry], first: 0 });
    else if (at === "last") list.entries.push(entry);
    else list.entries.splice(list.first, 0, entry);
    this.#count(entry, 1);
  }

  /** The most urgent request that is the first of its kind and passes `test`. */
  next(test: (entry: Entry) => boolean): Entry | undefined {
    let best: Entry | undefined;
    for (const { entries, first } of this.#lists.values()) {
      const entry = entries[first]!;
      if ((best === undefined || compare(entry, best) < 0) && test(entry)) best = entry;
    }
    return best;
  }

  take(entry: Entry): void {
    this.#count(entry, -1);
    const list = this.#lists.get(entry.cost.kind)!;
    while (list.entries[list.first]?.isWaiting === false) list.entries[list.first++] = undefined;
    if (list.first === list.entries.length) this.#lists.delete(entry.cost.kind);
  }

  /** The waiting requests, in no order. */
  entries(): Entry[] {
    const all = [...this.#lists.values()].flatMap(({ entries }) => entries);
    return all.filter((entry) => entry?.isWaiting === true) as Entry[];
  }

  /** Removes the requests that fail `test`. */
  retain(test: (entry: Entry) => boolean): void {
    for (const [kind, list] of this.#lists) {
      const kept: Entry[] = [];
      for (const entry of list.entries) {
        if (entry?.isWaiting !== true) continue;
        if (test(entry)) kept.push(entry);
        else this.#count(entry, -1);
      }
      list.entries = kept;
      list.first = 0;
      if (kept.length === 0) this.#lists.delete(kind);
    }
  }

  /** Orders the requests by their ranks. Call it right after `retain`. */
  sort(): void {
    for (const [kind, { entries }] of this.#lists)
      if (kind !== "raw_write") entries.sort((a, b) => compare(a!, b!));
  }

  #count(entry: Entry, sign: 1 | -1): void {
    assert(entry.isWaiting === sign < 0, "a request enters and leaves its queue in turn");
    entry.isWaiting = sign > 0;
    if (sign > 0) entry.hold?.keep();
    else entry.hold?.release();
    this.waiting.add(entry, sign);
    this.#total.add(entry, sign);
  }
}

/** Work that has begun comes first, then the higher rank, then the earlier arrival. */
const compare = (a: Entry, b: Entry): number =>
  Number(hasBegun(b.cost.kind)) - Number(hasBegun(a.cost.kind)) ||
  b.rank - a.rank ||
  a.sequence - b.sequence;
