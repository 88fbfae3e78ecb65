/** A store's waiting and refused requests: as metrics, and as recent figures in its heartbeats. */
import { type AdmissionReport, LoadReport } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall } from "../../engine/protocol/services.ts";
import type { AdmissionStatistics } from "../../engine/service/admission/admission.ts";
import type { Family } from "../../runtime/metrics/registry.ts";

/** A report begins at the last sample that is this old, however often heartbeats are sent. */
const WINDOW_MS = 15_000;
const SAMPLE_MS = 1000;

interface Totals {
  readonly atMs: number;
  readonly admitted: number;
  readonly waitedMs: number;
  readonly refused: number;
}

export class AdmissionReporter {
  readonly #statistics: () => AdmissionStatistics;
  /** Oldest first, and never empty. */
  readonly #samples: Totals[];

  constructor(statistics: () => AdmissionStatistics, nowMs: number) {
    this.#statistics = statistics;
    this.#samples = [{ atMs: nowMs, admitted: 0, waitedMs: 0, refused: 0 }];
  }

  /** Adds the report to a store heartbeat, and returns any other call unchanged. */
  withReport(call: PdCall, nowMs: number): PdCall {
    if (call.method !== "StoreHeartbeat") return call;
    const load = LoadReport.make({ ...call.request.load, admission: this.#report(nowMs) });
    return { ...call, request: { ...call.request, load } };
  }

  #report(nowMs: number): AdmissionReport {
    const { admitted, waitedMs, waitMs, refused: byReason } = this.#statistics();
    const refused = Object.values(byReason).reduce((sum, count) => sum + count, 0);
    const samples = this.#samples;
    while (samples.length > 1 && nowMs - samples[1]!.atMs >= WINDOW_MS) samples.shift();
    if (nowMs - samples.at(-1)!.atMs >= SAMPLE_MS)
      samples.push({ atMs: nowMs, admitted, waitedMs, refused });
    const first = samples[0]!;
    const started = admitted - first.admitted;
    return {
      seconds: Math.round((nowMs - first.atMs) / 1000),
      admitted: started,
      refused: refused - first.refused,
      waitMs: Math.round(started === 0 ? waitMs : (waitedMs - first.waitedMs) / started),
    };
  }
}

export const admissionFamilies = (statistics: () => AdmissionStatistics): readonly Family[] => [
  {
    name: "tikv_admission_waiting_requests",
    help: "Requests that wait for the store to start them",
    type: "gauge",
    read: () => [{ value: statistics().waiting }],
  },
  {
    name: "tikv_admission_waiting_bytes",
    help: "Memory of the waiting requests, in bytes",
    type: "gauge",
    read: () => [{ value: statistics().waitingBytes }],
  },
  {
    name: "tikv_admission_estimated_wait_seconds",
    help: "Estimated time until the store has started all waiting requests",
    type: "gauge",
    read: () => [{ value: statistics().waitMs / 1000 }],
  },
  {
    name: "tikv_admission_admitted_total",
    help: "Requests that admission control has started",
    type: "counter",
    read: () => [{ value: statistics().admitted }],
  },
  {
    name: "tikv_admission_wait_seconds_total",
    help: "Seconds that the admitted requests have waited",
    type: "counter",
    read: () => [{ value: statistics().waitedMs / 1000 }],
  },
  {
    name: "tikv_admission_refused_total",
    help: "Requests that the store has refused or dropped without starting them, by reason",
    type: "counter",
    read: () =>
      Object.entries(statistics().refused).map(([reason, value]) => ({
        labels: { reason },
        value,
      })),
  },
];
