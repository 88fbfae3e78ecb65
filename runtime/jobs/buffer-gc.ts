/**
 * Bounds a thread's unreachable buffers. V8 lets about 64 MiB of them accumulate per thread, and
 * the allocator rarely returns that peak to the system, which matters under a small memory limit.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** A full collection of a larger heap would pause the thread for too long. */
const MAX_HEAP_BYTES = 64 << 20;
const CHECK_MS = 25;
const MAIN_THREAD_SLACK_BYTES = 12 << 20;

export interface Heap {
  readonly usage: () => { readonly external_memory: number; readonly used_heap_size: number };
  readonly collect: (options?: { readonly type: "minor" }) => void;
}

/** Collects all garbage of the calling thread, or its young generation. */
export function garbageCollector(): Heap["collect"] {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Heap["collect"];
}

/**
 * Returns a check to call often. Growth of buffers by `slackBytes` starts a young collection; a
 * full one follows if twice that much survives it.
 */
export function bufferCollector(
  slackBytes: number,
  heap: Heap = { usage: getHeapStatistics, collect: garbageCollector() },
): () => void {
  // Buffers are freed concurrently, so what survived a collection shows only in later readings.
  let leastSinceYoung = Infinity;
  let leastSinceFull = Infinity;
  return () => {
    const { external_memory: bytes, used_heap_size: heapBytes } = heap.usage();
    leastSinceYoung = Math.min(leastSinceYoung, bytes);
    leastSinceFull = Math.min(leastSinceFull, bytes);
    if (bytes - leastSinceYoung < slackBytes) return;
    if (leastSinceYoung - leastSinceFull >= 2 * slackBytes && heapBytes <= MAX_HEAP_BYTES) {
      heap.collect();
      leastSinceFull = bytes;
    } else {
      heap.collect({ type: "minor" });
    }
    leastSinceYoung = bytes;
  };
}

/** Collects the main thread's buffers once the process has exceeded `limitBytes`, until stopped. */
export function collectBuffersAbove(limitBytes: number): () => void {
  const check = bufferCollector(MAIN_THREAD_SLACK_BYTES);
  let timer: NodeJS.Timeout;
  const poll = (): void => {
    // The peak, because reading the current size needs a free file descriptor.
    const isAbove = 1024 * process.resourceUsage().maxRSS > limitBytes;
    if (isAbove) check();
    timer = setTimeout(poll, isAbove ? CHECK_MS : 20 * CHECK_MS).unref();
  };
  poll();
  return () => clearTimeout(timer);
}
