/**
 * When a run is taken to have no end. Processor time is what counts: on a busy machine any run may
 * take long by the clock.
 */
import { statOf } from "../../runtime/files/lock.ts";

export interface Limits {
  /** How often a process is looked at. */
  readonly lookMs: number;
  /** Of processor time for one job. The longest runs need half a minute. */
  readonly seconds: number;
  /** Looks in a row that find nothing done. */
  readonly idleLooks: number;
}

/** A quarter of an hour of work, or ten minutes of waiting for something that does not come. */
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

  /** To be called every `lookMs`. Says why the job has no end; undefined while it may have one. */
  look(): string | undefined {
    const { lookMs, seconds: most, idleLooks } = this.#limits;
    this.#looks += 1;
    // Where the system does not tell, the clock has to do.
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

/** What a process has used; undefined where there is no /proc. */
function processorSeconds(pid: number): number | undefined {
  const stat = statOf(pid);
  // In hundredths of a second on every architecture that Node runs on.
  return stat === undefined ? undefined : (Number(stat[11]) + Number(stat[12])) / 100;
}
