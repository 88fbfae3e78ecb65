/**
 * Ends the calls that wait at a member which no longer leads, such as one without power. A call
 * that is merely slow goes on.
 */
import { Ending } from "../calls/signals.ts";
import type { Clock } from "../ports.ts";

/** A call is slow after one to two such intervals, and the leader is then checked in each. */
const CHECK_MS = 500;

export class UnansweredCalls {
  readonly #clock: Clock;
  readonly #onSlow: (endpoint: string) => void;
  /** The member of each call in flight, by the signal that ends the call. */
  readonly #calls = new Map<Ending, string>();
  /** Stops the timer, which runs only while there are calls. */
  #idle: Ending | undefined;

  constructor(clock: Clock, onSlow: (endpoint: string) => void) {
    this.#clock = clock;
    this.#onSlow = onSlow;
  }

  /** `send` gets the signal with which `endAllAt` ends the call. */
  watch<T>(endpoint: string, send: (signal: Ending) => Promise<T>): Promise<T> {
    const call = new Ending();
    const sent = send(call);
    this.#calls.set(call, endpoint);
    if (this.#idle === undefined) void this.#run((this.#idle = new Ending()));
    const remove = (): void => {
      this.#calls.delete(call);
      if (this.#calls.size > 0) return;
      this.#idle?.abort();
      this.#idle = undefined;
    };
    sent.then(remove, remove);
    return sent;
  }

  endAllAt(endpoint: string): void {
    for (const [call, member] of this.#calls) if (member === endpoint) call.abort();
  }

  async #run(idle: Ending): Promise<void> {
    for (;;) {
      const [[oldest], startMs] = [this.#calls.keys(), this.#clock.nowMs()];
      await this.#clock.sleep(CHECK_MS, idle);
      // A closed clock does not sleep.
      if (idle.aborted || this.#clock.nowMs() - startMs < CHECK_MS / 2) break;
      const endpoint = oldest && this.#calls.get(oldest);
      if (endpoint !== undefined) this.#onSlow(endpoint);
    }
    if (this.#idle === idle) this.#idle = undefined;
  }
}
