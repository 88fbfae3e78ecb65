/**
 * How many calls of one kind a store can answer before their callers give up. There is no limit
 * until most calls expire in the store's queue. The window then lets the queue drain, resumes at
 * the rate that the store has last served, and grows with each reply. After a mere stall, the next
 * reply removes the limit. The reasons are in docs/design/030-overload.md.
 */
import { LateRegions } from "./late-regions.ts";

/** A drain begins after so many expired calls, or this share of the calls in flight if greater. */
const MIN_EXPIRED = 4;
const EXPIRED_SHARE = 1 / 8;
/** Under a limit, a reply makes up for this many expired calls. Without one, for a whole call. */
const REPLY_WEIGHT = 1 / 8;
/** The weight of a reply in the moving averages. */
const SMOOTHING = 1 / 8;
/** The limit grows quickly until the store's queue uses this share of the callers' spare time. */
const QUEUE_SHARE = 1 / 2;
/** A queue below this share counts as empty. */
const EMPTY_SHARE = 1 / 8;
/** Calls that wait much longer cause further ones, such as heartbeats and probes. */
const MAX_QUEUE_MS = 500;
/** The limit grows by at least this share in each round trip, and so finds a greater capacity. */
const MIN_GROWTH = 1 / 128;
/** In one round trip, the limit moves this share of the way to its target. */
const GAIN = 1 / 2;
/** Each client adds this to its target, so that the limits of several clients converge. */
const EXTRA_CALLS = 1 / 2;
/** A period outlasts the growth of a queue, unless the load is barely above the capacity. */
const PERIOD_ROUND_TRIPS = 16;
/** An overload is over when no impatient call has expired or waited for so many deadlines. */
const QUIET_DEADLINES = 4;

export interface SentCall {
  readonly regionId: number;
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
  readonly late: LateRegions = new LateRegions();
  /** The calls that count towards the limit, oldest first. */
  readonly counted: Set<SentCall> = new Set();
  #endsMs = Infinity;
  #isDraining = false;
  /** The replies had stopped without becoming slower first, so the load may not be the cause. */
  #wasStall = false;
  /** No overload has preceded this drain, so the next reply removes the limit. */
  #isStalled = false;
  /** Reads have begun this drain, and a probe may show that they were slow by themselves. */
  #isUnconfirmed = false;
  #stallEndMs = -Infinity;
  /** The time of a region's last reply before it got this window, until it has another. */
  #earlierTookMs: number;
  /** The reply to the newest call that has one. */
  #newest = { atMs: -Infinity, tookMs: 0 };
  /** That reply was slow, and a call that waited behind it has expired. */
  #hasQueueGrown = false;
  /** The least time that a transaction has spent outside its calls. */
  #leastIdleMs = Infinity;
  #lastEndMs = 0;
  /** The rate at which calls resume after the drain. */
  #callsPerMs = 0;
  #nextTrialMs = 0;
  #lastSent = 0;
  #lastAnswered = 0;
  /** The calls up to this number were sent before the last drain. */
  #drainedAt = 0;
  /** The recent expired calls, less what replies have made up for. */
  #expired = 0;
  /** The fastest reply of the last two periods, and of the current one. A drain begins a period. */
  #fastestMs = Infinity;
  #recentFastestMs = Infinity;
  #periodStartMs = -Infinity;
  /** Averages of the answered calls. By Little's law, their ratio is the store's rate. */
  #meanDepth = 0;
  #meanTookMs = 0;
  #lastTookMs = 0;

  constructor(earlierTookMs: number = 0) {
    this.#earlierTookMs = earlierTookMs;
  }

  /** How long a call takes now. The average may still include slow calls from before the drain. */
  get usualMs(): number {
    return this.#isPrompt(this.#lastTookMs) ? this.#lastTookMs : this.#meanTookMs;
  }

