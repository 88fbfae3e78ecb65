/**
 * Timers for the deadlines of calls. Most calls end within a millisecond, so only those that
 * outlast one shared timer get their own. That timer does not keep the process alive: a connection
 * does.
 */
import type { Clock, Signal } from "../core/ports.ts";
import type { Timers } from "../../engine/service/ports.ts";

const SHARED_MS = 50;

interface CallTimer {
  readonly dueMs: number;
  run: (() => void) | undefined;
  own: NodeJS.Timeout | undefined;
}

export class CallTimers implements Timers<CallTimer>, Clock {
  #young: CallTimer[] = [];
  #shared: NodeJS.Timeout | undefined;
  #setTimeout: typeof setTimeout | undefined;

  nowMs(): number {
    return performance.now();
  }

  set(ms: number, run: () => void): CallTimer {
    const timer: CallTimer = { dueMs: performance.now() + ms, run, own: undefined };
    if (ms < 2 * SHARED_MS) timer.own = setTimeout(run, ms);
    else {
      this.#young.push(timer);
      // A test may have installed or removed fake timers, so that the shared one never fires.
      if (this.#shared === undefined || this.#setTimeout !== setTimeout) {
        this.#setTimeout = setTimeout;
        this.#shared = setTimeout(() => this.#startOwnTimers(), SHARED_MS);
        this.#shared.unref?.();
      }
    }
    return timer;
  }

  clear(timer: CallTimer): void {
    timer.run = undefined;
    if (timer.own !== undefined) clearTimeout(timer.own);
    else if (this.#young.at(-1) === timer) this.#young.pop();
  }

  sleep(ms: number, signal: Signal | undefined): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        this.clear(timer);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const timer = this.set(ms, wake);
      signal?.addEventListener("abort", wake);
    });
  }

  #startOwnTimers(): void {
    const young = this.#young;
    this.#young = [];
    this.#shared = undefined;
    const nowMs = performance.now();
    for (const timer of young)
      if (timer.run !== undefined)
        timer.own = setTimeout(timer.run, Math.max(0, Math.ceil(timer.dueMs - nowMs)));
  }
}
