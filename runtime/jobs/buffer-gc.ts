/**
 * Frees a thread's short-lived buffers early. V8 lets 32 MiB of them accumulate before it collects
 * the young generation, but counts them towards the next full collection, which they would start
 * needlessly. The allocator also rarely returns such a peak to the system.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const SLACK_BYTES = 12 << 20;
/** The interval of checks doubles up to the second value while buffers hardly grow. */
const [BUSY_MS, IDLE_MS] = [25, 800];

export interface Heap {
  readonly bufferBytes: () => number;
  readonly collect: (options?: { readonly type: "minor" }) => void;
}

/** Collects all garbage of the calling thread, or its young generation. */
export function garbageCollector(): Heap["collect"] {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Heap["collect"];
}

function threadHeap(): Heap {
  const collect = garbageCollector();
  // Until a thread's first full collection, V8's threshold for it ignores `limitGarbage`.
  collect();
  return { bufferBytes: () => getHeapStatistics().external_memory, collect };
}

/**
 * Returns a check to call often, which collects the young generation whenever buffers have grown by
 * `slackBytes`. It returns their growth since the last check.
 */
export function bufferCollector(slackBytes: number, heap: Heap = threadHeap()): () => number {
  // Buffers are freed concurrently, so what survived a collection shows only in later readings.
  let least = Infinity;
  let last = 0;
  return () => {
    const bytes = heap.bufferBytes();
    const growth = bytes - last;
    last = bytes;
    least = Math.min(least, bytes);
    if (bytes - least >= slackBytes) {
      heap.collect({ type: "minor" });
      least = bytes;
    }
    return growth;
  };
}

/** The time until the next check, after buffers have changed by `growth` within `lastMs`. */
export const nextCheckMs = (lastMs: number, growth: number): number =>
  Math.abs(growth) > SLACK_BYTES / 8 ? BUSY_MS : Math.min(2 * lastMs, IDLE_MS);

/** Collects the calling thread's short-lived buffers from now on. */
export function collectBuffers(slackBytes: number = SLACK_BYTES): void {
  const check = bufferCollector(slackBytes);
  const poll = (lastMs: number): void => {
    const waitMs = nextCheckMs(lastMs, check());
    setTimeout(poll, waitMs, waitMs).unref();
  };
  poll(IDLE_MS);
}
