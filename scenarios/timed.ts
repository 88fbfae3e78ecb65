/** What a batch with a time limit runs beyond the default batch. */

/** Scenarios that are too long for a batch of many seeds, but have checks that no other one has. */
export const TIMED_ONLY: readonly string[] = ["cost"];

/** Each scenario of the default batch gets so many runs early, whatever its weight. */
export const EARLY_RUNS = 3;
