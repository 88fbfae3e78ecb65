/**
 * How many calls of one kind a peer can answer before their callers give up. There is no limit
 * until most calls expire in the peer's queue. As in TCP, the limit is then halved, and it grows
 * with each reply. The reasons are in docs/design/030-overload.md.
 */

const MIN_LIMIT = 4;
/** The limit falls after so many expired calls, or this share of the calls in flight if greater. */
const MIN_EXPIRED = 8;
const EXPIRED_SHARE = 1 / 8;
/** Under a limit, a reply makes up for this many expired calls. Without one, for a whole call. */
const REPLY_WEIGHT = 1 / 8;
/** The limit grows quickly until the peer's queue uses this share of the callers' spare time. */
const QUEUE_SHARE = 1 / 2;
/** Calls that wait much longer cause further ones, such as heartbeats and probes. */
const MAX_QUEUE_MS = 500;
/** It grows by at least this share in each round trip, and so finds a greater capacity. */
const MIN_GROWTH = 1 / 128;

export interface SentCall {
  /** Calls are numbered in the order in which they are sent. */
  readonly number: number;
  /** The calls that were in flight then, with this one. */
  readonly depth: number;
  readonly arrivedMs: number;
  readonly sentMs: number;
}

export class CongestionWindow {
  limit: number = Infinity;
  /** The longest time after which a caller has given up during this overload. */
  patienceMs = 0;
  /** It outlasts its calls until then. */
  keptUntilMs: number = -Infinity;
  #lastSent = 0;
  #lastReplyMs = -Infinity;
  #lastAnswered = 0;
  /** The calls up to this number were sent before the limit last fell. */
  #loweredAt = 0;
  #fastestMs: number | undefined;
  /** The recent expired calls, less what replies have made up for, and the greatest depth. */
  #expired = 0;
  #expiredDepth = 0;

  onSend(arrivedMs: number, sentMs: number, depth: number): SentCall {
    return { number: ++this.#lastSent, depth, arrivedMs, sentMs };
  }

  onReply({ number, depth, sentMs }: SentCall, nowMs: number): void {
    const tookMs = nowMs - sentMs;
    this.#lastReplyMs = nowMs;
    const fastestMs = (this.#fastestMs = Math.min(this.#fastestMs ?? tookMs, tookMs));
    this.#lastAnswered = Math.max(this.#lastAnswered, number);
    this.#expired = Math.max(0, this.#expired - (this.limit === Infinity ? 1 : REPLY_WEIGHT));
    // Replies to calls under the old limit would undo its halving.
    if (this.limit === Infinity || number <= this.#loweredAt) return;
    const targetMs =
      fastestMs + Math.min(MAX_QUEUE_MS, (this.patienceMs - fastestMs) * QUEUE_SHARE);
    // By Little's law, so many calls in flight take at most the target time.
    const safeDepth = (depth * targetMs) / Math.max(1, tookMs);
    this.limit += Math.max(MIN_GROWTH, Math.min(1, safeDepth - this.limit));
  }

  /** The caller has given up while its call was in flight. */
  onExpiry({ number, depth, arrivedMs, sentMs }: SentCall, nowMs: number): void {
    // A call that was overtaken has waited for something else than the queue, such as a lock.
    if (number < this.#lastAnswered) return;
    if (this.limit === Infinity && this.#expired === 0) this.patienceMs = 0;
    this.patienceMs = Math.max(this.patienceMs, nowMs - arrivedMs);
    if (number <= this.#loweredAt) return;
    // A shorter queue would not have saved a call that had so little time.
    const isStuck = this.limit < Infinity && this.#lastReplyMs < sentMs;
    const neededMs = isStuck ? 0 : (this.#fastestMs ?? 0);
    if (nowMs - sentMs < Math.max(neededMs, this.patienceMs / 4)) return;
    this.#expiredDepth = Math.max(this.#expired === 0 ? 0 : this.#expiredDepth, depth);
    const inFlight = Math.min(this.limit, this.#expiredDepth);
    if (++this.#expired < Math.max(MIN_EXPIRED, inFlight * EXPIRED_SHARE)) return;
    this.limit = Math.max(MIN_LIMIT, inFlight / 2);
    this.#loweredAt = this.#lastSent;
    this.#fastestMs = undefined;
    this.#expired = 0;
  }
}
