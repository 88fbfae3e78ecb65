/**
 * Tells an overload from a burst, and decides which requests to serve in one. A long queue proves
 * nothing, because its callers may all wait for it. A store is overloaded only once callers give up
 * while their requests wait, and work still arrives faster than it starts.
 */
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import type { Entry } from "./entry.ts";
import { hasBegun, startTsOf } from "./request-cost.ts";

/** An overload begins at this many misses. A started request cancels a fraction of one. */
const OVERLOAD_MISSES = 4;
/** Bounds the count, and so the number of starts that an overload can outlast its cause. */
const MAX_MISSES = 64;
const MISSES_PER_START = 1 / 32;
/** Callers that repeat must give up on half as many requests as start, or repeating serves them. */
const MISSES_PER_REPEATING_START = 1 / 2;
/** Above 1, the miss that its refusal counted, so callers that keep returning end an overload. */
const MISSES_PER_RETURN = 1.5;
/** The deadline moves by 1/4 of an error upwards, and 1/16 downwards: a low one refuses in vain. */
const DEADLINE_RISE_DIVISOR = 4;
const DEADLINE_FALL_DIVISOR = 16;
/** The share of its time that a request may wait. The rest lets its caller learn of a refusal. */
const WAIT_SHARE = 1 / 4;
/**
 * The same with a `grpc-timeout`. The Rust client makes only eleven attempts, so each must last.
 */
const REPEATING_WAIT_SHARE = 3 / 4;
/** Arrivals and starts are compared over this time. After a stall, the queue shrinks. */
const GROWTH_MS = 80;
/** Callers with a `grpc-timeout` may not repeat. Their full queue must then still seem to grow. */
const STARTED_SHARE = 7 / 8;
/** A turn this much later than usual is a stall. Calls sent meanwhile arrive in this time too. */
const STALL_MS = 300;
/** A caller that leaves sooner or later than this has not met a deadline. */
const MIN_DEADLINE_MS = 50;
const MAX_DEADLINE_MS = 120_000;
/** A caller that has this many times the usual deadline is never refused. */
const LONG_DEADLINE = 1.25;
/** The hash of a transaction lowers the rank of its requests as up to this much waiting does. */
export const RANK_SPREAD_MS = 2000;
/** After `ServerIsBusy`, client-go pauses for at least this long, whatever the store asks for. */
const CLIENT_GO_PAUSE_MS = 1000;
/** Bounds the memory of each of the two sets of started transactions. */
const MAX_TRANSACTIONS = 16_384;

export class Overload {
  isActive = false;
  /** How long the callers that have given up had waited: an estimate of a high quantile. */
  deadlineMs = 0;
  /** The number of overloads that have ended. */
  #ended = 0;
  /** Negative while callers with a `grpc-timeout` succeed: repeating serves them better. */
  #misses = 0;
  #missedAtMs = -Infinity;
  #turnAtMs = 0;
  #stallMs = STALL_MS;
  #stalledAtMs = -Infinity;
  #expectsRepeatsUntilMs = -Infinity;
  /** The work that has begun to wait, less the waiting work that has started. A loss is kept. */
  #growth = 0;
  #growthSinceMs = 0;
  /** The transactions of which a request has started, recently and before that. */
  #started = new Set<bigint>();
  #startedEarlier = new Set<bigint>();

