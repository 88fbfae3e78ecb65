/** The table and the plot of successes against offered load. */
import { median, printTable } from "../measure.ts";
import { type Line, linePlot } from "../plot.ts";
import type { Spikes } from "./spikes.ts";

export interface Series extends Spikes {
  readonly system: string;
  readonly client: string;
  readonly load: string;
}

const COLUMNS = [
  "system",
  "client",
  "load",
  "capacity/s",
  "factor",
  "offered",
  "successes %",
  "undetermined %",
  "recovered %",
  "client CPU %",
];

const percent = (share: number): string => (Number.isNaN(share) ? "" : (100 * share).toFixed(1));
const titleOf = ({ load, client }: Series): string => `${load} from ${client}`;

export function printSeries(series: readonly Series[]): void {
  const rows = series.flatMap(({ system, client, load, capacity, windows }) =>
    windows.map((window) => [
      system,
      client,
      load,
      capacity.toFixed(0),
      String(window.factor),
      (window.offered / capacity).toFixed(2),
      percent(window.successes / capacity),
      percent(window.undeterminedShare),
      percent(window.recoveredShare),
      percent(window.clientCores),
    ]),
  );
  printTable(COLUMNS, rows);
}

export const plotOf = (series: readonly Series[]): string =>
  linePlot(
    [...new Set(series.map(titleOf))].map((title) => ({
      title,
      xLabel: "offered load ÷ the system's capacity",
      yLabel: "successes, % of the capacity",
      lines: series.filter((one) => titleOf(one) === title).map(lineOf),
    })),
  );

/** The windows of a repeated factor give one point, their median. */
const lineOf = ({ system, capacity, windows }: Series): Line => ({
  name: system,
  points: [...new Set(windows.map(({ factor }) => factor))].map((factor) => {
    const equal = windows.filter((window) => window.factor === factor);
    const shareOf = (rate: "offered" | "successes"): number =>
      median(equal.map((window) => window[rate])) / capacity;
    return [Number(shareOf("offered").toFixed(1)), 100 * shareOf("successes")];
  }),
});
