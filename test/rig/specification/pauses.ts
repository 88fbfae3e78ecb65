/** Measures for how long a busy machine has kept this process from running. */

const PERIOD_MS = 50;

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** A pause is the time by which a timer is late, less the time for which the process computed. */
export class Pauses {
  readonly #nowMs: () => number;
  readonly #cpuMs: () => number;
  readonly #timer = setInterval(() => this.#sample(), PERIOD_MS).unref();
  readonly #pauses: { readonly endMs: number; readonly ms: number }[] = [];
  #last: { readonly nowMs: number; readonly cpuMs: number };

  constructor(nowMs: () => number, cpuMs: () => number = processCpuMs) {
    this.#nowMs = nowMs;
    this.#cpuMs = cpuMs;
    this.#last = { nowMs: nowMs(), cpuMs: cpuMs() };
  }

  /** The milliseconds of all pauses from `startMs` until now. */
  since(startMs: number): number {
    this.#sample();
    return this.#pauses
      .filter(({ endMs }) => endMs > startMs)
      .reduce((sum, { endMs, ms }) => sum + Math.min(ms, endMs - startMs), 0);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const [nowMs, cpuMs] = [this.#nowMs(), this.#cpuMs()];
    const ms = nowMs - this.#last.nowMs - PERIOD_MS - (cpuMs - this.#last.cpuMs);
    if (ms > 0) this.#pauses.push({ endMs: nowMs, ms });
    this.#last = { nowMs, cpuMs };
  }
}
