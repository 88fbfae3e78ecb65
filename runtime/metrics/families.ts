/**
 * Metrics that are read at each scrape, in the shape that prom-client's registry takes. The client
 * library uses them, so prom-client itself is not loaded: it does not run in an ES module bundle.
 */
import type { Metric, Registry } from "prom-client";
import type { Distribution } from "./histogram.ts";
import { BUCKETS, type LatencyTable } from "./latency.ts";

/** One sample of a metric family. */
export interface Sample {
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A metric family whose samples are read at each scrape. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge";
  readonly read: () => readonly Sample[];
}

/** A histogram whose distributions are read at each scrape. */
export interface HistogramFamily {
  readonly name: string;
  readonly help: string;
  readonly read: () => readonly (Pick<Sample, "labels"> & {
    readonly distribution: Distribution;
  })[];
}

export interface Families {
  add(family: Family): void;
  addHistogram(family: HistogramFamily): void;
  /** Adds a latency histogram and a failure counter. `subject` names the calls, in the plural. */
  addLatency(name: string, subject: string, table: LatencyTable): void;
}

/** Adds families to an existing registry. */
export function familiesIn(registry: Registry): Families {
  return {
    add: (family) => addFamily(registry, family),
    addHistogram: (family) => addHistogram(registry, family),
    addLatency(name, subject, table) {
      addHistogram(registry, {
        name,
        help: `Duration of ${subject}, in seconds`,
        read: () =>
          Array.from(table.entries(), ([type, { buckets, sumSeconds: sum, count }]) => ({
            labels: { type },
            distribution: { bounds: BUCKETS, buckets, sum, count },
          })),
      });
      addFamily(registry, {
        name: name.replace(/_duration_seconds$/, "_fail_total"),
        help: `Number of failed ${subject}`,
        type: "counter",
        read: () =>
          [...table.entries()].map(([type, { failed }]) => ({ labels: { type }, value: failed })),
      });
    },
  };
}

function addFamily(registry: Registry, { name, help, type, read }: Family): void {
  const metric = {
    name,
    help,
    type,
    reset: () => undefined,
    // A registry in the OpenMetrics format renames counters.
    get: (): Promise<object> => {
      const values = read().map(({ labels, value }) => ({ labels: { ...labels }, value }));
      return Promise.resolve({ name: metric.name, help, type, values, aggregator: "sum" });
    },
  };
  registry.registerMetric(metric as unknown as Metric);
}

/** Has the shape of prom-client's histogram. */
function addHistogram(registry: Registry, { name, help, read }: HistogramFamily): void {
  const get = (): Promise<object> => {
    const values: object[] = [];
    for (const { labels, distribution } of read()) {
      const { bounds, buckets, sum, count } = distribution;
      let total = 0;
      for (const [i, le] of [...bounds, "+Inf"].entries()) {
        total += buckets[i] ?? 0;
        values.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total });
      }
      values.push({ metricName: `${name}_sum`, labels: { ...labels }, value: sum });
      values.push({ metricName: `${name}_count`, labels: { ...labels }, value: count });
    }
    return Promise.resolve({ name, help, type: "histogram", values, aggregator: "sum" });
  };
  registry.registerMetric({ name, help, get, reset: () => undefined } as unknown as Metric);
}
