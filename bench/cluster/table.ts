/** Prints what the rounds of the cluster benchmark gave: medians and ratios. */
import { median, printTable } from "../measure.ts";
import type { Report } from "./loadgen.ts";

export const RUTILE = "rutile";
export const ENCRYPTED = "rutile encrypted";

/** By system, `RUTILE` or a peer, and then by load: the reports of all rounds. */
export type Samples = ReadonlyMap<string, ReadonlyMap<string, readonly Report[]>>;

/** Medians over the rounds. CPU is that of all servers, PD included. */
interface Figures {
  readonly opsPerSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly opsPerCpuSecond: number;
  readonly pdShare: number;
}

/** A row of Rutile is compared with the same row of a peer by one figure. */
interface Comparison {
  readonly rutile: string;
  /** The row of a peer that has no batches. */
  readonly unbatched: string;
  /** Operations per server CPU second, or the median latency. */
  readonly by: "cpu" | "latency";
}

const comparisons: readonly Comparison[] = [
  { rutile: "put", unbatched: "put", by: "cpu" },
  { rutile: "batched put", unbatched: "put", by: "cpu" },
  { rutile: "get", unbatched: "get", by: "cpu" },
  { rutile: "batched get", unbatched: "get", by: "cpu" },
  { rutile: "lone put", unbatched: "lone put", by: "latency" },
  { rutile: "lone get", unbatched: "lone get", by: "latency" },
];

export function printSamples(samples: Samples): void {
  console.log("\nmedians of the rounds; CPU is that of all servers, PD included");
  printTable(
    ["system, load", "ops/s", "p50 ms", "p99 ms", "ops/CPU-s", "CPU us/op", "PD's share"],
    [...samples].flatMap(([system, loads]) =>
      [...loads].map(([label, reports]) => figureRow(`${system}, ${label}`, reports)),
    ),
  );
  printEncryption(samples);
  const peers = [...samples.keys()].filter((system) => system !== RUTILE && system !== ENCRYPTED);
  if (peers.length === 0 || !samples.has(RUTILE)) return;
  console.log("\nRutile over its peers");
  printTable(
    ["load", "by", ...peers, "the fastest"],
    comparisons.map((comparison) => comparisonRow(comparison, samples, peers)),
  );
}

function printEncryption(samples: Samples): void {
  const encrypted = samples.get(ENCRYPTED);
  if (encrypted === undefined) return;
  console.log("\nwith encryption over without");
  printTable(
    ["load", "ops/s", "ops/CPU-s", "p50"],
    [...encrypted].map(([load, reports]) => {
      const [on, off] = [figures(reports), figures(samples.get(RUTILE)?.get(load) ?? [])];
      const compared = ["opsPerSecond", "opsPerCpuSecond", "p50Us"] as const;
      return [load, ...compared.map((figure) => (on[figure] / off[figure]).toFixed(2))];
    }),
  );
}

function figureRow(title: string, reports: readonly Report[]): string[] {
  const found = figures(reports);
  return [
    title,
    found.opsPerSecond.toFixed(0),
    (found.p50Us / 1000).toFixed(2),
    (found.p99Us / 1000).toFixed(2),
    found.opsPerCpuSecond.toFixed(0),
    (1e6 / found.opsPerCpuSecond).toFixed(1),
    `${(100 * found.pdShare).toFixed(1)} %`,
  ];
}

function comparisonRow(
  { rutile, unbatched, by }: Comparison,
  samples: Samples,
  peers: readonly string[],
): string[] {
  const figure = (system: string, load: string): number => {
    const { opsPerCpuSecond, p50Us } = figures(samples.get(system)?.get(load) ?? []);
    return by === "cpu" ? opsPerCpuSecond : p50Us;
  };
  const loadOf = (peer: string): string =>
    samples.get(peer)?.has(rutile) === true ? rutile : unbatched;
  const ratios = peers.map((peer) => figure(RUTILE, rutile) / figure(peer, loadOf(peer)));
  const ofFaster = by === "cpu" ? Math.min(...ratios) : Math.max(...ratios);
  const unit = by === "cpu" ? "ops/CPU-s" : "p50";
  return [rutile, unit, ...[...ratios, ofFaster].map((ratio) => ratio.toFixed(2))];
}

function figures(reports: readonly Report[]): Figures {
  const servers = (report: Report): number =>
    Object.values(report.cpu).reduce((sum, seconds) => sum + seconds, 0);
  return {
    opsPerSecond: median(reports.map(({ ops, seconds }) => ops / seconds)),
    p50Us: median(reports.map(({ p50Us }) => p50Us)),
    p99Us: median(reports.map(({ p99Us }) => p99Us)),
    opsPerCpuSecond: median(reports.map((report) => report.ops / servers(report))),
    pdShare: median(reports.map((report) => (report.cpu["pd"] ?? 0) / servers(report))),
  };
}
