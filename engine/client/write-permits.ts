/**
 * Bounds the raw writes that one client has in progress in each region. Each takes a slot in the
 * region's record of applied writes, and a full record forgets the writes of other clients too.
 * Further writes wait here in the order of their arrival, each until its own deadline.
 */
import type { Backoff } from "./backoff.ts";
import { Ending } from "./signals.ts";

/** This is an eighth of a region's record (`region/applied-writes.ts`). */
export const MAX_WRITES_PER_REGION = 512;

interface Permits {
  taken: number;
  queue: Queue | undefined;
}

interface Queue {
  readonly waiters: Set<Ending>;
  /** The iterator is kept, because a new one would have to skip all deleted entries again. */
  readonly oldest: Iterator<Ending, undefined>;
}

export class WritePermits {
  /** The regions with writes in progress, by id. */
  readonly #regions = new Map<number, Permits>();

  /** Takes a permit. Returns a promise only if the caller has to wait for it. */
  take(backoff: Backoff, region: number): Promise<void> | undefined {
    const permits = this.#regions.get(region);
    if (permits === undefined) this.#regions.set(region, { taken: 1, queue: undefined });
    else if (permits.taken < MAX_WRITES_PER_REGION) permits.taken += 1;
    else return waitIn((permits.queue ??= emptyQueue()), backoff);
    return undefined;
  }

  /** Passes the permit to the oldest waiter, if there is one. */
  release(region: number): void {
    const permits = this.#regions.get(region)!;
    const { queue } = permits;
    if (queue !== undefined && queue.waiters.size > 0) {
      const woken = queue.oldest.next().value!;
      queue.waiters.delete(woken);
      woken.abort();
    } else if (--permits.taken === 0) this.#regions.delete(region);
  }
}

function emptyQueue(): Queue {
  const waiters = new Set<Ending>();
  return { waiters, oldest: waiters.values() };
}

const QUEUED = `the write waited for ${MAX_WRITES_PER_REGION} earlier writes of this client to its region`;

async function waitIn({ waiters }: Queue, backoff: Backoff): Promise<void> {
  const woken = new Ending();
  waiters.add(woken);
  backoff.noteFailure(QUEUED);
  await backoff.waitFor(woken);
  // A caller that is still listed was woken by its own deadline or signal.
  if (waiters.delete(woken)) backoff.giveUp();
}
