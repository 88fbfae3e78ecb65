/** Times the steps of a core, and tells those with a garbage collection from the others. */
import { existsSync, openSync, readSync } from "node:fs";
import { getHeapStatistics } from "node:v8";

const SLOW_STEP_MS = 20;

export class StepTimes {
  lastMs = 0;
  #stepsMs: number[] = [];
  #longestWithoutGcMs = 0;

  time<T>(step: () => T): T {
    const heap = getHeapStatistics().used_heap_size;
    const start = runningMs();
    const result = step();
    this.lastMs = runningMs() - start;
    this.#stepsMs.push(this.lastMs);
    if (this.lastMs > this.#longestWithoutGcMs && getHeapStatistics().used_heap_size >= heap)
      this.#longestWithoutGcMs = this.lastMs;
    return result;
  }

  reset(): void {
    this.#stepsMs = [];
    this.#longestWithoutGcMs = 0;
  }

  describe(): string {
    const sorted = Float64Array.from(this.#stepsMs).sort((a, b) => b - a);
    const at = (share: number): string =>
      (sorted[Math.floor(share * sorted.length)] ?? 0).toFixed(1);
    const slow = sorted.filter((ms) => ms > SLOW_STEP_MS).length;
    return `p99 ${at(0.01)} ms, p99.9 ${at(0.001)} ms, longest ${at(0)} ms (${this.#longestWithoutGcMs.toFixed(1)} ms if the heap did not shrink), ${slow} of ${sorted.length} steps over ${SLOW_STEP_MS} ms`;
  }
}

const SCHEDSTAT = "/proc/thread-self/schedstat";
const schedstat = existsSync(SCHEDSTAT) ? openSync(SCHEDSTAT, "r") : undefined;
const buffer = Buffer.alloc(128);

/**
 * The thread's CPU time where Linux tells it, so that other processes do not count; else real time.
 */
function runningMs(): number {
  if (schedstat === undefined) return performance.now();
  // Brings the kernel's account up to date.
  process.cpuUsage();
  return (
    Number.parseInt(
      buffer.toString("latin1", 0, readSync(schedstat, buffer, 0, buffer.length, 0)),
      10,
    ) / 1e6
  );
}
