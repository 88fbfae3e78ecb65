/** Hunts as text: lines while they run, and what those of one bug say together. */
import type { PlantedBug } from "./bug.ts";
import type { Failure, Hunted } from "./hunt.ts";

/** What the hunts of one bug have come to. */
export interface Row {
  readonly hunts: number;
  /** Hunts without a catch: those that used up their seeds, and those that used up their time. */
  readonly survived: number;
  readonly brokenOff: number;
  /**
   * Seeds that half of the hunts took at most, and nine of ten: Infinity where that caught nothing.
   */
  readonly median: number;
  readonly ninetieth: number;
  /** Processor time until the catch of a hunt in the middle. */
  readonly cpuSeconds: number;
  /** Which checks caught it, the most frequent first. */
  readonly checks: readonly string[];
}

/** `budget`: the seeds that each hunt had. */
export function rowOf(hunts: readonly Hunted[], budget: number): Row {
  const counts = new Map<string, number>();
  for (const { caught } of hunts) {
    if (caught !== undefined) counts.set(caught.check, (counts.get(caught.check) ?? 0) + 1);
  }
  const inVain = hunts.filter(({ caught }) => caught === undefined);
  const survived = inVain.filter(({ seeds }) => seeds >= budget).length;
  const seeds = hunts.map((one) => (one.caught === undefined ? Infinity : one.seeds));
  return {
    hunts: hunts.length,
    survived,
    brokenOff: inVain.length - survived,
    median: middleOf(seeds),
    ninetieth: quantile(seeds, 0.9),
    cpuSeconds: middleOf(hunts.map(secondsOf)),
    checks: [...counts].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1)).map(([check]) => check),
  };
}

/** Processor time until the catch. */
const secondsOf = ({ caught, cpuSeconds }: Hunted): number =>
  caught === undefined ? Infinity : cpuSeconds;

/** The smallest value that this fraction of them does not exceed; Infinity of none. */
function quantile(values: readonly number[], fraction: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.ceil(values.length * fraction) - 1] ?? Infinity;
}

const middleOf = (values: readonly number[]): number => quantile(values, 0.5);

/** A dash for what did not happen. */
const numberText = (value: number, digits = 0): string =>
  value === Infinity ? "–" : value.toFixed(digits);

/** What is to be said of hunts that caught nothing, if there are any. */
const missesOf = ({ hunts, survived, brokenOff }: Row): readonly string[] => [
  ...(survived > 0 ? [`SURVIVED ${survived} of ${hunts} hunts`] : []),
  ...(brokenOff > 0 ? [`out of time in ${brokenOff} of ${hunts} hunts`] : []),
];

export const HEADLINE = "bug   median   90 %    cpu s  caught by";

export function lineOf({ id }: PlantedBug, row: Row): string {
  const numbers =
    numberText(row.median).padStart(8) +
    numberText(row.ninetieth).padStart(7) +
    numberText(row.cpuSeconds, 1).padStart(9);
  return `${id.padEnd(4)}${numbers}  ${[...missesOf(row), ...row.checks].join(", ")}`;
}

/** How a hunt from `first` on has gone. */
export function huntText(
  { id }: PlantedBug,
  first: number,
  { caught, seeds, cpuSeconds }: Hunted,
): string {
  const end =
    caught === undefined
      ? `nothing in ${seeds} seeds`
      : `${caught.check} after ${seeds} seeds, in ${caught.scenario} ${caught.seed}`;
  return `${id} from seed ${first}: ${end} (${cpuSeconds.toFixed(1)} s)`;
}

/** Tells of the seeds that fail without the bug, too, and how to see that. */
export function reportAlarms({ falseAlarms }: Hunted): void {
  for (const alarm of falseAlarms) console.error(alarmText(alarm));
}

const alarmText = ({ scenario, seed, check }: Failure): string =>
  `FALSE ALARM, or a bug that nobody has planted: ${check} is violated without the planted bug\n` +
  `  npm run sim -- ${scenario} --seed ${seed} --by-reference`;
