/** The log of a backup for the commands: `--follow`, and what `--verify-only` prints. */
import { physicalOf } from "../../engine/base/timestamp.ts";
import { withoutExample } from "../../backup/core/coverage.ts";
import { followBackup, type LogStatus } from "../../backup/core/follow.ts";
import type { BackupRequest } from "../../backup/core/plan.ts";
import type { CheckedLog } from "../../backup/core/point-in-time.ts";
import type { Run } from "../../backup/core/ports.ts";
import { type ScopeSources, ScopeWatch } from "../../backup/node/log-scope.ts";
import { describeGap, GAP_CAUSES } from "../../backup/node/point.ts";
import { describeTimestamp, timeOf } from "../../backup/node/times.ts";
import { clockWarnings } from "../../backup/node/warnings.ts";
import { printableJson } from "../../runtime/printable.ts";
import { upToFirstKey } from "../../runtime/redaction.ts";
import type { Address } from "../../runtime/network/address.ts";
import type { Lack } from "../../backup/node/cluster-file.ts";
import { type AcceptingFlags, failIfLacking, unaccepted } from "./completeness.ts";
import type { LogReport } from "./log-metrics.ts";
import { formatSize, plural, warn } from "../common/progress.ts";

export interface FollowFlags extends AcceptingFlags {
  /** Milliseconds. */
  readonly flushInterval: number;
  readonly statusAddr?: Address;
  readonly json?: true;
  readonly quiet?: true;
}

const MIN_REPORT_INTERVAL_MS = 1000;
const MAX_REPORT_INTERVAL_MS = 10_000;
const CLOCK_SKEW_MS = 5000;
const UNMARKED =
  "the cluster has not recorded the log's mark, which needs feature level 7 and an administrator. Until it does, a start of this command compares all data with the log, and only a start notices data directories that were put back";

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/**
 * Follows until the run is stopped. The lag is reported by a timer, so also during a stall. The
 * output is a service's log, so it has no keys: `--verify-only` shows them.
 */
export async function follow(
  run: Run,
  request: BackupRequest & { readonly mark: bigint },
  flags: FollowFlags,
  sources: Omit<ScopeSources, "warn">,
): Promise<void> {
  const scopes = new ScopeWatch(run, request.directory, {
    ...sources,
    warn: (text) => warn(withoutExample(text)),
  });
  const lacking = (): Lack[] => {
    const { found } = scopes;
    const lacks = found ? unaccepted(found.backup, found.lacks, flags) : [];
    return lacks.map((lack) => ({ ...lack, text: withoutExample(lack.text) }));
  };
  let latest: { readonly status: LogStatus; readonly atMs: number } | undefined;
  let wasAhead = false;
  let wasUnmarked = false;
  const current = (): LogReport | undefined =>
    latest && {
      ...latest.status,
      lagMs: Math.round(latest.status.lagMs + performance.now() - latest.atMs),
      wallLagMs: Date.now() - physicalOf(latest.status.timestamp),
      ...(lacking().length > 0 && { lacks: lacking().map(({ text }) => text) }),
    };
  const report = (isLast: boolean): void => {
    const status = current();
    if (status === undefined || (flags.quiet && !isLast)) return;
    const { timestamp, lagMs, wallLagMs, changes, bytes, gaps, lacks } = status;
    const time = timeOf(timestamp);
    if (flags.json) return console.log(printableJson({ ...status, time }));
    const inexact = gaps === 0 ? "" : `, ${plural(gaps, "inexact range")}`;
    const incomplete = lacks === undefined ? "" : `; incomplete: it lacks ${lacks[0]}`;
    const differs = Math.abs(wallLagMs - lagMs) > CLOCK_SKEW_MS;
    const lag = seconds(lagMs) + (differs ? ` (${seconds(wallLagMs)} by the local clock)` : "");
    const line = `the log reaches ${describeTimestamp(timestamp)}, lag ${lag}; stored ${plural(changes, "change")}, ${formatSize(bytes)}${inexact}${incomplete}`;
    (isLast ? console.log : console.error)(line);
  };
  const { flushInterval: flushIntervalMs } = flags;
  const everyMs = Math.min(
    Math.max(flushIntervalMs, MIN_REPORT_INTERVAL_MS),
    MAX_REPORT_INTERVAL_MS,
  );
  let stopMetrics: (() => void) | undefined;
  if (flags.statusAddr !== undefined) {
    // The library for metrics has a hundred files, which no other backup or restore needs.
    const { serveLogMetrics } = await import("./log-metrics.ts");
    stopMetrics = await serveLogMetrics(flags.statusAddr, flushIntervalMs, current);
  }
  const timer = setInterval(() => report(false), everyMs);
  try {
    await followBackup(run, {
      ...request,
      flushIntervalMs,
      beforeSegment: (to) => scopes.cover(to),
      onStatus(status) {
        const isFirst = latest === undefined;
        latest = { status, atMs: performance.now() };
        if (isFirst) report(false);
        if (isFirst) void scopes.cover(status.timestamp);
        const warnings = clockWarnings(status.timestamp);
        if (!wasAhead) warnings.forEach(warn);
        wasAhead ||= warnings.length > 0;
      },
      onGap: ({ cause, after }) =>
        warn(
          `some keys are inexact after ${describeTimestamp(after)}, because of ${GAP_CAUSES[cause]}, until they have been read again`,
        ),
      onUnmarked() {
        if (!wasUnmarked) warn(UNMARKED);
        wasUnmarked = true;
      },
      onRetry: (problem) => warn(`${upToFirstKey(problem)}; trying again`),
    });
  } finally {
    clearInterval(timer);
    stopMetrics?.();
    run.stop.abort();
    // A search may write to the directory, whose lock ends with this call.
    await scopes.close();
  }
  report(true);
  const { found } = scopes;
  if (found !== undefined) failIfLacking(found.backup, lacking(), flags);
}

/** Returns the summary that `--json` prints. */
export const summaryOfLog = ({ to, inexact, ...counts }: CheckedLog): object => ({
  timestamp: to,
  time: timeOf(to),
  ...counts,
  inexact: inexact.map(({ after, to: upTo, cause }) => ({ after, to: upTo, cause })),
});

export const describeLog = ({ to, segments, changes, bytes, inexact }: CheckedLog): string[] => [
  `log up to ${describeTimestamp(to)}: ${plural(changes, "change")}, ${formatSize(bytes)} in ${plural(segments, "segment")}`,
  ...inexact.map((period) => `up to ${describeTimestamp(period.to)}, ${describeGap(period)}`),
];
