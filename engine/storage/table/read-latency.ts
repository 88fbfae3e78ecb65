/**
 * Chooses between blocking and asynchronous reads by their measured latency. The page cache answers
 * in a few microseconds, which is less than it costs to suspend a request.
 */

/**
 * Above this mean latency of blocking reads, reads become asynchronous. That costs about as much
 * processor time for each of them, also for those that the page cache answers.
 */
const SLOW_US = 80;
/** A probe begins with this mean. A read of a millisecond ends it, but not one of a fast SSD. */
const PROBE_US = 62;
/** The mean is taken over about this many reads. */
const WINDOW = 48;
/** A read counts at most this much, because the thread may have been preempted during it. */
const LONGEST_US = 1000;
/** Copying from the page cache is no latency. */
const COPIED_BYTES_PER_US = 2048;
/** An asynchronous read that took longer was certainly slow. Its time includes two thread hops. */
const SLOW_ASYNC_US = 150;
/**
 * A read slower than `SLOW_ASYNC_US` counts this much towards the next probe. Any other counts 1.
 */
const SLOW_READ_WEIGHT = 1 / 64;
/** Reads between two probes. The interval doubles with each probe that finds the disk slow. */
const FIRST_PROBE_READS = 64;
const MAX_PROBE_READS = 16_384;

export class ReadLatency {
  /** True while reads should be asynchronous. */
  isSlow: boolean = false;
  #meanUs = 0;
  #probeReads = FIRST_PROBE_READS;
  #untilProbe = 0;

  /** A blocking read of `bytes` has taken `us` microseconds. */
  observeBlocking(us: number, bytes: number): void {
    const latencyUs = Math.min(Math.max(us - bytes / COPIED_BYTES_PER_US, 0), LONGEST_US);
    this.#meanUs += (latencyUs - this.#meanUs) / WINDOW;
    if (this.#meanUs < SLOW_US / 2) this.#probeReads = FIRST_PROBE_READS;
    if (this.#meanUs <= SLOW_US || this.isSlow) return;
    this.isSlow = true;
    this.#untilProbe = this.#probeReads;
    this.#probeReads = Math.min(2 * this.#probeReads, MAX_PROBE_READS);
  }

  /**
   * An asynchronous read has taken at least `us`. A busy driver cannot measure more than that, so
   * only a probe ends the slow mode: reads block again until their mean is too high.
   */
  observeAsync(us: number): void {
    if (!this.isSlow) return;
    this.#untilProbe -= us > SLOW_ASYNC_US ? SLOW_READ_WEIGHT : 1;
    if (this.#untilProbe > 0) return;
    this.isSlow = false;
    this.#meanUs = PROBE_US;
  }
}
