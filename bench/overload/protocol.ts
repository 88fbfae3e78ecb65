/**
 * The JSON between the benchmark and a load generator, which `../cluster/loadgen/spikes.go` and
 * `python/` also implement. The generator gets a `Target` as its argument, and answers each line
 * with a `Run` by a `Report`.
 */

export const SPIKE_LOADS = ["transfers", "scans", "gets", "writes"] as const;

/** The rows that one call of a batch job handles. */
export const JOB_ROWS = { scan: 50_000, load: 500, large: 50_000 } as const;
export type Job = keyof typeof JOB_ROWS;

/** The generator in Go has only `SPIKE_LOADS`. That in Python always makes raw puts. */
export type Load = (typeof SPIKE_LOADS)[number] | Job | "service";

export interface Target {
  readonly endpoints: string;
  /** The path of `rutile/client`. Absent for etcd. */
  readonly library?: string;
  readonly rows: number;
  readonly priority?: "low";
  /** Whether the contexts of client-go expire. Otherwise a timer cancels them. */
  readonly expires?: boolean;
}

/** Calls start at `rate` a second, or each of `callers` makes one call after another. */
export type Period = { readonly seconds: number } & (
  { readonly rate: number } | { readonly callers: number }
);

export interface Run {
  readonly load: Load;
  readonly deadlineMs: number;
  readonly periods: readonly Period[];
}

export interface Call {
  /** From the start of the run. */
  readonly startMs: number;
  readonly tookMs: number;
  readonly outcome: "ok" | "undetermined" | "failed";
}

export interface Report {
  /** In the order in which they have ended. */
  readonly calls: readonly Call[];
  readonly lastError: string;
  /** The generator's own, in each period. */
  readonly cpuSeconds: readonly number[];
}

/** The keys of the service, the rows and the jobs lie in separate regions. */
export const PREFIXES = { service: "a", rows: "k", jobs: "z" } as const;

export const keyOf = (row: number): string => PREFIXES.rows + String(row).padStart(9, "0");
