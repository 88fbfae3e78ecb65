/** The metrics of `backup --follow`. The alerts in deploy/prometheus/alerts.yml select them. */
import { refuse } from "../../backup/core/ports.ts";
import type { LogStatus } from "../../backup/core/follow.ts";
import { createHttpServer } from "../../runtime/http/server.ts";
import { createMetrics, type Family, type Sample } from "../../runtime/metrics/registry.ts";
import type { Address } from "../../runtime/network/address.ts";
import { listen } from "../../runtime/network/demux.ts";

/** The status at this moment. */
export interface LogReport extends LogStatus {
  /** How far the end of the log is behind this machine's clock. Negative if it is ahead. */
  readonly wallLagMs: number;
  /** The data that the log lacks and no flag accepts. Absent if there is none. */
  readonly lacks?: readonly string[];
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
  add(
    "following",
    "1 once the log backup's initial snapshot is complete and verified, else 0",
    () => [{ value: Number(report() !== undefined) }],
  );
  add(
    "lag_seconds",
    "Seconds by which the log backup is behind the timestamp oracle, and behind the wall clock",
    of(({ lagMs, wallLagMs }) => [
      { labels: { clock: "oracle" }, value: lagMs / 1000 },
      { labels: { clock: "wall" }, value: wallLagMs / 1000 },
    ]),
  );
  add("flush_interval_seconds", "The log backup's --flush-interval, in seconds", () => [
    { value: flushIntervalMs / 1000 },
  ]);
  add(
    "inexact_ranges",
    "Key ranges that the log backup cannot restore to its latest time",
    field("gaps"),
  );
  add("lacks", "Kinds of data that the log backup lacks, unless a flag accepts that", () => [
    { value: report()?.lacks?.length ?? 0 },
  ]);
  add(
    "changes_total",
    "Key changes stored in the log backup since this process started",
    field("changes"),
  );
  add("bytes_total", "Bytes written to the log backup since this process started", field("bytes"));

  const http = createHttpServer(new Map([["/metrics", () => metrics.page()]]));
  const listening = await listen(address, { http1: (socket) => http.accept(socket) });
  if (!listening.ok) refuse(listening.detail);
  return () => {
    listening.listener.stop();
    http.close();
  };
}
