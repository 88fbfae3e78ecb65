/** Warns of watches that cannot advance, because by default they keep trying and never fail. */
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import type { Clock, Ports, Signal } from "../ports.ts";

/** An ordinary call would have failed by then. */
export const LASTING_STALL_MS: number = TIMEOUT_MS;
/** One outage stalls all watches of a client. */
const QUIET_MS = 60_000;

export class StallWarnings {
  readonly #ports: Ports;
  #warnedMs = -Infinity;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Returns false if the client's last warning is too recent. */
  readonly warn = (cause: string): boolean => {
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs - this.#warnedMs < QUIET_MS) return false;
    this.#warnedMs = nowMs;
    this.#ports.warn?.(`rutile/client cannot continue a watch, and keeps trying: ${cause}`);
    return true;
  };

  /** A backoff for one call of a watch, which warns if that is retried for long. */
  backoff(timeoutMs: number | undefined, signal: Signal | undefined): Backoff {
    const ports = this.#ports;
    let hasWarned = false;
    const clock: Clock = {
      nowMs: () => ports.clock.nowMs(),
      sleep: (ms, woken) => {
        if (backoff.elapsedMs >= LASTING_STALL_MS && backoff.lastFailure !== "")
          hasWarned ||= this.warn(backoff.lastFailure);
        return ports.clock.sleep(ms, woken);
      },
    };
    const backoff = new Backoff({ ...ports, clock }, timeoutMs ?? Infinity, signal);
    return backoff;
  }
}
