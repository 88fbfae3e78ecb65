/**
 * The report of one campaign or several: what pages and other programs read.
 * `docs/reference/campaign-reports.md` has its schema; a field may be added, none changes its
 * meaning without another version.
 */
import { commandsOf } from "../batch/summary.ts";
import {
  type CoveragePoint,
  COVERAGE_POINTS,
  neverReached,
} from "../../cluster/coverage-points.ts";
import { type Example, inOrder } from "./failures.ts";
import type { Header } from "./journal.ts";
import type { Ledger } from "./ledger.ts";
import { runNameIn, shardText } from "./plan.ts";
import { MISSED, subsetOf, UNDECIDED } from "../batch/tally.ts";
import type { Origin } from "../batch/campaign-files.ts";
import { type CheckKind, kindOfCheck } from "../../checkers/check-kinds.ts";

export const REPORT_VERSION = 1;

/** The totals of one scenario, or of all scenarios. */
interface Totals {
  readonly runs: number;
  /** Runs with a violation. A whole report adds those that went otherwise when repeated. */
  readonly failed: number;
  readonly excused: number;
  readonly stalled: number;
  readonly events: number;
  readonly operations: number;
  readonly virtualSeconds: number;
  /** What the runs took, added up over all workers. */
  readonly workerSeconds: number;
}

export interface Report extends Totals {
  readonly version: number;
  readonly build: string;
  readonly scenarios: readonly ScenarioReport[];
  readonly byReference: boolean;
  /** One for each campaign. */
  readonly shards: readonly ShardReport[];
  /** The duration by the wall clock. For several campaigns it is that of the longest. */
  readonly seconds: number;
  readonly reproducibility: {
    /** Runs that were done twice more in another process. */
    readonly repeated: number;
    readonly differing: number;
    /** Chosen, but not repeated yet. */
    readonly waiting: number;
  };
  /** The one that is met most often first. */
  readonly failures: readonly FailureReport[];
  readonly coverage: Coverage;
}

export interface ShardReport extends Origin {
  readonly shard: string;
  readonly first: number;
  readonly last: number;
}

export interface ScenarioReport extends Totals {
  readonly name: string;
}

export interface FailureReport {
  readonly signature: string;
  readonly check: string;
  readonly checkKind: CheckKind;
  readonly runs: number;
  readonly scenarios: Readonly<Record<string, number>>;
  /** The shortest first. */
  readonly seeds: readonly SeedReport[];
}

export interface SeedReport extends Example {
  /** What to type, by what it does (`commandsOf`). */
  readonly commands: Readonly<Record<string, string>>;
}

export interface Coverage {
  readonly marks: {
    readonly reached: Readonly<Record<string, number>>;
    readonly never: readonly CoveragePoint[];
  };
  readonly operations: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** How often each check looked. */
  readonly checks: Readonly<Record<string, number>>;
  /** Key histories whose linearizability could not be decided. */
  readonly undecided: number;
  /** Runs by `FEATURE/USE` (`../batch/features.ts`). */
  readonly features: Readonly<Record<string, number>>;
  /** In how many runs each kind of fault was. */
  readonly faults: Readonly<Record<string, number>>;
  /** By `FAULT: reason`, how often a fault was due and not injected. Absent if none was counted. */
  readonly withheld?: Readonly<Record<string, number>>;
  /** How many runs have missed any precondition, and how many each one. Absent if none has. */
  readonly missed?: {
    readonly runs: number;
    readonly preconditions: Readonly<Record<string, number>>;
  };
}

/** `headers` are of one build, and of plans that differ in seeds and shards only. */
export function reportOf(headers: readonly [Header, ...Header[]], ledger: Ledger): Report {
  const [{ build, plan }] = headers;
  const { repeated, differing, toRepeat } = ledger;
  const totalsOf = (sum: Ledger["total"]): Totals => ({
    runs: sum(({ runs }) => runs),
    failed: sum(({ failed }) => failed),
    excused: sum(({ excused }) => excused),
    stalled: sum(({ stalled }) => stalled),
    events: sum(({ events }) => events),
    operations: sum(({ operations }) => operations),
    virtualSeconds: rounded(sum(({ virtualSeconds }) => virtualSeconds)),
    workerSeconds: rounded(sum(({ wallSeconds }) => wallSeconds)),
  });
  return {
    version: REPORT_VERSION,
    build,
    byReference: plan.byReference,
    shards: headers.map(({ plan: { shard, first, last }, origin }) => ({
      shard: shardText(shard),
      first,
      last,
      ...origin,
    })),
    seconds: ledger.spentSeconds,
    ...totalsOf((subset) => ledger.total(subset)),
    failed: ledger.failed,
    reproducibility: { repeated, differing, waiting: toRepeat.size },
    scenarios: [...ledger.scenarios].map(([name, totals]) => ({
      name,
      ...totalsOf((subset) => subset(totals)),
    })),
    failures: inOrder(ledger.failures.values()).map((group) => ({
      signature: group.signature,
      check: group.check,
      checkKind: kindOfCheck(group.check),
      runs: group.runs,
      scenarios: Object.fromEntries([...group.scenarios].sort(byName)),
      seeds: group.examples.map((one) => ({
        ...one,
        commands: commandsOf(runNameIn(plan, one), group.check),
      })),
    })),
    coverage: coverageOf(ledger),
  };
}

export const reportText = (report: Report): string => `${JSON.stringify(report, undefined, 1)}\n`;

function coverageOf({ sum }: Ledger): Coverage {
  const marks = subsetOf(sum, "mark");
  const withheld = subsetOf(sum, "withheld");
  const missed = {
    runs: sum.get(MISSED) ?? 0,
    preconditions: Object.fromEntries(subsetOf(sum, "missed")),
  };
  const known = new Map(marks.filter(([name]) => name in COVERAGE_POINTS)) as Map<
    CoveragePoint,
    number
  >;
  const operations = new Map<string, Record<string, number>>();
  for (const [name, times] of subsetOf(sum, "operation")) {
    const at = name.lastIndexOf("/");
    const kind = name.slice(0, at);
    operations.set(kind, { ...operations.get(kind), [name.slice(at + 1)]: times });
  }
  return {
    marks: { reached: Object.fromEntries(marks), never: neverReached(known) },
    operations: Object.fromEntries(operations),
    checks: Object.fromEntries(subsetOf(sum, "check")),
    undecided: sum.get(UNDECIDED) ?? 0,
    features: Object.fromEntries(subsetOf(sum, "feature")),
    faults: Object.fromEntries(subsetOf(sum, "fault")),
    ...(withheld.length > 0 && { withheld: Object.fromEntries(withheld) }),
    ...(missed.runs > 0 && { missed }),
  };
}

const byName = ([a]: readonly [string, number], [b]: readonly [string, number]): number =>
  a < b ? -1 : 1;

/** Sums of many fractions, whose last digits depend on the order of adding. */
const rounded = (seconds: number): number => Math.round(seconds * 1000) / 1000;
