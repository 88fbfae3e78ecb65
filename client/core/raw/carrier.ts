/** The requests that carry queued raw writes. They go on while one of those writes waits. */
import { Backoff, type Caller } from "../calls/backoff.ts";
import type { Siblings } from "../calls/budget.ts";
import { Ending } from "../calls/signals.ts";
import { copyOf } from "../errors.ts";
import type { Ports } from "../ports.ts";
import { type Combination, isRefusedLike, isSame, type Swap } from "./change.ts";
import type { QueuedCall, QueuedWrite } from "./queued-call.ts";
import { isRefusal } from "./write-calls.ts";
import type { KeyQueue } from "./write-queues.ts";

/** The writes of one key that go as one change. Each has its entry in `outcomes`. */
export interface CombinedWrites extends Combination {
  readonly queue: KeyQueue<QueuedWrite>;
  readonly writes: readonly QueuedWrite[];
}

export class Carrier {
  readonly backoff: Backoff;
  /** Once this has failed, no further attempt is sent, and the writes are combined anew. */
  readonly attempts: Siblings = { failed: false };
  /** The keys that have not been released. */
  readonly keys: Set<CombinedWrites> = new Set();
  readonly #abandoned = new Ending();
  readonly #callers = new Map<QueuedCall, Caller>();
  #waiting = 0;

  constructor(ports: Ports) {
    const whole = { startMs: ports.clock.nowMs(), siblings: this.attempts };
    this.backoff = new Backoff(ports, Infinity, this.#abandoned, whole);
  }

  /** Whether it will send a further attempt if one is needed. */
  get goesOn(): boolean {
    return this.#waiting > 0 && !this.attempts.failed;
  }

  /**
   * Writes that have waited for the pause after a refusal must not be refused for their signals.
   */
  add(combined: CombinedWrites, followsRefusal: boolean): void {
    this.keys.add(combined);
    this.#waiting += combined.writes.length;
    for (const [i, write] of combined.writes.entries()) {
      write.carrier = this;
      write.isCarried = combined.outcomes[i]!.swapped;
      const { signal, startMs, deadlineMs, sent } = write.backoff;
      if (!this.#callers.has(write.call)) (sent.shared ??= []).push(this.backoff.sent);
      else if (!followsRefusal) continue;
      const caller = { signal: followsRefusal ? undefined : signal, startMs, deadlineMs };
      this.#callers.set(write.call, caller);
    }
  }

  /** Call this once, after the last `add`. */
  start(): Backoff {
    this.backoff.callers = [...this.#callers.values()];
    return this.backoff;
  }

  /** `write` has its outcome, stays in its queue for another request, or its caller has left. */
  remove(write: QueuedWrite): void {
    if (write.carrier !== this) return;
    write.carrier = undefined;
    if (--this.#waiting === 0) this.#abandoned.abort();
  }

  /** Gives the writes of `keys` the outcome of their request. */
  succeed(keys: readonly CombinedWrites[], swap: Swap | void): void {
    for (const { writes, outcomes } of keys) {
      if (swap?.swapped === false) settleMismatch(writes, swap);
      else writes.forEach((write, i) => write.call.succeed(write, outcomes[i]!));
    }
  }

  /** The writes that do not fail with the request for `keys` have had no effect. */
  fail(keys: readonly CombinedWrites[], error: unknown): void {
    if (!isRefusal(error) && this.attempts.failed) return;
    const all = keys.flatMap(({ writes }) => writes);
    for (const write of isRefusal(error) ? refusedAmong(keys) : all)
      write.call.fail(write, copyOf(error));
  }
}

/**
 * A store refuses a whole request for any one of its keys. So a call fails with it only if a store
 * would refuse its write of each key for the same reason.
 */
function refusedAmong(keys: readonly CombinedWrites[]): readonly QueuedWrite[] {
  const alike = keys.flatMap(({ writes, change }) =>
    writes.filter((write) => isRefusedLike(write.change, change)),
  );
  const counts = new Map<QueuedCall, number>();
  for (const { call } of alike) counts.set(call, (counts.get(call) ?? 0) + 1);
  return alike.filter(({ call }) => counts.get(call) === keys.length);
}

/**
 * The first compare-and-swap has found another value. The next ones were called before it was sent,
 * so they find that value too, until one of them expects it.
 */
function settleMismatch(writes: readonly QueuedWrite[], swap: Swap): void {
  for (const write of writes) {
    if (write !== writes[0] && isSame(write.change.expected!.value, swap.previous)) return;
    write.call.succeed(write, swap);
  }
}
