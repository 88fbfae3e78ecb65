/**
 * Ticks both nodes from one timer, and rarely while the database is idle. Neither has a peer that
 * waits for its heartbeats.
 */

/** Less than the oracle's window, so that a timestamp rarely waits for the next one. */
const IDLE_TICK_MS = 900;
/** The database is idle after so many ticks without work. */
const IDLE_AFTER_TICKS = 10;

export class Ticker {
  readonly #tickMs: number;
  readonly #tick: () => void;
  readonly #hasWork: () => boolean;
  #timer: NodeJS.Timeout | undefined;
  #idleTicks = 0;

  constructor(tickMs: number, tick: () => void, hasWork: () => boolean) {
    this.#tickMs = tickMs;
    this.#tick = tick;
    this.#hasWork = hasWork;
  }

  start(): void {
    this.#repeat(this.#tickMs);
  }

  /** Work has arrived. */
  wake(): void {
    if (this.#idleTicks >= IDLE_AFTER_TICKS) this.#repeat(this.#tickMs);
    this.#idleTicks = 0;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#idleTicks = 0;
  }

  #repeat(ms: number): void {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => {
      if (this.#hasWork()) this.wake();
      else if (++this.#idleTicks === IDLE_AFTER_TICKS) this.#repeat(IDLE_TICK_MS);
      this.#tick();
    }, ms);
  }
}
