/** Tells whether this thread has processor time to spare. */
import { openSync, readSync } from "node:fs";

const WINDOW_MS = 200;
/** A thread that works or waits for a processor for more than this fraction of the time is busy. */
const BUSY_FRACTION = 0.5;

/** The file stays open, because opening it costs more than reading it. */
let schedstat: number | undefined;
const line = Buffer.alloc(64);

/** Linux counts how long the thread has waited for a processor. */
function queuedMs(): number {
  try {
    schedstat ??= openSync("/proc/thread-self/schedstat", "r");
    const length = readSync(schedstat, line, 0, line.length, 0);
    return Number(line.toString("latin1", 0, length).split(" ")[1]) / 1e6 || 0;
  } catch {
    return 0;
  }
}

const usedMs = (): number => performance.eventLoopUtilization().active + queuedMs();

export class ProcessorLoad {
  #since = performance.now();
  #usedMs = usedMs();
  #isBusy = false;

  /** The answer describes the last complete window. */
  isBusy(): boolean {
    const now = performance.now();
    if (now - this.#since < WINDOW_MS) return this.#isBusy;
    const used = usedMs();
    this.#isBusy = used - this.#usedMs > BUSY_FRACTION * (now - this.#since);
    [this.#since, this.#usedMs] = [now, used];
    return this.#isBusy;
  }
}
