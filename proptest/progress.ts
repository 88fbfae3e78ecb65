/**
 * Shows on standard error that a failure is being shrunk. fast-check does not say when it shrinks,
 * so this counts the runs of a function that has failed. A test mostly makes that function anew for
 * each run, so it is known by its source text.
 */

const PERIOD_SECONDS = 10;
const MAX_SERIES = 100;

/** Taken before a trap replaces it. Unlike the other clocks, fake timers leave it alone. */
const uptimeSeconds = process.uptime.bind(process);

/** Mutable: the runs of one function, as long as no pause between them exceeds the period. */
export class Series {
  #shownSeconds: number = uptimeSeconds();
  #activeSeconds: number = this.#shownSeconds;
  #failedSeconds: number | undefined;
  #reruns = 0;

  get isOver(): boolean {
    return uptimeSeconds() - this.#activeSeconds > PERIOD_SECONDS;
  }

  noteRun(): void {
    if (this.#failedSeconds !== undefined) this.#reruns += 1;
  }

  noteFailure(): void {
    this.#activeSeconds = uptimeSeconds();
    this.#failedSeconds ??= this.#activeSeconds;
  }

  /** Called in each turn of a run. A real timer would count as a source of nondeterminism. */
  showIfDue(): void {
    const now = (this.#activeSeconds = uptimeSeconds());
    if (this.#failedSeconds === undefined || now - this.#shownSeconds < PERIOD_SECONDS) return;
    this.#shownSeconds = now;
    const seconds = Math.round(now - this.#failedSeconds);
    process.stderr.write(
      `rutile/sim: still running: run ${this.#reruns} after a failure, ${seconds} s later\n`,
    );
  }
}

const bySource = new Map<string, Series>();

/** Returns the series of a run that begins. */
export function beginRun(body: (...args: never[]) => unknown): Series {
  const source = String(body);
  if (bySource.get(source)?.isOver === true) bySource.delete(source);
  if (bySource.size > MAX_SERIES) bySource.clear();
  const series = bySource.getOrInsertComputed(source, () => new Series());
  series.noteRun();
  return series;
}
