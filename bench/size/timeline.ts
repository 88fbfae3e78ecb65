/** Prints a line of figures for each interval of a run, and in the end one for each phase. */
import type { Cluster } from "../cluster/rutile.ts";
import { type IoCounts, noIoCounts, sumOfIo } from "../../engine/storage/io-counts.ts";
import { ioHeader, ioRows } from "../io-counts.ts";
import { printTable } from "../measure.ts";
import { regionsOf } from "../cluster/store-regions.ts";
import type { Rows } from "./rows.ts";
import type { Meter } from "./usage.ts";

const MIB = 1 << 20;
const REPLICAS = 3;

/** Counters, or their differences. */
interface Totals {
  readonly ms: number;
  readonly cpuSeconds: number;
  readonly diskBytes: number;
  readonly userBytes: number;
  readonly failed: number;
}

interface Interval extends Totals {
  readonly phase: string;
  readonly startMs: number;
  readonly read: Float32Array;
  readonly update: Float32Array;
}

const HEADER = ["phase", "ops/s", "read p50/p99/max ms", "update p50/p99/max ms", "failed"];
const COSTS = ["CPU us/op", "write amp."];
const STATE = ["second", "regions", "memory MiB", "disk MiB"];
const WIDTHS = [7, 6, 22, 22, 6, 9, 10, 6, 7, 19, 23];

const printLine = (cells: readonly string[]): void =>
  console.log(cells.map((cell, i) => cell.padStart(WIDTHS[i]!)).join(" "));

export class Timeline {
  readonly #cluster: Cluster;
  readonly #meter: Meter;
  readonly #rows: Rows;
  readonly #intervalMs: number;
  readonly #intervals: Interval[] = [];
  readonly #startMs = performance.now();
  /** By phase, until its work has returned. */
  readonly #io = new Map<string, IoCounts>();
  #last: Totals;
  #endMs = Infinity;

  constructor(cluster: Cluster, meter: Meter, rows: Rows, intervalMs: number) {
    this.#cluster = cluster;
    this.#meter = meter;
    this.#rows = rows;
    this.#intervalMs = intervalMs;
    const { cpuSeconds, writtenBytes } = meter.read();
    this.#last = {
      ms: this.#startMs,
      cpuSeconds,
      diskBytes: writtenBytes,
      userBytes: 0,
      failed: 0,
    };
    printLine([...HEADER, ...COSTS, ...STATE]);
  }

  /** No interval spans two phases. */
  async during<T>(phase: string, work: () => Promise<T>): Promise<T> {
    const before = await this.#meter.readIo();
    const timer = setInterval(() => void this.#endInterval(phase), this.#intervalMs);
    try {
      const result = await work();
      const sums = [this.#io.get(phase) ?? noIoCounts(), await this.#meter.readIo()];
      this.#io.set(phase, sumOfIo(sums, [before]));
      return result;
    } finally {
      clearInterval(timer);
      await this.#endInterval(phase);
      for (const [i, one] of this.#intervals.entries())
        if (one.startMs > this.#endMs) this.#intervals[i] = { ...one, phase: "between" };
      this.#endMs = Infinity;
    }
  }

  /** The intervals of the current phase that begin after `ms` do not count for it. */
  endPhaseAt(ms: number): void {
    this.#endMs = ms;
  }

  printPhases(): void {
    const phases = [...new Set(this.#intervals.map(({ phase }) => phase))];
    const of = (wanted: string): Interval[] =>
      this.#intervals.filter((one) => one.phase === wanted);
    const underA = this.#intervals.filter(({ phase }) => phase !== "load");
    console.log("\nwrite amplification: bytes written to the device for each byte of each replica");
    printTable(
      [...HEADER, ...COSTS],
      [...phases.map((phase) => figures(phase, of(phase))), figures("all of A", underA)],
    );
    console.log("\nwhat all stores have read, written and sent");
    printTable(
      ["phase", ...ioHeader("MB")],
      [...this.#io].flatMap(([phase, io]) => ioRows(io, 1e6, 1).map((row) => [phase, ...row])),
    );
  }

  async #endInterval(phase: string): Promise<void> {
    const { cpuSeconds, writtenBytes, memory, disk } = this.#meter.read();
    const { latencies, writtenBytes: userBytes, failedCalls: failed } = this.#rows;
    const [last, ms] = [this.#last, performance.now()];
    this.#last = { ms, cpuSeconds, diskBytes: writtenBytes, userBytes, failed };
    const interval: Interval = {
      phase,
      startMs: last.ms,
      ms: ms - last.ms,
      cpuSeconds: cpuSeconds - last.cpuSeconds,
      diskBytes: writtenBytes - last.diskBytes,
      userBytes: userBytes - last.userBytes,
      failed: failed - last.failed,
      read: Float32Array.from(latencies.read.splice(0)),
      update: Float32Array.from(latencies.update.splice(0)),
    };
    this.#intervals.push(interval);
    const regions = await regionsOf(this.#cluster).catch(() => undefined);
    const sizes = [memory, disk].map((all) =>
      all.map((bytes) => Math.round(bytes / MIB)).join("/"),
    );
    const second = ((ms - this.#startMs) / 1000).toFixed(0);
    printLine([...figures(phase, [interval]), second, String(regions?.length ?? "?"), ...sizes]);
  }
}

function figures(phase: string, intervals: readonly Interval[]): string[] {
  const sum = (name: keyof Totals): number => intervals.reduce((all, one) => all + one[name], 0);
  const [read, update] = (["read", "update"] as const).map((kind) =>
    Float32Array.from(intervals.flatMap((one) => Array.from(one[kind]))).sort((a, b) => a - b),
  );
  const quantiles = (sorted: Float32Array): string =>
    [0.5, 0.99, 1]
      .flatMap((q) => sorted[Math.ceil(q * sorted.length) - 1]?.toFixed(1) ?? [])
      .join("/");
  const ratio = (a: number, b: number, places: number): string =>
    a === 0 || b === 0 ? "" : (a / b).toFixed(places);
  const ops = read!.length + update!.length;
  return [
    phase,
    ratio(1000 * ops, sum("ms"), 0),
    quantiles(read!),
    quantiles(update!),
    String(sum("failed")),
    ratio(1e6 * sum("cpuSeconds"), ops, 0),
    ratio(sum("diskBytes"), REPLICAS * sum("userBytes"), 1),
  ];
}
