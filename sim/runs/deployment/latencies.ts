/**
 * The median time of calls, as a program that calls all the time would have it. Probes are sparse
 * while nothing happens, so each stands for the calls of the pause that follows it.
 */
import { type Phase, PHASES } from "./downtime.ts";

interface Sample {
  readonly phase: Phase;
  readonly ms: number;
  readonly endUs: number;
}

/** Times are kept with so many digits, which bounds their number. */
const DIGITS = 3;

export class Latencies {
  /** By phase and by the time of a call, the pauses that such calls stand for. */
  readonly #weightsUs = new Map<Phase, Map<number, number>>();
  /** By group, the last call, whose pause goes on. */
  readonly #last = new Map<number, Sample>();

  /** The group's next call begins, or its probe ends. */
  endPause(group: number, timeUs: number): void {
    const sample = this.#last.get(group);
    if (sample === undefined) return;
    this.#last.delete(group);
    const weights = this.#weightsUs.getOrInsertComputed(sample.phase, () => new Map());
    weights.set(sample.ms, (weights.get(sample.ms) ?? 0) + pauseUs(sample, timeUs));
  }

  add(group: number, phase: Phase, fromUs: number, endUs: number): void {
    const ms = Number(((endUs - fromUs) / 1000).toPrecision(DIGITS));
    this.#last.set(group, { phase, ms, endUs });
  }

  forget(phase: Phase): void {
    this.#weightsUs.delete(phase);
    for (const [group, sample] of this.#last) if (sample.phase === phase) this.#last.delete(group);
  }

  mediansMs(timeUs: number): Partial<Record<Phase, number>> {
    const medians: Partial<Record<Phase, number>> = {};
    for (const phase of PHASES) {
      const open = [...this.#last.values()].filter((one) => one.phase === phase);
      const weighted = [
        ...(this.#weightsUs.get(phase) ?? []),
        ...open.map((one) => [one.ms, pauseUs(one, timeUs)] as const),
      ].sort(([a], [b]) => a - b);
      let leftUs = weighted.reduce((sum, [, us]) => sum + us, 0) / 2;
      const [ms] = weighted.find(([, us]) => (leftUs -= us) <= 0) ?? [];
      if (ms !== undefined) medians[phase] = ms;
    }
    return medians;
  }
}

const pauseUs = ({ endUs }: Sample, timeUs: number): number => Math.max(1, timeUs - endUs);
