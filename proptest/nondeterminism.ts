/** What a user's test sees of the guard against real clocks, timers and randomness. */

export type Ambient = "refuse" | "simulate";

export class NondeterminismError extends Error {
  override readonly name = "NondeterminismError";
}
