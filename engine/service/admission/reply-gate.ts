/** Whether a connection has room for the reply to a request. */
import { assert } from "../../base/assert.ts";
import { isRepeatableRead } from "../../protocol/repeatable.ts";
import { responseBytes } from "../../protocol/sizes.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
import type { Timers } from "../ports.ts";
import type { Entry } from "./entry.ts";

const FIRST_ESTIMATE_BYTES = 256 << 10;
/**
 * The least estimate, which caps the requests that run at once. Smaller replies are never dropped.
 */
export const SMALL_BYTES: number = 16 << 10;
/** A connection may have this much of small replies unsent, whatever the others have. */
const RESERVE_BYTES = 8 * SMALL_BYTES;
/** After this long without a reply, running requests (lock waits, say) stop holding up others. */
const RECHECK_MS = 100;

export interface ReplyChannel {
  /** `room` is how many more bytes may be unsent. It can be negative. */
  readonly outbox: { readonly room: number; readonly unsentBytes: number };
  /** Resumes the queue. The driver also does so whenever replies have left. */
  resume(): void;
}

export const needsRoom = (method: string, request: unknown): boolean =>
  isRepeatableRead(method) || STORE_METHODS.get(method)?.returnsValues?.(request) === true;

/**
 * Back-pressure for requests whose replies can be far larger than they are. As many run at once as
 * the room for unsent bytes allows, judged by the recent replies.
 *
 * The estimate can be wrong. A large reply to a read that finds no room is dropped, and the read
 * runs again later. Its client is still waiting, so the later result is just as valid. A write
 * never runs twice.
 */
export class ReplyGate {
  readonly sizeOf: (response: unknown) => number;
  /** The requests that have started in this period, and have no outcome yet. */
  running = 0;
  readonly #channel: ReplyChannel;
  readonly #timers: Timers;
  /** The part of `running` that may wait for a lock, and so must not keep its holder out. */
  #firstLocks = 0;
  #period = 0;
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
    this.sizeOf = sizeOf;
  }

  get hasAnyRoom(): boolean {
    return this.isOpen(0);
  }

  isOpen(running: number): boolean {
    return running * this.#estimate < this.#channel.outbox.room;
  }

  /**
   * A read may also use the reserve. But one that has waited behind a large reply of its own
   * connection is likely to be large too. It waits for room, so that its work is not wasted.
   */
  hasRoomFor({ method, cost, followsOwn }: Entry): boolean {
    const running = this.running - (cost.kind === "first_lock" ? 0 : this.#firstLocks);
    if (this.isOpen(running)) return true;
    if (!isRepeatableRead(method) || (followsOwn && this.#wasLastReplyLarge)) return false;
    return running * this.#estimate + this.#channel.outbox.unsentBytes < RESERVE_BYTES;
  }

  started(entry: Entry): void {
    entry.period = this.#period;
    this.#count(entry, 1);
  }

  finished(entry: Entry): void {
    if (entry.period === this.#period) this.#count(entry, -1);
    this.#hasProgressed = true;
  }

  /**
   * False if the reply must be dropped. The estimate rises to a larger reply at once, and falls by
   * an eighth with each smaller one.
   */
  accepts(method: string, bytes: number): boolean {
    this.#estimate = Math.max(SMALL_BYTES, bytes, this.#estimate - (this.#estimate >> 3));
    this.#wasLastReplyLarge = bytes > SMALL_BYTES;
    const fits = bytes <= SMALL_BYTES || this.hasAnyRoom;
    return fits || !isRepeatableRead(method);
  }

  /** The recheck also notices room that other connections have made in the server's budget. */
  recheckLater(queue: { readonly size: number }): void {
    if (this.#isRecheckDue) return;
    this.#isRecheckDue = true;
    this.#timers.set(RECHECK_MS, () => {
      this.#isRecheckDue = false;
      if (!this.#hasProgressed) {
        this.#period += 1;
        this.running = 0;
        this.#firstLocks = 0;
      }
      this.#hasProgressed = false;
      this.#channel.resume();
      if (queue.size > 0) this.recheckLater(queue);
    });
  }

  #count({ cost }: Entry, change: number): void {
    this.running += change;
    if (cost.kind === "first_lock") this.#firstLocks += change;
    assert(this.#firstLocks >= 0 && this.running >= this.#firstLocks, "only what runs can end");
  }
}
