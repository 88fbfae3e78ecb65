/** What has become of the calls that one operation has sent to stores, in all its batches. */
export class SentCalls {
  /**
   * Whether a call was lost, so that it may have been executed or may still be. A later reply, even
   * to a retry of the same call, does not change that.
   */
  uncertain = false;
  /** Whether any call was sent. */
  started = false;
  /** Whether any call has ended, whatever its outcome. */
  reached = false;
  #longestExpiredMs = 0;

  noteExpired(timeoutMs: number): void {
    this.#longestExpiredMs = Math.max(this.#longestExpiredMs, timeoutMs);
  }

  /**
   * At least twice the longest timeout that has expired. A call that is only slow would otherwise
   * start again and again, however much time the operation has.
   */
  nextTimeoutMs(usualMs: number): number {
    return Math.max(usualMs, 2 * this.#longestExpiredMs);
  }
}
