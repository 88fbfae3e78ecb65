/** What a campaign has done, for people at a terminal. */
import {
  coverageText,
  missedText,
  stalledText,
  undecidedText,
  withheldText,
} from "../batch/coverage.ts";
import { commandsOf } from "../batch/summary.ts";
import { formatTable } from "../batch/table.ts";
import type { CoveragePoint } from "../../cluster/coverage-points.ts";
import { runsText } from "./duration.ts";
import { inOrder } from "./failures.ts";
import type { Ledger, ScenarioTotals } from "./ledger.ts";
import { type Plan, runNameIn } from "./plan.ts";
import { EXTENDED, MISSED, subsetOf, STALLED, UNDECIDED } from "../batch/tally.ts";
import { displayName } from "../../base/labels.ts";
import { featuresText } from "../batch/features.ts";
import { kindNote } from "../../checkers/check-kinds.ts";

const HEADINGS = [
  "scenario",
  "runs",
  "failed",
  "unrecoverable",
  "operations",
  "events",
  "worker s",
];

/** A table, what was met, what was repeated, and the failures with what to type. */
export function tellLedger(ledger: Ledger, plan: Plan): string {
  const rows = [...ledger.scenarios].map(([name, totals]) =>
    rowOf(name, (section) => section(totals)),
  );
  const all = rows.length > 1 ? [rowOf("all", (section) => ledger.total(section))] : [];
  const marks = new Map(subsetOf(ledger.sum, "mark")) as Map<CoveragePoint, number>;
  return (
    `\n${formatTable(HEADINGS, [...rows, ...all])}\n` +
    withheldText(subsetOf(ledger.sum, "withheld")) +
    missedText(subsetOf(ledger.sum, "missed"), ledger.sum.get(MISSED) ?? 0) +
    featuresText([...ledger.sum]) +
    stalledText(ledger.runs, ledger.sum.get(STALLED) ?? 0, ledger.sum.get(EXTENDED) ?? 0) +
    coverageText(marks) +
    undecidedText(ledger.sum.get(UNDECIDED) ?? 0) +
    tellRepeats(ledger) +
    tellFailures(ledger, plan)
  );
}

/** The last line: `PASS runs=38 failed=0`, and how many were exempt if any were. */
export function verdictOf(ledger: Ledger): string {
  const { runs, failed } = ledger;
  const excused = ledger.total((totals) => totals.excused);
  const told = excused > 0 ? ` excused=${excused}` : "";
  return `${failed === 0 ? "PASS" : "FAIL"} runs=${runs} failed=${failed}${told}`;
}

type Section = (totals: ScenarioTotals) => number;

const rowOf = (name: string, sum: (section: Section) => number): (string | number)[] => [
  name,
  sum(({ runs }) => runs),
  sum(({ failed }) => failed),
  sum(({ excused }) => excused),
  sum(({ operations }) => operations),
  sum(({ events }) => events),
  Math.round(sum(({ wallSeconds }) => wallSeconds)),
];

function tellRepeats({ repeated, differing, toRepeat }: Ledger): string {
  const waiting = toRepeat.size === 0 ? "" : ` (${toRepeat.size} more are queued)`;
  const verdict =
    differing === 0 ? "all the same, event by event" : `${differing} were not the same`;
  if (repeated === 0) return `no run has been repeated yet${waiting}\n`;
  return `${runsText(repeated)} repeated in another process${waiting}: ${verdict}\n`;
}

function tellFailures(ledger: Ledger, plan: Plan): string {
  const sections = inOrder(ledger.failures.values()).map(({ signature, check, runs, examples }) => {
    const [shortest] = examples;
    if (shortest === undefined) return "";
    const commands = Object.values(commandsOf(runNameIn(plan, shortest), check)).slice(0, 2);
    const [first = ""] = shortest.text.split("\n");
    const heading = `${displayName(signature)}, in ${runsText(runs)}: ${first}${kindNote(check)}`;
    return `\n${[heading, ...commands].join("\n     ")}\n`;
  });
  return sections.length === 0 ? "" : `${sections.join("")}\n`;
}
