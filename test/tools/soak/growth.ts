/** Judges whether a resource that was sampled at regular times has stayed level. */

/** With fewer samples in a third of the run, one late garbage collection would decide. */
const MIN_SAMPLES = 9;

export const MINUTES_PER_DAY = 1440;

export interface Sample {
  readonly liveMib: number;
  readonly residentMib: number;
  readonly descriptors: number;
}

interface Growth {
  readonly liveMibPerDay: number;
  readonly residentMib: number;
  readonly descriptors: number;
}

/** Resident memory varies far more than the live heap, but only it shows a leak of native code. */
const MAX_GROWTH: Growth = { liveMibPerDay: 50, residentMib: 16, descriptors: 10 };

const describe = ({ liveMibPerDay, residentMib, descriptors }: Growth): string =>
  `${liveMibPerDay} MiB a day of live heap, ${residentMib} resident MiB and ${descriptors} descriptors`;

export const LIMITS: string = describe(MAX_GROWTH);

/** Takes one sample of a process for each minute. */
export function judge(samples: readonly Sample[]): { isLevel: boolean; growth: string } {
  const of = (field: keyof Sample): number => growthOf(samples.map((one) => one[field]));
  const days = Math.floor(samples.length / 3) / MINUTES_PER_DAY;
  const growth = {
    liveMibPerDay: Math.round(of("liveMib") / days),
    residentMib: of("residentMib"),
    descriptors: of("descriptors"),
  };
  const fields = Object.keys(growth) as (keyof Growth)[];
  return {
    isLevel: fields.every((field) => growth[field] <= MAX_GROWTH[field]),
    growth: describe(growth),
  };
}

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
