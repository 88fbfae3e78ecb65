/** The metrics of a node in Prometheus' text format, filled from plain counters at each scrape. */
import { collectDefaultMetrics, Registry } from "prom-client";
import type { Page } from "../http/server.ts";
import { type Families, familiesIn } from "./families.ts";

export type { Family, Sample } from "./families.ts";

export interface Metrics extends Families {
  /** What `/metrics` answers. */
  page(): Promise<Page>;
}

/** Each sample wakes the process. The default of 10 ms causes most wake-ups of an idle node. */
const LAG_SAMPLE_MS = 50;

export function createMetrics(): Metrics {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: LAG_SAMPLE_MS });
  return {
    ...familiesIn(registry),
    page: async () => ({
      status: 200,
      type: registry.contentType,
      body: await registry.metrics(),
    }),
  };
}
