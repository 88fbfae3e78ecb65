/**
 * Reports the downtime over the seeds of a batch, and compares the deployments of several files.
 */
import { counted } from "../../base/labels.ts";
import {
  CALL_KINDS,
  type Downtime,
  FIGURE_NAMES,
  latencyText,
  lengthMs,
  lengthText,
  type Period,
  periodText,
  PHASES,
  timeText,
} from "../../runs/deployment/downtime.ts";
import { FIGURES, outcomeText } from "./downtime.ts";
import type { Summary } from "./summary.ts";
import { formatTable } from "./table.ts";

type Measured = Summary & { readonly downtime: Downtime };

/** One figure of one run. A greater `size` is worse. */
interface Figure {
  readonly name: string;
  readonly size: number;
  readonly text: string;
}

/** One figure over the seeds that have it. */
interface Spread {
  readonly median: string;
  readonly worst: string;
  /** Empty if the figure is 0 in all. */
  readonly seed: string;
}

export function batchDowntimeText(summaries: readonly Summary[]): string {
  const measured = summaries.filter((one): one is Measured => one.downtime !== undefined);
  const files = [...Map.groupBy(measured, ({ scenario }) => scenario)];
  if (files.length <= 1) return files.map(([, runs]) => `${deploymentText(runs)}\n`).join("");
  const sections = files.map(([name, runs]) => `\n${name}:${deploymentText(runs)}`);
  return `${sections.join("")}\n${comparisonText(files)}\n`;
}

function deploymentText(runs: readonly Measured[]): string {
  const rows = [...spreadsOf(runs, runs[0]!.downtime.clients.length > 1)].map(
    ([name, { median, worst, seed }]) => [name, median, worst, seed],
  );
  const losing = runs.filter(({ downtime }) => downtime.lostQuorums.length > 0);
  const loss = losing[0]?.downtime.lostQuorums[0];
  return [
    `\n${formatTable(["figure", "median", "worst", "worst seed"], rows)}`,
    loss === undefined
      ? ""
      : `${counted(losing.length, "seed")} lost a quorum; seed ${losing[0]!.seed}: ${lengthText(loss)}, ${periodText(loss)}\n`,
    runs.every(({ passed }) => passed) ? "" : `a failed run is measured only until its failure\n`,
    stepsText(runs),
    `\n${verdictsText(runs)}`,
  ].join("");
}

/** A column for each file. */
function comparisonText(files: readonly (readonly [string, readonly Measured[]])[]): string {
  const hasZones = files.some(([, runs]) => runs[0]!.downtime.clients.length > 1);
  const columns = files.map(([, runs]) => {
    const spreads = [...spreadsOf(runs, hasZones)];
    const failed = runs.filter(({ passed }) => !passed).length;
    return new Map([
      ["failed seeds", `${failed} of ${runs.length}`],
      ...spreads.map(([name, { median, worst }]) => [name, `${median} (${worst})`] as const),
      ...survivalCells(runs),
    ]);
  });
  const names = new Set(columns.flatMap((column) => [...column.keys()]));
  const rows = [...names].map((name) => [name, ...columns.map((one) => one.get(name) ?? "-")]);
  return formatTable(["median (worst)", ...files.map(([name]) => name)], rows);
}

/** `isByZone` adds the downtime of each zone with clients to that of the worst one. */
function spreadsOf(runs: readonly Measured[], isByZone: boolean): ReadonlyMap<string, Spread> {
  const all = runs.flatMap(({ seed, downtime }) =>
    figuresOf(downtime, isByZone).map((figure) => ({ ...figure, seed })),
  );
  const spreads = [...Map.groupBy(all, ({ name }) => name)].flatMap(([name, some]) => {
    // Of equal runs, the first seed is the worst. Two infinite figures are equal too.
    const sorted = some.filter(({ size }) => size >= 0).sort((a, b) => b.size - a.size || 0);
    const [worst, median] = [sorted[0], sorted[(sorted.length - 1) >> 1]];
    if (worst === undefined) return [];
    const seed = worst.size === 0 ? "" : worst.seed;
    return [[name, { median: median!.text, worst: worst.text, seed }] as const];
  });
  return new Map(spreads);
}

/** A median that the run lacks has a negative size. */
function figuresOf(downtime: Downtime, isByZone: boolean): readonly Figure[] {
  const ofPeriod = (name: string, period: Period | undefined): Figure => ({
    name,
    size: lengthMs(period),
    text: lengthText(period),
  });
  const { length } = downtime.lostQuorums;
  const ofClients = downtime.clients.flatMap((one) => {
    const place = one.zone === undefined ? "" : `zone ${one.zone}: `;
    const own = (["writesUnavailable", "readsUnavailable"] as const).map((name) =>
      ofPeriod(place + FIGURE_NAMES[name], one[name]),
    );
    const medians = CALL_KINDS.flatMap((kind) =>
      PHASES.map((phase) => {
        const ms = one.medianMs[kind][phase];
        return { name: `${place}a ${kind} ${phase}`, size: ms ?? -1, text: latencyText(ms) };
      }),
    );
    return [...(isByZone && place !== "" ? own : []), ...medians];
  });
  return [
    ...FIGURES.map((name) => ofPeriod(FIGURE_NAMES[name], downtime[name])),
    { name: "lost quorums", size: length, text: String(length) },
    ...ofClients,
  ];
}

/** For the start and the end, one line for each combination of answers. */
const verdictsText = (runs: readonly Measured[]): string =>
  (["start", "end"] as const)
    .flatMap((when) => {
      const known = runs.filter(({ downtime }) => downtime.verdicts[when] !== undefined);
      const alike = Map.groupBy(known, (run) =>
        JSON.stringify(run.downtime.verdicts[when]!.survives),
      );
      return [...alike.values()].map((some) => {
        const { seed, downtime } = some[0]!;
        const seeds = `seed ${seed}${some.length === 1 ? "" : ` and ${some.length - 1} more`}`;
        return `at the ${when} (${seeds}), the cluster ${downtime.verdicts[when]!.text}\n`;
      });
    })
    .join("");

function survivalCells(runs: readonly Measured[]): readonly (readonly [string, string])[] {
  const answers = (["start", "end"] as const).flatMap((when) =>
    runs.flatMap(({ downtime }) =>
      Object.entries(downtime.verdicts[when]?.survives ?? {}).map(([level, survives]) => ({
        name: `survives any ${level}'s loss at the ${when}`,
        survives,
      })),
    ),
  );
  return [...Map.groupBy(answers, ({ name }) => name)].map(([name, some]) => {
    const { length } = some.filter(({ survives }) => !survives);
    return [
      name,
      length === 0 ? "yes" : length === some.length ? "no" : `no in ${counted(length, "seed")}`,
    ];
  });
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
