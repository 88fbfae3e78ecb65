/**
 * Chooses between the calling thread and the thread pool for the log's syncs, by their measured
 * latency. On a fast disk, the hops to the pool and back take a large part of a commit's time.
 */
import { type FileCalls, ON_POOL } from "./operations.ts";
import { IN_PLACE } from "./writer.ts";

/** Above this mean latency, syncs run on the pool. */
const SLOW_MS = 1;
/** The mean is taken over about this many syncs. */
const WINDOW = 16;

/** A sync blocks only if `mayBlock()`, and recent ones were fast. */
export function withBlockingSyncs(
  mayBlock: () => boolean,
  pooled: FileCalls = ON_POOL,
  blocking: FileCalls = IN_PLACE,
  nowMs: () => number = () => performance.now(),
): FileCalls {
  let meanMs = SLOW_MS;
  return {
    ...pooled,
    fdatasync(fd, after) {
      // A sync on a busy thread is not measured, because its time would include the other work.
      if (!mayBlock()) return pooled.fdatasync(fd, after);
      const begunMs = nowMs();
      return (meanMs < SLOW_MS ? blocking : pooled).fdatasync(fd, (error) => {
        meanMs += (nowMs() - begunMs - meanMs) / WINDOW;
        after(error);
      });
    },
  };
}
