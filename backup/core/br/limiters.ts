/** Limits on how much work runs at once, and on its bytes a second. */
import type { Clock, Signal } from "../../../client/core/ports.ts";
import { endOrAbort } from "../../../client/core/calls/signals.ts";
import { RESOURCE_EXHAUSTED } from "../../../engine/protocol/status.ts";
import { BrError, checkSignal } from "./ports.ts";

export const MAX_WAITING = 1024;

/** Gives back what was taken. It must be called once. */
export interface Release {
  (): void;
  /** Gives back all but `count` earlier. */
  readonly keep: (count: number) => void;
}

interface Waiter {
  readonly count: number;
  readonly position: number;
  readonly admit: () => void;
}

/** A semaphore for tasks or bytes, which serves in order of arrival. */
export class Slots {
  readonly count: number;
  /** The waiters, ordered by position. */
  readonly #waiting: Waiter[] = [];
  #lastPosition = 0;
  #taken = 0;

  constructor(count: number) {
    this.count = count;
  }

  /** A position at the end of the queue. A caller that gives up may use it again. */
  nextPosition(): number {
    return (this.#lastPosition += 1);
  }

  /**
   * Whoever asks for more than there is gets it when nothing else is taken. Undefined if `signal`
   * ends the wait, or too many wait.
   */
  take(
    count: number,
    signal: Signal,
    position: number = this.nextPosition(),
  ): Release | undefined | Promise<Release | undefined> {
    const at = this.#waiting.findLastIndex((other) => other.position <= position) + 1;
    if (at === 0 && this.#fits(count)) return this.#grant(count);
    if (signal.aborted || this.#waiting.length >= MAX_WAITING) return undefined;
    return new Promise((resolve) => {
      const end = (release: Release | undefined): void => {
        this.#waiting.splice(this.#waiting.indexOf(waiter), 1);
        signal.removeEventListener("abort", leave);
        resolve(release);
      };
      const leave = (): void => {
        end(undefined);
        this.#admitWaiting();
      };
      const waiter = { count, position, admit: (): void => end(this.#grant(count)) };
      this.#waiting.splice(at, 0, waiter);
      signal.addEventListener("abort", leave);
    });
  }

  async run<T>(signal: Signal, task: () => Promise<T>, count: number = 1): Promise<T> {
    const taken = this.take(count, signal);
    const release = typeof taken === "function" ? taken : await taken;
    try {
      checkSignal(signal);
      if (release !== undefined) return await task();
      throw new BrError(RESOURCE_EXHAUSTED, `${MAX_WAITING} calls of BR are waiting`);
    } finally {
      release?.();
    }
  }

  #fits(count: number): boolean {
    return this.#taken === 0 || this.#taken + count <= this.count;
  }

  #grant(count: number): Release {
    // A caller's size may be too large for exact sums.
    let counted = Math.min(count, this.count);
    this.#taken += counted;
    const keep = (kept: number): void => {
      const freed = Math.max(0, counted - kept);
      counted -= freed;
      this.#taken -= freed;
      this.#admitWaiting();
    };
    return Object.assign(() => keep(0), { keep });
  }

  #admitWaiting(): void {
    while (this.#waiting.length > 0 && this.#fits(this.#waiting[0]!.count))
      this.#waiting[0]!.admit();
  }
}

export type InTurn = <T>(signal: Signal, task: () => Promise<T>) => Promise<T>;

/**
 * Runs up to `threads` tasks at once, each with `bytes` of `memory`. So that storage that hangs
 * does not stop the other users of `memory`, several tasks hold at most half of it, and a cancelled
 * task keeps only its thread.
 */
export function inTurns(threads: number, memory: Slots, bytes: number): InTurn {
  const slots = new Slots(threads);
  const half = new Slots(memory.count / 2);
  return <T>(signal: Signal, task: () => Promise<T>) =>
    slots.run(signal, async () => {
      const start = async (): Promise<{ readonly outcome: Promise<T> }> => {
        const outcome = task();
        await endOrAbort(outcome.then(ignore, ignore), signal);
        return { outcome };
      };
      return (await half.run(signal, () => memory.run(signal, start, bytes), bytes)).outcome;
    });
}

const ignore = (): void => undefined;

export class RateLimiter {
  readonly #clock: Clock;
  #freeAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits until `bytes` and all earlier ones are within the rate. A rate of 0 is no limit. */
  async consume(bytes: number, bytesPerSecond: bigint, signal: Signal): Promise<void> {
    if (bytesPerSecond === 0n) return;
    const nowMs = this.#clock.nowMs();
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (1000 * bytes) / Number(bytesPerSecond);
    await this.#clock.sleep(this.#freeAtMs - nowMs, signal);
    if (signal.aborted) this.#freeAtMs = nowMs;
    checkSignal(signal);
  }
}
