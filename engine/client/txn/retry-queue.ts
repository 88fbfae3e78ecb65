/**
 * The transactions of one client that are run again after a conflict on the same key take turns, in
 * the order of their conflicts. Only one of them at a time then waits for the key's lock.
 */
import type { Key } from "../../base/bytes.ts";
import type { Clock, Signal } from "../ports.ts";
import { eitherOf, Ending, whenAborted } from "../calls/signals.ts";

interface Turn {
  /** The next turn starts after this time at the latest: this one's body may be waiting for it. */
  readonly holdMs: number;
  readonly started: Ending;
  readonly ended: Ending;
}

export class RetryQueues {
  readonly #clock: Clock;
  /** The first turn of each queue has started. No queue is empty. */
  readonly #queues = new Map<Key, Set<Turn>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits for the turn, for `timeoutMs` or for `signal`. The result leaves the queue. */
  async enter(
    key: Key,
    holdMs: number,
    timeoutMs: number | undefined,
    signal: Signal | undefined,
  ): Promise<() => void> {
    const turn: Turn = { holdMs, started: new Ending(), ended: new Ending() };
    const queue = this.#queues.get(key) ?? new Set();
    this.#queues.set(key, queue.add(turn));
    this.#advance(key, queue);
    const ready = eitherOf(turn.started, signal);
    const isLimited = timeoutMs !== undefined && timeoutMs < MAX_TIMER_MS;
    if (!ready.aborted)
      await (isLimited ? this.#clock.sleep(timeoutMs, ready) : whenAborted(ready));
    return () => this.#leave(key, queue, turn);
  }

  #advance(key: Key, queue: Set<Turn>): void {
    const [first] = queue;
    if (first === undefined) this.#queues.delete(key);
    else if (!first.started.aborted) {
      first.started.abort();
      void this.#clock.sleep(first.holdMs, first.ended).then(() => this.#leave(key, queue, first));
    }
  }

  #leave(key: Key, queue: Set<Turn>, turn: Turn): void {
    if (!queue.delete(turn)) return;
    turn.ended.abort();
    this.#advance(key, queue);
  }
}

export const MAX_TIMER_MS: number = 2 ** 31;
