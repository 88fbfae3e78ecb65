/** The chances of faults at requests, in the simulator and in `rutile chaos`. */

/** The share of the sources that have faults in a run, and the chance at each of their writes. */
export type Profile = readonly [share: number, rate: number];

export const FREQUENT: readonly Profile[] = [
  [1, 0.45],
  [0.8, 0.5],
  [0.45, 0.5],
  [1, 0.1],
];

const RECOVERY_REQUESTS = 8;

/** A process has recovered after a write without a fault, or after a few other such requests. */
export class Recovery {
  /** The faults from which the process has not recovered. */
  faults = 0;
  #requests = 0;

  noteFault(): void {
    this.faults += 1;
    this.#requests = 0;
  }

  noteSpared(isWrite: boolean): void {
    if (isWrite || ++this.#requests === RECOVERY_REQUESTS) this.faults = 0;
  }
}

/** Divides the chance of a request that has had `earlier` faults, so that retries succeed. */
export const retryDivisor = (earlier: number): number => 1 + 3 * earlier * earlier * earlier;
