/** The keys of one raw call that wait for earlier writes. It keeps its own deadline and outcome. */
import type { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import { afterEffects, causedBy, ClientError } from "../errors.ts";
import type { Carrier } from "./carrier.ts";
import type { Change, Swap } from "./change.ts";
import { causeOfWait, type KeyQueue, type Queued, type WriteQueues } from "./write-queues.ts";

export interface QueuedWrite extends Queued {
  readonly call: QueuedCall;
  readonly change: Change;
  carrier: Carrier | undefined;
  /** False for a compare-and-swap that its carrier leaves out, as it expects another value. */
  isCarried: boolean;
}

export class QueuedCall {
  readonly cf: string;
  readonly isBatch: boolean;
  readonly #backoff: Backoff;
  readonly #queues: WriteQueues<QueuedWrite>;
  /** The writes without an outcome. */
  readonly #open = new Map<QueuedWrite, KeyQueue<QueuedWrite>>();
  readonly #ended = new Ending();
  #swap: Swap | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(queues: WriteQueues<QueuedWrite>, backoff: Backoff, cf: string, isBatch: boolean) {
    this.#queues = queues;
    this.#backoff = backoff;
    this.cf = cf;
    this.isBatch = isBatch;
  }

  add(place: number, change: Change): void {
    const write = {
      place,
      backoff: this.#backoff,
      call: this,
      change,
      carrier: undefined,
      isCarried: false,
    };
    this.#open.set(write, this.#queues.add(change.key, write));
  }

  succeed(write: QueuedWrite, { swapped, previous }: Swap): void {
    if (!this.#settle(write)) return;
    // Several callers may get the same value, and each may change its array.
    if (write.change.expected !== undefined)
      this.#swap = { swapped, previous: previous && new Uint8Array(previous) };
    if (this.#open.size === 0) this.#ended.abort();
  }

  fail(write: QueuedWrite, error: unknown): void {
    if (!this.#settle(write)) return;
    this.#failure ??= { error };
    this.#ended.abort();
  }

  /** Has a result only for a compare-and-swap. */
  async outcome(): Promise<Swap | undefined> {
    await this.#backoff.waitFor(this.#ended);
    if (this.#failure !== undefined) throw this.leave(this.#failure.error);
    const [first] = this.#open.values();
    if (first === undefined) return this.#swap;
    this.#backoff.noteFailure(causeOfWait(first));
    try {
      return this.#backoff.giveUp();
    } catch (error) {
      throw this.leave(error);
    }
  }

  /** Gives up the writes without an outcome. Returns `error` with what may still become of them. */
  leave(error: unknown): unknown {
    const carriers = new Set<Carrier>();
    let isSwap = false;
    for (const [write, queue] of this.#open) {
      const { carrier, change, isCarried } = write;
      this.#queues.remove(queue, write);
      carrier?.remove(write);
      if (carrier !== undefined && isCarried) carriers.add(carrier);
      isSwap = change.expected !== undefined;
    }
    this.#open.clear();
    let isCarriedOn = false;
    let maySwap = false;
    for (const carrier of carriers) {
      const { started, lacksBatch } = carrier.backoff.sent;
      // Between attempts without an effect, it is not too late to leave this write out.
      carrier.attempts.failed ||= !started && lacksBatch;
      isCarriedOn ||= carrier.goesOn;
      maySwap = isSwap && (isCarriedOn || started);
    }
    if (maySwap && error instanceof ClientError)
      return causedBy(this.#backoff.signal, new ClientError("undetermined", error.message));
    return isCarriedOn ? afterEffects(error) : error;
  }

  /** False if the caller has left. */
  #settle(write: QueuedWrite): boolean {
    this.#open.get(write)?.waiting!.delete(write);
    return this.#open.delete(write);
  }
}
