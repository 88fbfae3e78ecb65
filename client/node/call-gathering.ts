/**
 * Decides how long a call waits for others to share its message. Concurrent calls wait for the end
 * of the event loop's turn. While a client makes one call at a time, they wait only for the pending
 * promise jobs, which saves a turn for each call.
 */

/** A client counts as sequential after so many calls in a row have overlapped with no other. */
const SEQUENTIAL_CALLS = 8;

/** A test that fakes only this function must not stop a client after its first calls. */
const nextTick = process.nextTick.bind(process);

export class CallGathering {
  #pending = 0;
  #loneCalls = 0;

  began(): void {
    this.#loneCalls = this.#pending === 0 ? this.#loneCalls + 1 : 0;
    this.#pending += 1;
  }

  ended(): void {
    this.#pending -= 1;
  }

  readonly later: (run: () => void) => void = (run) => {
    if (this.#loneCalls >= SEQUENTIAL_CALLS) nextTick(run);
    else setImmediate(run);
  };
}
