/** Judges whether a resource that was sampled at regular times has stayed level. */

/** With fewer samples in a third of the run, one late garbage collection would decide. */
export const MIN_SAMPLES = 9;

/**
 * How far the least sample of the last third exceeds that of the middle third. The first third is
 * the warm-up. The least samples are those with the least garbage.
 */
export function growthOf(samples: readonly number[]): number {
  if (samples.length < MIN_SAMPLES)
    throw new Error(`${samples.length} rounds cannot show growth: run for more minutes`);
  const third = Math.floor(samples.length / 3);
  return Math.min(...samples.slice(-third)) - Math.min(...samples.slice(-2 * third, -third));
}
