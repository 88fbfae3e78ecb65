/** When the requests of an admission queue run: for a network connection, and in one process. */
import { isRepeatableRead } from "../protocol/repeatable.ts";
import { responseBytes } from "../protocol/sizes.ts";
import type { AdmissionQueue, Gate } from "./admission.ts";
import type { Timers } from "./ports.ts";

const FIRST_ESTIMATE_BYTES = 256 << 10;
/**
 * The least estimate, which caps the requests that run at once. Smaller replies are never dropped.
 */
export const SMALL_BYTES: number = 16 << 10;
/** A connection may have this much of small replies unsent, whatever the others have. */
const RESERVE_BYTES = 8 * SMALL_BYTES;
/** After this long without a reply, running requests (lock waits, say) stop holding up others. */
const RECHECK_MS = 100;
const MAX_LOCAL_RUNNING = 256;

export interface ReplyChannel {
  /** `room` is how many more bytes may be unsent. It can be negative. */
  readonly outbox: { readonly room: number; readonly unsentBytes: number };
  /** Resumes the queue. The driver also does so whenever replies have left. */
  resume(): void;
}

/**
 * Back-pressure for requests whose replies can be far larger than they are. As many run at once as
 * the room for unsent bytes allows, judged by the recent replies.
 *
 * The estimate can be wrong. A large reply to a read that finds no room is dropped, and the read
 * runs again later. Its client is still waiting, so the later result is just as valid. A write
 * never runs twice.
 */
export class ConnectionGate implements Gate {
  readonly waitingText = "requests of this connection wait for earlier replies to be read";
  readonly #channel: ReplyChannel;
  readonly #timers: Timers;
  readonly #sizeOf: (response: unknown) => number;
  #estimate = FIRST_ESTIMATE_BYTES;
  #wasLastReplyLarge = false;
  #hasProgressed = false;
  #isRecheckDue = false;

  constructor(
    channel: ReplyChannel,
    timers: Timers,
    sizeOf: (response: unknown) => number = responseBytes,
  ) {
    this.#channel = channel;
    this.#timers = timers;
    this.#sizeOf = sizeOf;
  }

  limits(method: string, request: unknown): boolean {
    return (
      isRepeatableRead(method) ||
      method === "RawCompareAndSwap" ||
      (method === "KvPessimisticLock" && (request as { returnValues: boolean }).returnValues)
    );
  }

  isOpen(running: number): boolean {
    return running * this.#estimate < this.#channel.outbox.room;
  }

  /**
   * A read that has waited behind a large reply of its own connection is likely to be large too. It
   * waits for room, so that its work is not wasted.
   */
  hasReserveFor(method: string, running: number, hasWaited: boolean): boolean {
    if (!isRepeatableRead(method) || (hasWaited && this.#wasLastReplyLarge)) return false;
    return running * this.#estimate + this.#channel.outbox.unsentBytes < RESERVE_BYTES;
  }

  /** The estimate rises to a larger reply at once, and falls by an eighth with each smaller one. */
  measure(method: string, response: unknown): number | "repeat" {
    const bytes = this.#sizeOf(response);
    this.#estimate = Math.max(SMALL_BYTES, bytes, this.#estimate - (this.#estimate >> 3));
    this.#wasLastReplyLarge = bytes > SMALL_BYTES;
    const fits = bytes <= SMALL_BYTES || this.#channel.outbox.room > 0;
    return fits || !isRepeatableRead(method) ? bytes : "repeat";
  }

  /** The recheck also notices room that other connections have made in the server's budget. */
  queued(queue: AdmissionQueue): void {
    if (this.#isRecheckDue) return;
    this.#isRecheckDue = true;
    this.#timers.set(RECHECK_MS, () => {
      this.#isRecheckDue = false;
      if (!this.#hasProgressed) queue.ignoreRunning();
      this.#hasProgressed = false;
      this.#channel.resume();
      if (queue.size > 0) this.queued(queue);
    });
  }

  finished(): void {
    this.#hasProgressed = true;
  }
}

/**
 * For a client in the store's process. Only a few reads and prewrites run at once, so that a step
 * stays short however many transactions the application starts. Calls that end a transaction or
 * wait for a lock are never queued.
 */
export const localGate = (maxRunning: number = MAX_LOCAL_RUNNING): Gate => ({
  waitingText: "calls wait for the store",
  limits: (method) => method === "KvPrewrite" || isRepeatableRead(method),
  isOpen: (running) => running < maxRunning,
  hasReserveFor: () => false,
  measure: () => 0,
  queued: () => undefined,
  finished: (queue) => queue.resume(),
});