  /** A reply within this time shows that the store has no queue. */
  get promptMs(): number {
    if (this.#fastestMs >= this.patienceMs) return this.patienceMs;
    return this.#withQueue(this.#fastestMs, EMPTY_SHARE);
  }

  isStalled(nowMs: number): boolean {
    return this.#isStalled && nowMs < this.#endsMs;
  }

  /** Notes that the overload goes on. */
  prolong(nowMs: number, forMs: number = QUIET_DEADLINES * this.patienceMs): void {
    this.#endsMs = Math.max(this.#endsMs === Infinity ? 0 : this.#endsMs, nowMs + forMs);
  }

  /** Removes the limit and returns true if an overload has just ended. */
  endIfQuiet(nowMs: number): boolean {
    const isIdle = this.counted.size === 0 && nowMs - this.#lastEndMs > this.patienceMs;
    if (nowMs < this.#endsMs && !(isIdle && this.limit < Infinity)) return false;
    this.#endsMs = Infinity;
    this.#removeLimit();
    this.late.clear();
    return true;
  }

  /** Whether a call may go although the window is full, because its region may not be affected. */
  exempts(regionId: number, nowMs: number): boolean {
    // Replies that have become slower and slower in several regions show a queue that all share.
    const isShared = !this.#wasStall && this.late.areSeveral;
    if (!isShared && !this.late.mayInclude(regionId)) return true;
    // A busy region that never answers could otherwise take the only permit of a drain each time.
    if (!this.#isDraining || nowMs < this.#nextTrialMs || regionId === this.late.last) return false;
    this.#nextTrialMs = nowMs + QUIET_DEADLINES * this.patienceMs;
    return true;
  }

  onSend(regionId: number, arrivedMs: number, sentMs: number, depth: number): SentCall {
    return { regionId, number: ++this.#lastSent, depth, arrivedMs, sentMs };
  }

  /** `idleMs` is the time in which a transaction had no call in flight. */
  onReply({ regionId, number, depth, sentMs }: SentCall, nowMs: number, idleMs: number): void {
    const tookMs = Math.max(1, nowMs - sentMs);
    this.#noteFastest(tookMs, nowMs);
    this.#lastEndMs = nowMs;
    this.#leastIdleMs = Math.min(this.#leastIdleMs, idleMs);
    if (this.#isStalled && tookMs <= this.patienceMs) this.#endStall(nowMs);
    this.#earlierTookMs = 0;
    if (number > this.#lastAnswered) {
      this.#lastAnswered = number;
      this.#newest = { atMs: nowMs, tookMs: tookMs - idleMs + this.#leastIdleMs };
      this.#hasQueueGrown = false;
    }
    this.#expired = Math.max(0, this.#expired - (this.limit === Infinity ? 1 : REPLY_WEIGHT));
    this.late.onReply(regionId, this.limit < Infinity, number < this.#lastAnswered ? tookMs : 0);
    if (this.limit < Infinity) {
      // Such a call may be slow by itself. If the queue is that long, other calls expire in it.
      if (tookMs > this.patienceMs || (number < this.#lastAnswered && this.#isLate(tookMs))) return;
      this.#adjustLimit(number > this.#drainedAt, depth, tookMs);
    }
    this.#lastTookMs = tookMs;
    this.#meanDepth += (depth - this.#meanDepth) * SMOOTHING;
    this.#meanTookMs += (tookMs - this.#meanTookMs) * SMOOTHING;
  }

  /** The caller has given up while its call was in flight. Returns true if a probe is needed. */
  onExpiry(call: SentCall, nowMs: number, isRead: boolean): boolean {
    const { regionId, number, depth, arrivedMs, sentMs } = call;
    this.#lastEndMs = nowMs;
    // A shorter queue would not have saved a call that had so little time.
    if (this.#fastestMs < Infinity && nowMs - sentMs < this.#fastestMs) return false;
    // A call that was overtaken has waited for something else than the store's queue.
    if (number < this.#lastAnswered) {
      this.late.onOvertaken(regionId);
      return false;
    }
    if (this.limit === Infinity && this.#expired === 0) this.patienceMs = 0;
    this.patienceMs = Math.max(this.patienceMs, nowMs - arrivedMs);
    if (nowMs - sentMs < this.patienceMs / 2) return false;
    this.late.onExpiry(regionId);
    this.prolong(nowMs);
    if (this.#isDraining || number <= this.#drainedAt) return false;
    const { atMs, tookMs } = this.#newest;
    this.#hasQueueGrown ||= atMs >= sentMs && !this.#isPrompt(tookMs);
    if (++this.#expired < Math.max(MIN_EXPIRED, depth * EXPIRED_SHARE)) return false;
    if (!this.#hasQueueGrown) return true;
    // A probe is a read, so it does not wait in a queue of writes.
    this.#isUnconfirmed = isRead && this.limit === Infinity;
    this.#drain(nowMs, depth);
    return this.#isUnconfirmed;
  }

  /** The result of a probe that was sent after `expired` had been given up. */
  onProbe(isPrompt: boolean, expired: SentCall, nowMs: number): void {
    if (isPrompt && this.#isStalled) this.#endStall(nowMs);
    else if (isPrompt && this.#isUnconfirmed) this.#removeLimit();
    else if (isPrompt) this.#expired = 0;
    else if (!this.#isDraining && expired.number > Math.max(this.#lastAnswered, this.#drainedAt)) {
      // If calls expire again right after a stall, their number is the cause.
      const isRepeated = expired.sentMs - this.#stallEndMs < this.patienceMs;
      const wasSlow = this.#earlierTookMs > this.patienceMs / 2;
      this.#isStalled = this.limit === Infinity && !isRepeated && !wasSlow;
      this.#drain(nowMs, expired.depth);
    }
    this.#isUnconfirmed = false;
  }

  #endStall(nowMs: number): void {
    this.#stallEndMs = nowMs;
    this.#removeLimit();
  }

  #removeLimit(): void {
    this.limit = Infinity;
    this.#isDraining = this.#isStalled = this.#hasQueueGrown = false;
    this.#expired = 0;
  }

  /** Old replies are forgotten, because a disk or a link may have become slower for good. */
  #noteFastest(tookMs: number, nowMs: number): void {
    if (this.limit === Infinity && nowMs - this.#periodStartMs > PERIOD_ROUND_TRIPS * tookMs) {
      this.#fastestMs = this.#recentFastestMs;
      this.#recentFastestMs = Infinity;
      this.#periodStartMs = nowMs;
    }
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    this.#recentFastestMs = Math.min(this.#recentFastestMs, tookMs);
  }

  /** One call at a time finds out when the store has worked off its backlog. */
  #drain(nowMs: number, expiredDepth: number): void {
    // The earlier replies may have been to cheaper calls, but the expired one bounds the rate too.
    const served = this.#meanDepth / Math.max(1, this.#meanTookMs);
    this.#callsPerMs = Math.min(served, expiredDepth / Math.max(1, this.patienceMs));
    this.limit = 1;
    this.#isDraining = true;
    this.#wasStall = this.#isStalled || this.#isPrompt(this.#meanTookMs);
    this.#drainedAt = this.#lastSent;
    this.#nextTrialMs = nowMs + QUIET_DEADLINES * this.patienceMs;
    this.#recentFastestMs = Infinity;
    this.#expired = 0;
    if (this.#meanTookMs > this.patienceMs) this.#meanDepth = this.#meanTookMs = 0;
  }

  #adjustLimit(isAfterDrain: boolean, depth: number, tookMs: number): void {
    const isQueueEmpty = this.#isPrompt(tookMs);
    if (!isAfterDrain && !isQueueEmpty) return;
    // Since the drain, every reply may have waited behind the calls of other clients.
    const earlierMs = this.#wasStall ? this.#recentFastestMs : this.#fastestMs;
    const targetMs = this.#withQueue((earlierMs + this.#recentFastestMs) / 2, QUEUE_SHARE);
    if (this.#isDraining) {
      // This reply may have waited for the end of the backlog, so its target may be too long.
      const firstTargetMs = Math.min(targetMs, (this.#fastestMs + this.patienceMs) / 2);
      this.limit = Math.max(1, this.#callsPerMs * firstTargetMs);
      this.#isDraining = false;
    }
    if (this.#wasStall && isQueueEmpty) {
      this.limit = Math.max(this.limit, Math.min(this.limit + 1, 2 * depth));
      return;
    }
    // By Little's law, so many calls in flight take the target time.
    const wanted = (depth * targetMs) / tookMs + EXTRA_CALLS;
    const step = (GAIN * (wanted - this.limit)) / this.limit;
    const isLate = this.#isLate(tookMs);
    this.limit = Math.max(1, this.limit + Math.min(1, isLate ? step : Math.max(MIN_GROWTH, step)));
  }

  #isLate(tookMs: number): boolean {
    return tookMs > (this.#recentFastestMs + this.patienceMs) / 2;
  }

  #isPrompt(tookMs: number): boolean {
    return tookMs <= this.#fastestMs || tookMs <= this.#withQueue(this.#fastestMs, EMPTY_SHARE);
  }

  /** The time of a call that takes `baseMs`, and waits for a share of its spare time. */
  #withQueue(baseMs: number, share: number): number {
    return baseMs + share * Math.min(this.patienceMs - baseMs, MAX_QUEUE_MS / QUEUE_SHARE);
  }
}
