/** The results of `tikv`, as tables in Markdown. The worst ratio comes first. */
import { markdownTable, median, rounded } from "../measure.ts";

export interface Sample {
  /** For one call or row. It includes `pdUs`. */
  readonly cpuUs?: number;
  readonly pdUs?: number;
  /** Also for one call or row: written to the disk, and sent between stores. */
  readonly writtenBytes?: number;
  readonly sentBytes?: number;
  /** The space of the stores' directories for one row, after the step's last round. */
  readonly diskBytes?: number;
  readonly perSecond?: number;
  readonly p99Ms?: number | undefined;
  readonly pauseMs?: number | undefined;
  readonly failedShare?: number;
  readonly peakMib?: number;
}

type Figure = keyof Sample;

interface Line {
  readonly site: string;
  readonly step: string;
  readonly samples: Map<string, Sample[]>;
}

type Columns = readonly (readonly [heading: string, of: (line: Line) => number])[];

/** The median of the rounds, but for failures the worst round. */
function figureOf({ samples }: Line, system: string, figure: Figure): number {
  const values = (samples.get(system) ?? []).flatMap((sample) => sample[figure] ?? []);
  return figure === "failedShare" ? Math.max(0, ...values) : median(values);
}

/** The median of the rounds' ratios, because the machine's speed changes between rounds. */
function ratioOf({ samples }: Line, system: string, peer: string, figure: Figure): number {
  const theirs = samples.get(peer) ?? [];
  const ours = samples.get(system) ?? [];
  const ratios = ours.map((one, i) => (one[figure] ?? NaN) / (theirs[i]?.[figure] ?? NaN));
  return median(ratios.filter((ratio) => Number.isFinite(ratio)));
}

export class Results {
  readonly #lines = new Map<string, Line>();
  /** This build comes first, and the peer last. */
  readonly #systems: readonly string[];

  constructor(systems: readonly string[]) {
    this.#systems = systems;
  }

  add(site: string, step: string, system: string, sample: Sample): void {
    const line = this.#lines.getOrInsertComputed(`${site} ${step}`, () => ({
      site,
      step,
      samples: new Map(),
    }));
    line.samples.getOrInsert(system, []).push(sample);
  }

  text(): string {
    const [ours = "", peer = ""] = [this.#systems[0], this.#systems.at(-1)];
    const ratios = (name: string, figure: Figure): Columns =>
      this.#systems
        .slice(0, -1)
        .map((system) => [
          system === ours ? `${name} ÷ ${peer}` : `${name} of ${system} ÷ ${peer}`,
          (line) => ratioOf(line, system, peer, figure),
        ]);
    const figures = (name: string, figure: Figure, systems = this.#systems): Columns =>
      systems.map((system) => [`${name}, ${system}`, (line) => figureOf(line, system, figure)]);
    const both = [...new Set([ours, peer])];
    const costs: Columns = [
      ...ratios("CPU", "cpuUs"),
      ...ratios("p99", "p99Ms"),
      ...ratios("rate", "perSecond"),
      ...figures("CPU µs", "cpuUs", both),
      ...figures("PD µs", "pdUs", both),
    ];
    const faults: Columns = [
      ...figures("pause ms", "pauseMs"),
      ...figures("p99 ms", "p99Ms"),
      ...figures("per second", "perSecond"),
    ];
    const bytes = (name: string, figure: Figure): string | undefined =>
      this.#table(figure, [...ratios(name, figure), ...figures(name, figure)]);
    return [
      this.#table("cpuUs", costs),
      bytes("bytes on disk", "diskBytes"),
      bytes("bytes written", "writtenBytes"),
      bytes("bytes between stores", "sentBytes"),
      this.#table("pauseMs", faults),
      this.#table("peakMib", [...ratios("memory", "peakMib"), ...figures("MiB", "peakMib")]),
      this.#table("failedShare", figures("share of calls that failed", "failedShare")),
    ]
      .filter((table) => table !== undefined)
      .join("\n\n");
  }

  /** The lines in which a system has the figure, in descending order of the first column. */
  #table(figure: Figure, columns: Columns): string | undefined {
    const first = columns[0]![1];
    const rows = [...this.#lines.values()]
      .filter((line) => this.#systems.some((system) => figureOf(line, system, figure) > 0))
      .toSorted((a, b) => (first(b) || 0) - (first(a) || 0))
      .map((line) => [line.step, line.site, ...columns.map(([, of]) => rounded(of(line)))]);
    const headings = ["step", "site", ...columns.map(([heading]) => heading)];
    return rows.length === 0 ? undefined : markdownTable(headings, 2, rows);
  }
}
