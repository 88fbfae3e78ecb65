/**
 * Bounds the calls that one client has in progress at each region or store. Further calls wait in
 * the order of their arrival, each until its own deadline.
 */
import type { Backoff } from "./backoff.ts";
import { Ending } from "./signals.ts";

interface Usage {
  taken: number;
  queue: Queue | undefined;
}

interface Queue {
  readonly waiters: Set<Ending>;
  /** The iterator is kept, because a new one would have to skip all deleted entries again. */
  readonly oldest: Iterator<Ending, undefined>;
}

export class Permits {
  readonly #limit: number;
  readonly #cause: string;
  /** The regions or stores with calls in progress, by id. */
  readonly #usages = new Map<number, Usage>();

  /** The message of a timeout says that `count` such `calls` were in progress. */
  constructor(limit: number, calls: string, count: number = limit) {
    this.#limit = limit;
    this.#cause = `the call waited because the client had ${count} ${calls} in progress`;
  }

  /** Takes a permit. Returns a promise only if the caller has to wait for it. */
  take(backoff: Backoff, id: number): Promise<void> | undefined {
    const usage = this.#usages.get(id);
    if (usage === undefined) this.#usages.set(id, { taken: 1, queue: undefined });
    else if (usage.taken < this.#limit) usage.taken += 1;
    else return waitIn((usage.queue ??= emptyQueue()), backoff, this.#cause);
    return undefined;
  }

  taken(id: number): number {
    return this.#usages.get(id)?.taken ?? 0;
  }

  /** Passes the permit to the oldest waiter, if there is one. */
  release(id: number): void {
    const usage = this.#usages.get(id)!;
    const { queue } = usage;
    if (queue !== undefined && queue.waiters.size > 0) {
      const woken = queue.oldest.next().value!;
      queue.waiters.delete(woken);
      woken.abort();
    } else if (--usage.taken === 0) this.#usages.delete(id);
  }
}

function emptyQueue(): Queue {
  const waiters = new Set<Ending>();
  return { waiters, oldest: waiters.values() };
}

async function waitIn({ waiters }: Queue, backoff: Backoff, cause: string): Promise<void> {
  const woken = new Ending();
  waiters.add(woken);
  backoff.noteFailure(cause);
  await backoff.waitFor(woken);
  // A caller that is still listed was woken by its own deadline or signal.
  if (waiters.delete(woken)) backoff.giveUp();
}
