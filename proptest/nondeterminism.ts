/** What a user's test sees of the guard against real clocks, timers and randomness. */

/** Whether real clocks, timers and randomness throw or are simulated. */
export type Ambient = "refuse" | "simulate";

/** Simulated code used a source of nondeterminism. */
export class NondeterminismError extends Error {
  override readonly name = "NondeterminismError";
}
