/** Reports the downtime of a deployment: of one run, and over the seeds of a batch. */
import { counted } from "../../base/labels.ts";
import { type Deployment, serversOf, TIME_BOUNDS } from "../../cluster/deployment.ts";
import {
  type Downtime,
  FIGURE_NAMES,
  lengthMs,
  lengthText,
  periodText,
  type StepOutcome,
  timeText,
} from "../../runs/deployment/downtime.ts";
import type { Summary } from "./summary.ts";
import { formatTable } from "./table.ts";

type Measured = Summary & { readonly downtime: Downtime };

const FIGURES = [...TIME_BOUNDS, "placementReduced"] as const;
/** `--verbose` and `--json` list all lost quorums. */
const SHOWN_QUORUMS = 20;

/** One line for each zone, with its hosts and their servers. */
export function layoutText(deployment: Deployment): string {
  const zones = Map.groupBy(serversOf(deployment), ({ zone }) => zone);
  const lines = [...zones].map(([zone, servers]) => {
    const hosts = [...Map.groupBy(servers, ({ host }) => host)].map(([host, own]) => {
      const names = own.map(({ name, isSpare }) => (isSpare ? `later ${name}` : name));
      return `host ${host} (${names.join(", ")})`;
    });
    return `${zone === undefined ? "" : `zone ${zone}: `}${hosts.join(", ")}\n`;
  });
  return lines.join("");
}

export function downtimeText(downtime: Downtime | undefined, verbose: boolean): string {
  if (downtime === undefined) return "";
  const { startMs, lostQuorums, steps } = downtime;
  const figures = FIGURES.map((name) => {
    const period = downtime[name];
    return [FIGURE_NAMES[name], lengthText(period), period === undefined ? "" : periodText(period)];
  });
  const shown = verbose ? lostQuorums : lostQuorums.slice(0, SHOWN_QUORUMS);
  const quorums = shown.map((one) => ["lost quorum", lengthText(one), periodText(one)]);
  const hidden = lostQuorums.length - shown.length;
  if (lostQuorums.length === 0) quorums.push(["lost quorums", "none", ""]);
  if (hidden > 0) quorums.push(["lost quorums", `${hidden} more`, "--verbose shows them"]);
  const headings = ["downtime", "length", `when (0s is ${startMs / 1000}s in the log), and why`];
  const rows = steps.map((one) => [one.text, timeText(one.fromMs), outcomeText(one)]);
  return (
    `\n${formatTable(headings, [...figures, ...quorums])}` +
    (rows.length === 0 ? "" : `\n${formatTable(["step", "at", "outcome"], rows)}`)
  );
}

/** The median and the worst seed of each figure, and how the steps have ended. */
export function batchDowntimeText(summaries: readonly Summary[]): string {
  const runs = summaries.filter((one): one is Measured => one.downtime !== undefined);
  if (runs.length === 0) return "";
  const row = (
    name: string,
    sizeOf: (run: Measured) => number,
    text: (run: Measured) => string,
  ) => {
    // Of equal runs, the first seed is the worst. Two infinite figures are equal too.
    const sorted = runs.toSorted((a, b) => sizeOf(b) - sizeOf(a) || 0);
    const [worst, median] = [sorted[0]!, sorted[(runs.length - 1) >> 1]!];
    return [name, text(median), text(worst), sizeOf(worst) === 0 ? "" : worst.seed];
  };
  const quorumsOf = ({ downtime }: Measured): number => downtime.lostQuorums.length;
  const figures = formatTable(
    ["downtime", "median", "worst", "worst seed"],
    [
      ...FIGURES.map((name) =>
        row(
          FIGURE_NAMES[name],
          ({ downtime }) => lengthMs(downtime[name]),
          ({ downtime }) => lengthText(downtime[name]),
        ),
      ),
      row("lost quorums", quorumsOf, (run) => String(quorumsOf(run))),
    ],
  );
  const losing = runs.filter((run) => quorumsOf(run) > 0);
  const loss = losing[0]?.downtime.lostQuorums[0];
  const cut = runs.filter(({ passed }) => !passed).length;
  return [
    `\n${figures}`,
    loss === undefined
      ? ""
      : `${counted(losing.length, "seed")} lost a quorum; seed ${losing[0]!.seed}: ${lengthText(loss)}, ${periodText(loss)}\n`,
    cut === 0 ? "" : `a failed run is measured only until its failure\n`,
    stepsText(runs),
    "\n",
  ].join("");
}

function stepsText(runs: readonly Measured[]): string {
  const all = runs.flatMap(({ seed, downtime }) => downtime.steps.map((step) => ({ seed, step })));
  const alike = Map.groupBy(all, ({ step }) => `${step.fromMs} ${step.text} ${step.state}`);
  const rows = [...alike.values()]
    .map((some) => {
      const { seed, step } = some.reduce((a, b) =>
        (b.step.lastsMs ?? 0) > (a.step.lastsMs ?? 0) ? b : a,
      );
      return { step, cells: [some.length, `seed ${seed}: ${outcomeText(step)}`] };
    })
    .sort((a, b) => a.step.fromMs - b.step.fromMs)
    .map(({ step, cells }) => [step.text, timeText(step.fromMs), ...cells]);
  return rows.length === 0 ? "" : `\n${formatTable(["step", "at", "seeds", "slowest"], rows)}`;
}

const outcomeText = ({ state, lastsMs, detail }: StepOutcome): string =>
  `${state}${lastsMs === undefined ? "" : ` after ${timeText(lastsMs)}`}${detail && `: ${detail}`}`;
