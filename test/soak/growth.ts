/** Judges whether a resource that was sampled at regular times has stayed level. */

/** With fewer samples in a third of the run, one late garbage collection would decide. */
export const MIN_SAMPLES = 9;

/**
 * How far the lower quartile of the last third exceeds that of the middle third. The first third is
 * the warm-up. Low samples have little garbage, but the very lowest may be from a moment in which
 * V8 has released its young generation.
 */
export function growthOf(samples: readonly number[]): number {
  if (samples.length < MIN_SAMPLES)
    throw new Error(`${samples.length} rounds cannot show growth: run for more minutes`);
  const third = Math.floor(samples.length / 3);
  return lowerQuartile(samples.slice(-third)) - lowerQuartile(samples.slice(-2 * third, -third));
}

const lowerQuartile = (samples: readonly number[]): number =>
  samples.toSorted((a, b) => a - b)[samples.length >> 2]!;
