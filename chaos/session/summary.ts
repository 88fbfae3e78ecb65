/** Adds up the runs of the seeds, and groups their failures by the tests that failed. */
import { describeProtections, type Protection } from "../cluster/protections.ts";
import { Omissions } from "../faults/absorbed.ts";
import { addCoverage, describeCoverage, NO_COVERAGE } from "../faults/traffic/coverage.ts";
import { type Kind, KINDS } from "../faults/kinds.ts";
import { counted, describeCounts } from "../report.ts";
import type { Result } from "../run.ts";

/** The summary lists at most so many groups, and so many seeds of each. */
const MAX_LISTED = 50;
const NAMED_GROUPS = 3;

/** The groups of a failed run: its failed tests, or else its faults, such as `rollback, busy`. */
export function groupsOf({ failure, counts }: Result): readonly string[] {
  if (failure?.tests.length) return failure.tests.map(({ name }) => name);
  return [KINDS.filter((kind) => counts.has(kind)).join(", ") || "no faults"];
}

/** Such as `TestRefund, TestStock and 3 more`. */
export function describeGroups(groups: readonly string[]): string {
  const others = groups.length - NAMED_GROUPS;
  return groups.slice(0, NAMED_GROUPS).join(", ") + (others > 0 ? ` and ${others} more` : "");
}

export class Summary {
  readonly omissions: Omissions = new Omissions();
  #passed = 0;
  #failed = 0;
  #lateRequests = 0;
  #coverage = NO_COVERAGE;
  readonly #counts = new Map<Kind, number>();
  readonly #protections = new Set<Protection>();
  readonly #seedsByTest = new Map<string, number[]>();
  /** The failed runs whose output names no test. */
  readonly #seedsByFaults = new Map<string, number[]>();
  readonly #seedsWithoutVerdict: number[] = [];

  /** The number of runs that have passed or failed. */
  get verdicts(): number {
    return this.#passed + this.#failed;
  }

  get lacksVerdict(): boolean {
    return this.#seedsWithoutVerdict.length > 0;
  }

  get hasFaults(): boolean {
    return this.#counts.size > 0;
  }

  /** The groups of the failed runs so far. */
  get groups(): ReadonlySet<string> {
    return new Set([...this.#seedsByTest.keys(), ...this.#seedsByFaults.keys()]);
  }

  add(seed: number, result: Result): void {
    this.#coverage = addCoverage(this.#coverage, result.coverage);
    this.#lateRequests += result.lateRequests;
    for (const protection of result.protections) this.#protections.add(protection);
    for (const [kind, count] of result.counts)
      this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + count);
    if (result.failure === undefined) this.#passed += 1;
    else {
      this.#failed += 1;
      const seeds = result.failure.tests.length > 0 ? this.#seedsByTest : this.#seedsByFaults;
      for (const group of groupsOf(result)) seeds.getOrInsert(group, []).push(seed);
    }
  }

  addWithoutVerdict(seed: number): void {
    this.#seedsWithoutVerdict.push(seed);
  }

  /** Without `hasTested`, passed runs are no verdict. */
  lines(hasTested: boolean): readonly string[] {
    const late = `${counted(this.#lateRequests, "request")} came too close to the timeout to get a fault. Raise --timeout.`;
    return [
      ...describeCoverage(this.#coverage),
      ...this.omissions.describe(),
      ...(this.#lateRequests > 0 ? [late] : []),
      ...describeProtections(this.#protections),
      ...(hasTested ? this.#verdictLines() : []),
    ];
  }

  #verdictLines(): readonly string[] {
    const total = this.verdicts + this.#seedsWithoutVerdict.length;
    if (this.#passed === total)
      return total > 1 ? [`All ${total} runs passed (${describeCounts(this.#counts)}).`] : [];
    const [tests, faults] = [linesOf(this.#seedsByTest), linesOf(this.#seedsByFaults)];
    const by = tests.length > 0 ? ", by their failed tests:" : ", by their faults:";
    const hasBoth = tests.length > 0 && faults.length > 0;
    return [
      `${this.#failed} of ${counted(total, "run")} failed${this.#failed > 0 ? by : "."}`,
      ...tests,
      ...(hasBoth ? ["Those whose output names no test, by their faults:"] : []),
      ...faults,
      ...(this.lacksVerdict ? [`No verdict: ${describeSeeds(this.#seedsWithoutVerdict)}`] : []),
    ];
  }
}

/** The largest groups come first. */
function linesOf(groups: ReadonlyMap<string, readonly number[]>): readonly string[] {
  const lines = [...groups]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .slice(0, MAX_LISTED)
    .map(([group, seeds]) => `  ${group}: ${describeSeeds(seeds)}`);
  return groups.size > MAX_LISTED ? [...lines, `  and ${groups.size - MAX_LISTED} more`] : lines;
}

function describeSeeds(seeds: readonly number[]): string {
  const listed = seeds.toSorted((a, b) => a - b).slice(0, MAX_LISTED);
  const rest = seeds.length > MAX_LISTED ? ` and ${seeds.length - MAX_LISTED} more` : "";
  return `${seeds.length === 1 ? "seed" : "seeds"} ${listed.join(", ")}${rest}`;
}
