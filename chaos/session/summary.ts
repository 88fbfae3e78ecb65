/** Adds up the runs of the seeds, and groups their failures by the kinds of faults that acted. */
import { describeProtections, type Protection } from "../cluster/protections.ts";
import { addCoverage, describeCoverage, NO_COVERAGE } from "../faults/coverage.ts";
import { type Kind, KINDS } from "../faults/kinds.ts";
import { counted, describeCounts } from "../report.ts";
import type { Result } from "../run.ts";

/** A line lists at most so many seeds. */
const MAX_LISTED = 50;

/** Names the group of a failed run, such as `rollback, busy`. */
export const groupOf = ({ counts }: Result): string =>
  KINDS.filter((kind) => counts.has(kind)).join(", ") || "no faults";

export class Summary {
  #passed = 0;
  #lateRequests = 0;
  #coverage = NO_COVERAGE;
  readonly #counts = new Map<Kind, number>();
  readonly #protections = new Set<Protection>();
  readonly #failedSeeds = new Map<string, number[]>();
  readonly #seedsWithoutVerdict: number[] = [];

  /** The number of runs that have passed or failed. */
  get verdicts(): number {
    return this.#passed + this.#failed;
  }

  get lacksVerdict(): boolean {
    return this.#seedsWithoutVerdict.length > 0;
  }

  add(seed: number, result: Result): void {
    this.#coverage = addCoverage(this.#coverage, result.coverage);
    this.#lateRequests += result.lateRequests;
    for (const protection of result.protections) this.#protections.add(protection);
    for (const [kind, count] of result.counts)
      this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + count);
    if (result.failure === undefined) this.#passed += 1;
    else {
      const group = groupOf(result);
      this.#failedSeeds.set(group, [...(this.#failedSeeds.get(group) ?? []), seed]);
    }
  }

  addWithoutVerdict(seed: number): void {
    this.#seedsWithoutVerdict.push(seed);
  }

  lines(): readonly string[] {
    const late = `${counted(this.#lateRequests, "request")} came too close to the timeout to get a fault. Raise --timeout.`;
    return [
      ...describeCoverage(this.#coverage),
      ...(this.#lateRequests > 0 ? [late] : []),
      ...describeProtections(this.#protections),
      ...this.#verdictLines(),
    ];
  }

  get #failed(): number {
    return [...this.#failedSeeds.values()].reduce((sum, seeds) => sum + seeds.length, 0);
  }

  #verdictLines(): readonly string[] {
    const total = this.verdicts + this.#seedsWithoutVerdict.length;
    if (this.#passed === total)
      return total > 1 ? [`All ${total} runs passed (${describeCounts(this.#counts)}).`] : [];
    const groups = [...this.#failedSeeds]
      .toSorted(([, a], [, b]) => b.length - a.length)
      .map(([group, seeds]) => `  ${group}: ${describeSeeds(seeds)}`);
    return [
      `${this.#failed} of ${counted(total, "run")} failed${groups.length > 0 ? ", by their faults:" : "."}`,
      ...groups,
      ...(this.lacksVerdict ? [`No verdict: ${describeSeeds(this.#seedsWithoutVerdict)}`] : []),
    ];
  }
}

function describeSeeds(seeds: readonly number[]): string {
  const listed = seeds.toSorted((a, b) => a - b).slice(0, MAX_LISTED);
  const rest = seeds.length > MAX_LISTED ? ` and ${seeds.length - MAX_LISTED} more` : "";
  return `${seeds.length === 1 ? "seed" : "seeds"} ${listed.join(", ")}${rest}`;
}
