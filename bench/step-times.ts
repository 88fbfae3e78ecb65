/** Times the steps of a core, and tells those with a garbage collection from the others. */
import { existsSync, openSync, readSync } from "node:fs";
import { getHeapStatistics } from "node:v8";

const SLOW_STEP_MS = 20;

export class StepTimes {
  lastMs = 0;
  #stepsMs: number[] = [];
  #longestWithoutGcMs = 0;
  /** With the garbage collector's helper threads, as on a single core. */
  #allThreadsMs: number[] = [];

  time<T>(step: () => T): T {
    const heap = getHeapStatistics().used_heap_size;
    const wall = performance.now();
    // Also brings the kernel's account for `runningMs` up to date.
    const cpu = process.cpuUsage();
    const start = runningMs();
    const result = step();
    const { user, system } = process.cpuUsage(cpu);
    this.lastMs = runningMs() - start;
    this.#allThreadsMs.push(Math.min(performance.now() - wall, (user + system) / 1000));
    this.#stepsMs.push(this.lastMs);
    if (this.lastMs > this.#longestWithoutGcMs && getHeapStatistics().used_heap_size >= heap)
      this.#longestWithoutGcMs = this.lastMs;
    return result;
  }

  reset(): void {
    this.#stepsMs = [];
    this.#allThreadsMs = [];
    this.#longestWithoutGcMs = 0;
  }

  describe(): string {
    return [
      `${this.#stepsMs.length} steps`,
      `main thread: ${summary(this.#stepsMs)}; longest in which the heap did not shrink ${this.#longestWithoutGcMs.toFixed(1)} ms`,
      `all threads: ${summary(this.#allThreadsMs)}`,
    ].join("\n    ");
  }
}

function summary(stepsMs: readonly number[]): string {
  const sorted = stepsMs.toSorted((a, b) => b - a);
  const at = (share: number): string => (sorted[Math.floor(share * sorted.length)] ?? 0).toFixed(1);
  const slow = sorted.filter((ms) => ms > SLOW_STEP_MS).length;
  return `p99 ${at(0.01)} ms, p99.9 ${at(0.001)} ms, longest ${at(0)} ms, ${slow} over ${SLOW_STEP_MS} ms`;
}

const SCHEDSTAT = "/proc/thread-self/schedstat";
const schedstat = existsSync(SCHEDSTAT) ? openSync(SCHEDSTAT, "r") : undefined;
const buffer = Buffer.alloc(128);

/**
 * The thread's CPU time where Linux tells it, so that other processes do not count; else real time.
 */
function runningMs(): number {
  if (schedstat === undefined) return performance.now();
  return (
    Number.parseInt(
      buffer.toString("latin1", 0, readSync(schedstat, buffer, 0, buffer.length, 0)),
      10,
    ) / 1e6
  );
}
