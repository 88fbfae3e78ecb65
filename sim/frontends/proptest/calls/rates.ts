/** The chances of faults at requests, in the simulator and in `rutile chaos`. */

/** The share of the sources that have faults in a run, and the chance at each of their writes. */
export type Profile = readonly [share: number, rate: number];

export const FREQUENT: readonly Profile[] = [
  [1, 0.45],
  [0.8, 0.5],
  [0.45, 0.5],
  [1, 0.1],
];

/** A process has recovered after a write without a fault, or after so many other requests. */
export const RECOVERY = 8;

/** Divides the chance of a request that has had `earlier` faults, so that retries succeed. */
export const retryDivisor = (earlier: number): number => 1 + 3 * earlier * earlier * earlier;
