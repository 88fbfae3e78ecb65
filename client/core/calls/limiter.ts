/** Bounds the work in progress for each id, such as a region, a store or a key. */
import type { Backoff } from "./backoff.ts";
import { Ending } from "./signals.ts";

/** A place in a queue. It is aborted when it gets its permit. */
export class Waiter extends Ending {
  /** A queue is a ring, because waiters join it at both ends and leave it anywhere. */
  previous: Waiter = this;
  next: Waiter = this;

  /** Leaves the queue. A permit that it has got must still be released. */
  leave(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this.next = this;
  }
}

interface Usage {
  taken: number;
  /**
   * The head of the ring of waiters: its `next` is the first waiter, and its `previous` the last.
   */
  head: Waiter | undefined;
}

export class Limiter<Id = number> {
  readonly #limit: number;
  /** The ids with work in progress. */
  readonly #usages = new Map<Id, Usage>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  get isIdle(): boolean {
    return this.#usages.size === 0;
  }

  taken(id: Id): number {
    return this.#usages.get(id)?.taken ?? 0;
  }

  /** Takes a permit, or else returns a place at that end of the queue. */
  enter(id: Id, place: "first" | "last" = "last"): Waiter | undefined {
    let usage = this.#usages.get(id);
    if (usage === undefined) this.#usages.set(id, (usage = { taken: 0, head: undefined }));
    if (usage.taken < this.#limit) {
      usage.taken += 1;
      return undefined;
    }
    const head = (usage.head ??= new Waiter());
    const waiter = new Waiter();
    waiter.previous = place === "first" ? head : head.previous;
    waiter.next = waiter.previous.next;
    waiter.previous.next = waiter;
    waiter.next.previous = waiter;
    return waiter;
  }

  /**
   * Takes a permit for an operation, whose timeout names `cause`. Returns a promise only if it has
   * to wait.
   */
  take(backoff: Backoff, id: Id, cause: string): Promise<void> | undefined {
    const waiter = this.enter(id);
    return waiter && awaitPermit(waiter, backoff, cause);
  }

  /** Passes the permit on. */
  release(id: Id): void {
    const usage = this.#usages.get(id)!;
    usage.taken -= 1;
    this.#wake(usage);
    if (usage.taken === 0) this.#usages.delete(id);
  }

  #wake(usage: Usage): void {
    while (usage.taken < this.#limit && usage.head?.next !== usage.head) {
      const waiter = usage.head!.next;
      usage.taken += 1;
      waiter.leave();
      waiter.abort();
    }
  }
}

/** The cause of a timeout in a queue. */
export const waitedBehind = (count: number, calls: string): string =>
  `the call waited because the client had ${count} ${calls} in progress`;

async function awaitPermit(waiter: Waiter, backoff: Backoff, cause: string): Promise<void> {
  backoff.noteFailure(cause);
  await backoff.waitFor(waiter);
  waiter.leave();
  if (!waiter.aborted) backoff.giveUp();
}
