/** Adds up what the runs of a test have reached, so that a test that passes says what it missed. */
import { counted } from "../sim/base/labels.ts";
import type { Reached } from "../sim/frontends/proptest/calls/reached.ts";
import { LineCoverage } from "./line-coverage.ts";

/** The most lines of the program that a summary names for each hazard. */
const NAMED_LINES = 20;

/** Mutable. The maps count runs. */
interface Totals {
  runs: number;
  readonly outcomes: Map<string, number>;
  readonly conditions: Map<string, number>;
  readonly lines: LineCoverage;
}

const totals = new WeakMap<Coverage, Totals>();

function totalsOf(coverage: Coverage): Totals {
  return totals.getOrInsertComputed(coverage, () => ({
    runs: 0,
    outcomes: new Map(),
    conditions: new Map(),
    lines: new LineCoverage(),
  }));
}

/**
 * What a test's runs have reached: outcomes of calls such as `commit: undetermined`, and the
 * conditions of `sometimes`. Pass it to each run as the option `coverage`.
 */
export class Coverage {
  /** The number of runs that had this outcome or condition. */
  count(name: string): number {
    const { outcomes, conditions } = totalsOf(this);
    return conditions.get(name) ?? outcomes.get(name) ?? 0;
  }

  /** The conditions that never held, and the outcomes that the program's calls never had. */
  get missing(): readonly string[] {
    const { outcomes, conditions } = totalsOf(this);
    const names = [...conditions.keys(), ...[...outcomes.keys()].sort()];
    return names.filter((name) => this.count(name) === 0);
  }

  /** Throws unless each of `names`, and each condition of `sometimes`, was reached in some run. */
  demand(...names: readonly string[]): void {
    const { runs, conditions } = totalsOf(this);
    if (runs === 0) throw new Error("no run was counted: pass the option coverage to simulate()");
    const demanded = new Set([...names.flat(), ...conditions.keys()]);
    const lacking = [...demanded].filter((name) => this.count(name) === 0);
    if (lacking.length > 0)
      throw new Error(`no run reached ${quoted(lacking)}\n\n${this.toString()}`);
  }

  /**
   * A table of the number of runs that reached each outcome and condition, and the lines of the
   * program that never met a crash or an unknown outcome.
   */
  toString(): string {
    const { outcomes, conditions, lines } = totalsOf(this);
    const names = [...conditions.keys(), ...[...outcomes.keys()].sort()];
    const rows = names.map((name) => `${String(this.count(name)).padStart(6)}  ${name}`);
    return [summaryOf(this), ...rows, ...lines.describe(Infinity)].join("\n");
  }
}

const quoted = (names: readonly string[]): string =>
  names.map((name) => JSON.stringify(name)).join(", ");

export function summaryOf(coverage: Coverage): string {
  const { missing } = coverage;
  const runs = counted(totalsOf(coverage).runs, "run");
  if (missing.length === 0) return `${runs} reached every outcome and condition`;
  return `${runs} never reached ${quoted(missing)}`;
}

/** The lines of the program that never met a crash or an unknown outcome, under headings. */
export const sparedLinesOf = (coverage: Coverage): readonly string[] =>
  totalsOf(coverage).lines.describe(NAMED_LINES);

export function addRun(coverage: Coverage, reached: Reached): void {
  const own = totalsOf(coverage);
  own.runs += 1;
  own.lines.add(reached);
  for (const kind of ["outcomes", "conditions"] as const)
    for (const [name, isReached] of reached[kind])
      own[kind].set(name, (own[kind].get(name) ?? 0) + Number(isReached));
}
