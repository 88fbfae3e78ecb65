/** Detects hung runs by CPU time, since wall time is unreliable on a busy machine. */
import { statOf } from "../../runtime/files/lock.ts";

export interface Limits {
  /** Polling interval. */
  readonly lookMs: number;
  /** CPU time allowed per job. The longest runs need half a minute. */
  readonly seconds: number;
  /** Consecutive polls without progress that count as a hang. */
  readonly idleLooks: number;
}

/** 15 minutes of CPU time, or 10 idle minutes. */
export const LIMITS: Limits = { lookMs: 10_000, seconds: 900, idleLooks: 60 };
/** An idle process uses less in ten minutes; one that has to share a core with many uses more. */
const IDLE_SECONDS = 0.1;

/** Mutable: watches a process over one job. */
export class Watchdog {
  readonly #pid: number;
  readonly #limits: Limits;
  readonly #begunSeconds: number;
  #movedSeconds = 0;
  #looks = 0;
  #idleLooks = 0;

  constructor(pid: number, limits: Limits) {
    this.#pid = pid;
    this.#limits = limits;
    this.#begunSeconds = processorSeconds(pid) ?? 0;
  }

  /** Call every `lookMs`. Returns the reason if the job is hung. */
  look(): string | undefined {
    const { lookMs, seconds: most, idleLooks } = this.#limits;
    this.#looks += 1;
    // Fall back to wall time if CPU time is unavailable.
    const seconds =
      (processorSeconds(this.#pid) ?? this.#looks * lookMs * 0.001) - this.#begunSeconds;
    if (seconds > most) return `the run does not end: it has used ${most} s of processor time`;
    if (seconds - this.#movedSeconds > IDLE_SECONDS) {
      this.#movedSeconds = seconds;
      this.#idleLooks = 0;
      return undefined;
    }
    this.#idleLooks += 1;
    if (this.#idleLooks < idleLooks) return undefined;
    return "the run does not end: the worker is idle";
  }
}

/** CPU time of a process; undefined without /proc. */
function processorSeconds(pid: number): number | undefined {
  const stat = statOf(pid);
  // In hundredths of a second on every architecture that Node runs on.
  return stat === undefined ? undefined : (Number(stat[11]) + Number(stat[12])) / 100;
}
