/** What has become of the calls that one operation has sent to stores, in all its batches. */
export class SentCalls {
  /**
   * Whether a call was lost, so that it may have been executed or may still be. A later reply, even
   * to a retry of the same call, does not change that.
   */
  uncertain = false;
  /** The calls that were sent, except those that an overloaded store has refused. */
  count = 0;
  /** The backoffs of the batches that were refused so or not sent, until they are tried again. */
  refused: Set<object> | undefined;
  /** Whether a call was repeated for another reason. */
  isRepeated = false;
  /** Whether any call has ended, except as unsent or refused by an overloaded store. */
  reached = false;
  /** The requests that the operation has shared with others. */
  shared: SentCalls[] | undefined;
  #longestExpiredMs = 0;

  /** Whether any call may have had an effect. */
  get started(): boolean {
    return this.count > 0 || this.shared?.some(({ started }) => started) === true;
  }

  /** Whether any call has been refused by an overloaded store, or could not be sent. */
  get wasRefused(): boolean {
    return this.refused !== undefined || this.shared?.some(({ wasRefused }) => wasRefused) === true;
  }

  /** Whether no store has executed one of the batches, or ever will. */
  get lacksBatch(): boolean {
    return (this.refused?.size ?? 0) > 0 && !this.isRepeated;
  }

  /** None of the calls so far can commit the transaction, so only later ones count. */
  beginSecondPhase(): void {
    this.uncertain = false;
    this.reached = false;
  }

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