  /** The caller of a waiting request has gone. */
  noteMiss(entry: Entry, nowMs: number): void {
    if (entry.cost.kind === "raw_write") entry.flow.missedIn = this.#ended;
    // The repeats of a burst are no new work.
    if (entry.timesOutInTransit && entry.waiter.ticket === undefined) this.#grow(entry, -1);
    // Callers with a `grpc-timeout` survive a stall by repeating, so it is no overload.
    const stalledAtMs = nowMs - this.#turnAtMs > this.#stallMs ? nowMs : this.#stalledAtMs;
    if (nowMs < this.#expectsRepeatsUntilMs && entry.queuedAtMs < stalledAtMs + STALL_MS) return;
    const waitedMs = nowMs - entry.queuedAtMs;
    // A caller's own timer ends a little before the store's.
    const isTimeout = LONG_DEADLINE * waitedMs >= entry.timeoutMs;
    const ageMs = isTimeout ? entry.timeoutMs : signalAgeOf(entry) + waitedMs;
    if (ageMs < MIN_DEADLINE_MS || ageMs > MAX_DEADLINE_MS) return;
    if (this.deadlineMs === 0) this.deadlineMs = ageMs;
    // One caller with a very long deadline counts as at most twice the usual one.
    const errorMs = Math.min(ageMs, 2 * this.deadlineMs) - this.deadlineMs;
    this.deadlineMs += errorMs / (errorMs > 0 ? DEADLINE_RISE_DIVISOR : DEADLINE_FALL_DIVISOR);
    if (!entry.timesOutInTransit) this.#misses = Math.max(0, this.#misses);
    this.noteRefusal(nowMs);
  }

  /** A sample of the callers has gone after waiting so long. It stands for continued misses. */
  noteSampledMisses(waitedMs: number, nowMs: number): void {
    this.deadlineMs = Math.max(this.deadlineMs, waitedMs);
    this.#misses = MAX_MISSES;
    this.#missedAtMs = nowMs + waitedMs;
  }

  noteRefusal(nowMs: number): void {
    this.#misses = Math.min(MAX_MISSES, this.#misses + 1);
    this.#missedAtMs = nowMs;
  }

  noteStart(entry: Entry): void {
    if (this.#misses <= 0 && entry.sequence === 0) return;
    if (entry.sequence > 0) this.#grow(entry, entry.timesOutInTransit ? -STARTED_SHARE : -1);
    // A refused caller that returns had more time than the store assumed.
    const deadlines = signalAgeOf(entry) / this.deadlineMs;
    const hasReturned = entry.hidesDeadline
      ? entry.isRetry && this.isActive
      : deadlines >= LONG_DEADLINE && deadlines < 2 * LONG_DEADLINE;
    if (entry.timesOutInTransit && !this.isActive)
      this.#misses = Math.max(-MAX_MISSES, this.#misses - MISSES_PER_REPEATING_START);
    else
      this.#misses = Math.max(
        0,
        this.#misses - (hasReturned ? MISSES_PER_RETURN : MISSES_PER_START),
      );
    const startTs = transactionOf(entry);
    if (startTs === undefined || this.#started.add(startTs).size < MAX_TRANSACTIONS) return;
    this.#startedEarlier = this.#started;
    this.#started = new Set();
  }

  /** Begins or ends the overload. Returns true if it has done either. */
  update(nowMs: number, hasQueue: boolean): boolean {
    const tookMs = Math.min(nowMs - this.#turnAtMs, this.#stallMs);
    if (tookMs === this.#stallMs) this.#stalledAtMs = nowMs;
    // A moving average over about eight turns, so that a slow store's usual turn is no stall.
    this.#stallMs += (STALL_MS + 2 * tookMs - this.#stallMs) / 8;
    this.#turnAtMs = nowMs;
    // A caller that still had to give up would have done so within two deadlines.
    if (nowMs - this.#missedAtMs > Math.max(1000, 2 * this.deadlineMs)) {
      this.#misses = Math.min(0, this.#misses);
      this.deadlineMs = 0;
    }
    const isMeasured = nowMs - this.#growthSinceMs >= GROWTH_MS;
    const keepsMissing = this.#misses >= OVERLOAD_MISSES && this.#missedAtMs >= this.#growthSinceMs;
    const begins = keepsMissing && isMeasured && this.#growth > 0;
    if (isMeasured || this.#misses <= 0) {
      const keepsLoss = this.#misses > 0 || (hasQueue && nowMs < this.#expectsRepeatsUntilMs);
      this.#growth = keepsLoss ? Math.min(0, this.#growth) : 0;
      this.#growthSinceMs = nowMs;
    }
    const isActive = this.isActive ? this.#misses > 0 : begins;
    if (isActive === this.isActive) return false;
    this.isActive = isActive;
    if (!isActive) this.#ended += 1;
    return true;
  }

  /** A burst's queue shrinks before its calls expire and are repeated, so that counts too. */
  #grow(entry: Entry, share: number): void {
    if (this.#misses > 0 || entry.timesOutInTransit) this.#growth += share * entry.cost.work;
  }

  /** Call this when a request begins to wait. */
  noteQueued(entry: Entry): void {
    this.#grow(entry, 1);
    if (entry.timesOutInTransit) this.#expectsRepeatsUntilMs = entry.queuedAtMs + MAX_DEADLINE_MS;
    const startTs = transactionOf(entry);
    if (startTs === undefined) return;
    entry.continues = this.#started.has(startTs) || this.#startedEarlier.has(startTs);
  }

  /**
   * Without an overload, older requests go first. In one, all stores prefer the same transactions,
   * by a hash of the start timestamp, so that one does not work for a transaction that another
   * refuses. Otherwise newer requests go first.
   */
  rankOf(entry: Entry, nowMs: number): number {
    const isRepeated = entry.hidesDeadline && entry.isRetry;
    if (!this.isActive) return (isRepeated ? entry.timeoutMs : 0) - entry.queuedAtMs;
    const overdueMs = Math.min(LONG_DEADLINE * this.deadlineMs, entry.timeoutMs / 2);
    if (nowMs - entry.queuedAtMs > overdueMs || isRepeated) return nowMs + RANK_SPREAD_MS;
    entry.hash ??= hashOf(entry);
    return entry.queuedAtMs + RANK_SPREAD_MS * (entry.continues ? 1 : -entry.hash);
  }

  /**
   * Defined if the request should be refused now, while its caller can still learn that it has had
   * no effect. After this pause, the caller has gone or is known to have a long deadline.
   */
  backoffMsOf(entry: Entry, nowMs: number): number | undefined {
    if (!this.isActive || hasBegun(entry.cost.kind)) return undefined;
    const longMs = LONG_DEADLINE * this.deadlineMs;
    const waitedMs = nowMs - entry.queuedAtMs;
    if (entry.hidesDeadline) {
      // The caller's pause must outlast its deadline, or it would retry with little time left.
      const limitMs = Math.max(this.deadlineMs - CLIENT_GO_PAUSE_MS, CLIENT_GO_PAUSE_MS / 4);
      return entry.isRetry || waitedMs < limitMs ? undefined : Math.ceil(longMs);
    }
    // A refused raw write loses its place, so other calls' deadlines must not decide that.
    const judgesSignal = entry.cost.kind !== "raw_write" || entry.flow.missedIn === this.#ended;
    const ageMs = judgesSignal ? signalAgeOf(entry) : 0;
    const signalLeftMs = ageMs > 0 && ageMs < longMs ? longMs - ageMs : Infinity;
    const leftMs = Math.min(entry.timeoutMs, signalLeftMs);
    // A commit that its caller abandons is undetermined, and deciding it costs several requests.
    const isLate =
      entry.cost.kind === "write" && leftMs < entry.timeoutMs && leftMs - waitedMs < longMs / 2;
    const share = entry.timesOutInTransit ? REPEATING_WAIT_SHARE : WAIT_SHARE;
    // Even a request with little time left waits a moment, in which it may still start.
    const maxWaitMs = isLate ? 0 : Math.max(share * leftMs, longMs / 10);
    if (leftMs > longMs || waitedMs < maxWaitMs) return undefined;
    return Math.max(1, Math.ceil(leftMs - waitedMs));
  }
}

const signalAgeOf = ({ context }: Entry): number => context?.signalAgeMs ?? 0;

/** TiDB makes all its single reads at the greatest timestamp. A raw scan has a task id instead. */
function transactionOf({ request, context }: Entry): bigint | undefined {
  const startTs = startTsOf(request) ?? (context?.taskId || undefined);
  return startTs === MAX_TIMESTAMP ? undefined : startTs;
}

/** Fibonacci hashing, which spreads consecutive timestamps evenly over [0, 1). */
function hashOf(entry: Entry): number {
  // Only the oldest raw write can start, and its age already lowers its rank.
  if (entry.cost.kind === "raw_write") return 0;
  const id = transactionOf(entry) ?? BigInt(entry.sequence);
  return (Math.imul(Number(id & 0xffff_ffffn), 0x9e37_79b1) >>> 0) / 2 ** 32;
}
