/** The results of `features`, as tables in Markdown. The worst ratio comes first. */
import { markdownTable, median, rounded } from "../measure.ts";
import type { Cost, Sample } from "./side.ts";
import { MODES } from "./step.ts";

export type Role = "ours" | "peer" | "other";

/** What a line of a table is about. */
export interface Subject {
  readonly title: string;
  readonly mode: string;
  readonly shape: string;
  readonly peer: string;
}

interface Line extends Subject {
  readonly samples: Readonly<Record<Role, Sample[]>>;
}

type Figure = keyof Cost | "p99Ms";

/** Single measurements of the same build differ by about as much. */
const SLOWER_RATIO = 1.25;
const SUBJECTS = ["step", "mode", "rows", "peer"];

const figureOf = (line: Line, role: Role, figure: Figure): number =>
  median(line.samples[role].map((one: Partial<Record<Figure, number>>) => one[figure] ?? NaN));

const ratioOf = (line: Line, role: Role, figure: Figure): number =>
  figureOf(line, "ours", figure) / figureOf(line, role, figure);

const worstFirst = (lines: readonly Line[], of: (line: Line) => number): Line[] =>
  lines.toSorted((a, b) => (of(b) || 0) - (of(a) || 0));

const subjectCells = ({ title, mode, shape, peer, samples }: Line): string[] => [
  title,
  mode,
  shape,
  samples.peer.length > 0 ? peer : "",
];

function tableOf(
  lines: readonly Line[],
  columns: Readonly<Record<string, (line: Line) => number>>,
): string {
  const figures = (line: Line): string[] => Object.values(columns).map((of) => rounded(of(line)));
  const rows = lines.map((line) => [...subjectCells(line), ...figures(line)]);
  return markdownTable([...SUBJECTS, ...Object.keys(columns)], SUBJECTS.length, rows);
}

/** The CPU against the peer's, with a row for each step and a column for each mode. */
function summaryOf(all: readonly Line[]): string {
  const lines = all.filter(({ samples }) => samples.peer.length > 0);
  const modes = MODES.filter((mode) => lines.some((line) => line.mode === mode));
  const cellOf = (title: string, mode: string): string =>
    lines
      .filter((line) => line.title === title && line.mode === mode)
      .toSorted((a, b) => Number(a.shape === "large") - Number(b.shape === "large"))
      .map((line) => rounded(ratioOf(line, "peer", "cpuUs")))
      .join(" / ");
  const titles = [...new Set(lines.map(({ title }) => title))];
  const rows = titles.map((title) => [title, ...modes.map((mode) => cellOf(title, mode))]);
  return markdownTable(["CPU ÷ peer", ...modes], 1, rows);
}

export class Results {
  readonly #lines = new Map<string, Line>();

  add(subject: Subject, role: Role, sample: Sample): void {
    const key = JSON.stringify(subject);
    const line = this.#lines.getOrInsertComputed(key, () => ({
      ...subject,
      samples: { ours: [], peer: [], other: [] },
    }));
    line.samples[role].push(sample);
  }

  /** `other` names the other build, if there is one. */
  text(other: string | undefined): string {
    const having = (figure: Figure): Line[] =>
      worstFirst(
        [...this.#lines.values()].filter((line) => figureOf(line, "ours", figure) >= 0),
        (line) => ratioOf(line, "peer", figure),
      );
    const ratios = (role: Role, name: string): Record<string, (line: Line) => number> => ({
      [`CPU ÷ ${name}`]: (line) => ratioOf(line, role, "cpuUs"),
      [`time ÷ ${name}`]: (line) => ratioOf(line, role, "timeUs"),
      [`memory ÷ ${name}`]: (line) => ratioOf(line, role, "peakMib"),
    });
    const [costs, latencies] = [having("cpuUs"), having("p99Ms")];
    const parts = [
      costs.length > 0 && summaryOf(costs),
      latencies.length > 0 &&
        tableOf(latencies, {
          "p99 ms": (line) => figureOf(line, "ours", "p99Ms"),
          "peer, p99 ms": (line) => figureOf(line, "peer", "p99Ms"),
          ...(other !== undefined && {
            [`${other}, p99 ms`]: (line: Line) => figureOf(line, "other", "p99Ms"),
          }),
        }),
      costs.length > 0 &&
        tableOf(costs, {
          ...ratios("peer", "peer"),
          "CPU µs": (line) => figureOf(line, "ours", "cpuUs"),
          "time µs": (line) => figureOf(line, "ours", "timeUs"),
          "peak MiB": (line) => figureOf(line, "ours", "peakMib"),
          ...(other !== undefined && ratios("other", other)),
        }),
      other !== undefined && regressions(costs, other),
    ];
    return parts.filter(Boolean).join("\n\n");
  }
}

function regressions(lines: readonly Line[], other: string): string {
  const worst = (line: Line): number =>
    Math.max(...(["cpuUs", "timeUs", "peakMib"] as const).map((of) => ratioOf(line, "other", of)));
  const slower = worstFirst(lines, worst).filter((line) => worst(line) > SLOWER_RATIO);
  return [
    `Steps with over ${SLOWER_RATIO} times the CPU, time or memory of ${other}: ${slower.length}`,
    ...slower.map((one) => `* ${one.title} (${one.mode}, ${one.shape}): ${rounded(worst(one))}`),
  ].join("\n");
}
