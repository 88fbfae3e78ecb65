/** The metrics of `backup --follow`. The alerts in deploy/prometheus/alerts.yml select them. */
import { refuse } from "../../engine/client/backup/ports.ts";
import type { LogStatus } from "../../engine/client/backup/follow.ts";
import { createHttpServer } from "../../runtime/http/server.ts";
import { createMetrics, type Family, type Sample } from "../../runtime/metrics/registry.ts";
import type { Address } from "../../runtime/network/address.ts";
import { listen } from "../../runtime/network/demux.ts";

/** The status at this moment. */
export interface LogReport extends LogStatus {
  /** How far the end of the log is behind this machine's clock. Negative if it is ahead. */
  readonly wallLagMs: number;
}

/** `report` gives undefined until the log has begun. Returns a function that stops the server. */
export async function serveLogMetrics(
  address: Address,
  flushIntervalMs: number,
  report: () => LogReport | undefined,
): Promise<() => void> {
  const metrics = createMetrics();
  const add = (name: string, help: string, read: Family["read"]): void => {
    const type = name.endsWith("_total") ? "counter" : "gauge";
    metrics.add({ name: `rutile_log_backup_${name}`, help, type, read });
  };
  const of = (read: (latest: LogReport) => readonly Sample[]) => (): readonly Sample[] => {
    const latest = report();
    return latest === undefined ? [] : read(latest);
  };
  const field = (name: "gaps" | "changes" | "bytes"): Family["read"] => {
    return () => [{ value: report()?.[name] ?? 0 }];
  };
  add("following", "1 once the snapshot is complete and its files are checked", () => [
    { value: Number(report() !== undefined) },
  ]);
  add(
    "lag_seconds",
    "Age of the end of the stored log, by the oracle and by the wall clock",
    of(({ lagMs, wallLagMs }) => [
      { labels: { clock: "oracle" }, value: lagMs / 1000 },
      { labels: { clock: "wall" }, value: wallLagMs / 1000 },
    ]),
  );
  add("flush_interval_seconds", "--flush-interval", () => [{ value: flushIntervalMs / 1000 }]);
  add("inexact_ranges", "Key ranges that are inexact at the end of the log", field("gaps"));
  add("changes_total", "Changes that this run has stored", field("changes"));
  add("bytes_total", "Bytes that this run has added to the log", field("bytes"));

  const http = createHttpServer(new Map([["/metrics", () => metrics.page()]]));
  const listening = await listen(address, { http1: (socket) => http.accept(socket) });
  if (!listening.ok) refuse(listening.detail);
  return () => {
    listening.listener.stop();
    http.close();
  };
}
