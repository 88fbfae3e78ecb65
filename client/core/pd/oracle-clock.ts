/** The oracle's time between two timestamps, and a warning if the client's clock differs. */
import type { Ports } from "../ports.ts";

/** An estimate is within this of the oracle's time, or counts as uncertain. */
const PRECISION_MS = 500;
const TOLERANCE_MS = 5000;

export class OracleClock {
  readonly #ports: Ports;
  /** The physical component of the latest timestamp; -1 before the first. */
  #ms = -1;
  /** The client's clocks when it arrived, and how long it took. */
  #monotonicMs = 0;
  #wallMs = 0;
  #delayMs = 0;
  #hasWarned = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  wallMs(): number {
    return this.#ports.wallMs?.() ?? this.#ports.clock.nowMs();
  }

  /** Records a timestamp that was requested when the wall clock showed `askedMs`. */
  record(ms: number, askedMs: number): void {
    const wallMs = this.wallMs();
    if (this.#ports.wallMs !== undefined) this.#compare(ms, askedMs, wallMs);
    if (ms < this.#ms) return;
    this.#ms = ms;
    this.#monotonicMs = this.#ports.clock.nowMs();
    this.#wallMs = wallMs;
    this.#delayMs = Math.abs(wallMs - askedMs);
  }

  /** By the monotonic clock, which stops in a suspension. Infinite before the first timestamp. */
  monotonicEstimateMs(): number {
    return this.#ms < 0 ? Infinity : this.#ms + this.#ports.clock.nowMs() - this.#monotonicMs;
  }

  /**
   * The oracle's time now, counted by the wall clock so that it stands still with a fake one. It is
   * uncertain after a pause, a suspension or a step of that clock.
   */
  estimate(): { readonly ms: number; readonly isCertain: boolean } {
    const [byWall, byMonotonic] = [
      this.#ms + this.wallMs() - this.#wallMs,
      this.monotonicEstimateMs(),
    ];
    const agree = Math.abs(byWall - byMonotonic) <= PRECISION_MS;
    const ms = Math.max(this.#ms, Math.round(agree ? byWall : byMonotonic));
    return { ms, isCertain: agree && this.#delayMs <= PRECISION_MS };
  }

  #compare(ms: number, askedMs: number, wallMs: number): void {
    const aheadMs = ms - Math.max(askedMs, wallMs);
    const behindMs = Math.min(askedMs, wallMs) - ms;
    if (this.#hasWarned || Math.max(aheadMs, behindMs) <= TOLERANCE_MS) return;
    this.#hasWarned = true;
    const seconds = Math.round(Math.max(aheadMs, behindMs) / 1000);
    this.#ports.warn?.(
      `the database's time is ${seconds} s ${aheadMs > 0 ? "ahead of" : "behind"} this machine's clock: a clock is wrong, or was wrong earlier. Values expire by the database's time, and expiresAtMs is given in it`,
    );
  }
}
