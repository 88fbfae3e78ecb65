/** The log of a backup for the commands: the output of `--follow`, and the chain for `--at`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { composeTimestamp, physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Chain, Stored } from "../../engine/client/backup/chain.ts";
import { quoted } from "../../engine/client/backup/entries.ts";
import { followBackup, type LogStatus } from "../../engine/client/backup/follow.ts";
import type { Gap } from "../../engine/client/backup/log-segment.ts";
import type { BackupRequest } from "../../engine/client/backup/plan.ts";
import {
  chainAt,
  type CheckedLog,
  type LogExtent,
  logExtent,
} from "../../engine/client/backup/point-in-time.ts";
import { BackupError, refuse, type Run } from "../../engine/client/backup/ports.ts";
import { printableJson } from "../../runtime/printable.ts";
import type { Address } from "../../runtime/network/address.ts";
import { problemOf } from "../../runtime/problem.ts";
import { BackupDirectory } from "../../runtime/backup/directory.ts";
import { type LogReport, serveLogMetrics } from "./log-metrics.ts";
import { formatSize, plural, warn } from "./progress.ts";

export interface FollowFlags {
  /** Milliseconds. */
  readonly flushInterval: number;
  readonly statusAddr?: Address;
  readonly json?: true;
  readonly quiet?: true;
}

export interface PointFlags {
  readonly at: Timestamp | "latest";
  readonly allowInexact?: true | undefined;
  readonly range: KeyRange | undefined;
}

export interface Point {
  readonly chain: Chain;
  /** For people. */
  readonly inexact: readonly string[];
}

const MIN_REPORT_INTERVAL_MS = 1000;
const MAX_REPORT_INTERVAL_MS = 10_000;
const CLOCK_SKEW_MS = 5000;

const CAUSES: Readonly<Record<Gap["cause"], string>> = {
  ingestion: "an import",
  range_deletion: "a range deletion",
  expired: "garbage collection past the end of the log",
};

export const timeOf = (timestamp: Timestamp): string =>
  new Date(physicalOf(timestamp)).toISOString();

export const describeTimestamp = (timestamp: Timestamp): string =>
  `${timeOf(timestamp)} (${timestamp})`;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

const describeGap = ({ start, end, cause, after }: Omit<Gap, "files">): string =>
  `the keys from ${quoted(start)} to ${end === "" ? "the last" : quoted(end)} are inexact after ${describeTimestamp(after)}, because of ${CAUSES[cause]}`;

/** Follows until the run is stopped. The lag is reported by a timer, so also during a stall. */
export async function follow(run: Run, request: BackupRequest, flags: FollowFlags): Promise<void> {
  let latest: { readonly status: LogStatus; readonly atMs: number } | undefined;
  const current = (): LogReport | undefined =>
    latest && {
      ...latest.status,
      lagMs: Math.round(latest.status.lagMs + performance.now() - latest.atMs),
      wallLagMs: Date.now() - physicalOf(latest.status.timestamp),
    };
  const report = (isLast: boolean): void => {
    const status = current();
    if (status === undefined || (flags.quiet && !isLast)) return;
    const { timestamp, lagMs, wallLagMs, changes, bytes, gaps } = status;
    const time = timeOf(timestamp);
    if (flags.json) return console.log(printableJson({ ...status, time }));
    const inexact = gaps === 0 ? "" : `, ${plural(gaps, "inexact range")}`;
    const differs = Math.abs(wallLagMs - lagMs) > CLOCK_SKEW_MS;
    const lag = seconds(lagMs) + (differs ? ` (${seconds(wallLagMs)} by the local clock)` : "");
    const line = `the log reaches ${describeTimestamp(timestamp)}, lag ${lag}; stored ${plural(changes, "change")}, ${formatSize(bytes)}${inexact}`;
    (isLast ? console.log : console.error)(line);
  };
  const { flushInterval: flushIntervalMs } = flags;
  const everyMs = Math.min(
    Math.max(flushIntervalMs, MIN_REPORT_INTERVAL_MS),
    MAX_REPORT_INTERVAL_MS,
  );
  const stopMetrics =
    flags.statusAddr && (await serveLogMetrics(flags.statusAddr, flushIntervalMs, current));
  const timer = setInterval(() => report(false), everyMs);
  try {
    await followBackup(run, {
      ...request,
      flushIntervalMs,
      onStatus(status) {
        const isFirst = latest === undefined;
        latest = { status, atMs: performance.now() };
        if (isFirst) report(false);
      },
      onGap: (gap) => warn(`${describeGap(gap)}, until they have been read again`),
      onRetry: (problem) => warn(`${problem}; trying again`),
    });
  } finally {
    clearInterval(timer);
    stopMetrics?.();
  }
  report(true);
}

/** Gives `work` the backup as of a time. Its chain has temporary files, which end with `work`. */
export async function withPoint<T>(
  run: Run,
  chain: Chain,
  flags: PointFlags,
  work: (point: Point) => Promise<T>,
): Promise<T> {
  const [backup] = chain;
  const range = within(flags.range ?? EVERYWHERE, backup);
  if (isEmptyRange(range)) refuse("the key range lies outside that of the backup");
  const log = await logExtent(run, backup, flags.at === "latest" ? undefined : flags.at);
  const timestamp = flags.at === "latest" || isTimeOf(flags.at, log.to) ? log.to : flags.at;
  checkCovered(backup, log, timestamp);
  const path = temporaryDirectory();
  try {
    const key = backup.directory instanceof BackupDirectory ? backup.directory.key : undefined;
    const scratch = new BackupDirectory(path, undefined, key);
    const point = await chainAt(run, { chain, log, timestamp, range, scratch });
    const inexact = point.gaps.map(describeGap);
    if (inexact.length > 0 && flags.allowInexact !== true) {
      const first = point.gaps.reduce((a, b) => (b.after < a.after ? b : a));
      refuse(
        `cannot restore to ${timeOf(timestamp)}: ${describeGap(first)}. Choose another time (backup --verify-only lists the inexact ones) or other keys, or add --allow-inexact`,
      );
    }
    return await work({ chain: point.chain, inexact });
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
}

/** True if `at` is the time that is printed for `timestamp`: the end of its millisecond. */
const isTimeOf = (at: Timestamp, timestamp: Timestamp): boolean =>
  at === composeTimestamp(physicalOf(timestamp) + 1, 0) - 1n;

function checkCovered(backup: Stored, { segments, to }: LogExtent, timestamp: Timestamp): void {
  if (timestamp >= backup.timestamp && timestamp <= to) return;
  const from = describeTimestamp(backup.timestamp);
  const held =
    segments === 0
      ? `has no log, only the snapshot of ${from}`
      : `covers the times from ${from} to ${describeTimestamp(to)}`;
  refuse(`cannot restore to ${timeOf(timestamp)}: ${backup.directory.path} ${held}`);
}

function temporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), "rutile-restore-"));
  } catch (error) {
    throw new BackupError("io", `cannot create a directory in ${tmpdir()}: ${problemOf(error)}`);
  }
}

/** For `--json`. */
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
