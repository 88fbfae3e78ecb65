/** Tells whether this thread has processor time to spare. */
import { openSync, readSync } from "node:fs";

const WINDOW_MS = 200;
/** A thread that works or waits for a processor for more than this fraction of the time is busy. */
const BUSY_FRACTION = 0.5;
const MAX_WAKE_UP_SHARE = 0.5;

/** The file stays open, because opening it costs more than reading it. */
let schedstat: number | undefined;
const line = Buffer.alloc(64);

/** Totals in milliseconds. Only Linux counts `running` and `queued`, the wait for a processor. */
interface Times {
  readonly now: number;
  readonly active: number;
  readonly running: number;
  readonly queued: number;
}

function readTimes(): Times {
  const [running = 0, queued = 0] = readSchedstat();
  const { active } = performance.eventLoopUtilization();
  return { now: performance.now(), active, running, queued };
}

/** For how long this thread has run, and for how long it has waited for a processor. */
export function readSchedstat(): readonly number[] {
  try {
    schedstat ??= openSync("/proc/thread-self/schedstat", "r");
    const length = readSync(schedstat, line, 0, line.length, 0);
    const fields = line.toString("latin1", 0, length).split(" ");
    return fields.map((nanoseconds) => Number(nanoseconds) / 1e6 || 0);
  } catch {
    return [];
  }
}

/**
 * The event loop's `active` time includes most waits for a processor, but not the wait between a
 * wake-up and the thread's start, which only `runnable` has. On a busy host even a light load waits
 * there most of the time, so that wait counts only in proportion to the active time.
 */
export const busyTime = (active: number, runnable: number): number =>
  Math.min(Math.max(active, runnable), (1 + MAX_WAKE_UP_SHARE) * active);

export class ProcessorLoad {
  #times = readTimes();
  #isBusy = false;
  #busyMs = 0;

  /** The answer describes the last complete window. */
  isBusy(): boolean {
    this.#measure();
    return this.#isBusy;
  }

  /** For how long the thread has had work, in all complete windows. */
  busyMs(): number {
    this.#measure();
    return this.#busyMs;
  }

  #measure(): void {
    const before = this.#times;
    if (performance.now() - before.now < WINDOW_MS) return;
    this.#times = readTimes();
    const passed = (field: keyof Times): number => this.#times[field] - before[field];
    this.#isBusy = passed("active") + passed("queued") > BUSY_FRACTION * passed("now");
    this.#busyMs += busyTime(passed("active"), passed("running") + passed("queued"));
  }
}
