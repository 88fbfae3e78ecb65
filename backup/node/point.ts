/** The chain of a backup as of a time in its log. */
import { type DisposableTempDir, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { composeTimestamp, physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import type { Chain, Stored } from "../core/chain.ts";
import { quoted } from "../core/entries.ts";
import type { Gap } from "../core/log-segment.ts";
import { chainAt, type LogExtent, logExtent } from "../core/point-in-time.ts";
import { BackupError, refuse, type Run } from "../core/ports.ts";
import { problemOf } from "../../runtime/problem.ts";
import { BackupDirectory } from "./directory.ts";
import { describeTimestamp, timeOf } from "./times.ts";

export interface PointOptions {
  readonly at: Timestamp | "latest";
  readonly allowInexact?: boolean | undefined;
  readonly range: KeyRange | undefined;
}

export interface Point {
  readonly chain: Chain;
  /** Descriptions of where the result may be inexact, for people to read. */
  readonly inexact: readonly string[];
}

export const GAP_CAUSES: Readonly<Record<Gap["cause"], string>> = {
  ingestion: "an import",
  range_deletion: "a range deletion",
  expired: "garbage collection past the end of the log",
  history:
    "data that does not continue the log, as when a copy of the data directories is put back",
};

export const describeGap = ({ start, end, cause, after }: Omit<Gap, "files">): string =>
  `the keys from ${quoted(start)} to ${end === "" ? "the last" : quoted(end)} are inexact after ${describeTimestamp(after)}, because of ${GAP_CAUSES[cause]}`;

/** Gives `work` the backup as of a time. Its chain has temporary files, which end with `work`. */
export async function withPoint<T>(
  run: Run,
  chain: Chain,
  options: PointOptions,
  work: (point: Point) => Promise<T>,
): Promise<T> {
  const [backup] = chain;
  const range = within(options.range ?? EVERYWHERE, backup);
  if (isEmptyRange(range)) refuse("the key range lies outside that of the backup");
  const log = await logExtent(run, backup, options.at === "latest" ? undefined : options.at);
  const timestamp = options.at === "latest" || isTimeOf(options.at, log.to) ? log.to : options.at;
  checkCovered(backup, log, timestamp);
  using directory = temporaryDirectory();
  const { path } = directory;
  const key = backup.directory instanceof BackupDirectory ? backup.directory.key : undefined;
  const scratch = new BackupDirectory(path, undefined, key);
  const point = await chainAt(run, { chain, log, timestamp, range, scratch });
  const inexact = point.gaps.map(describeGap);
  if (inexact.length > 0 && options.allowInexact !== true) {
    const first = point.gaps.reduce((a, b) => (b.after < a.after ? b : a));
    refuse(
      `cannot restore to ${timeOf(timestamp)}: ${describeGap(first)}. Choose another time (backup --verify-only lists the inexact ones) or other keys, or add --allow-inexact`,
    );
  }
  return await work({ chain: point.chain, inexact });
}

/** True if `at` is the time that is printed for `timestamp`: the end of its millisecond. */
export const isTimeOf = (at: Timestamp, timestamp: Timestamp): boolean =>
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

function temporaryDirectory(): DisposableTempDir {
  try {
    return mkdtempDisposableSync(join(tmpdir(), "rutile-restore-"));
  } catch (error) {
    throw new BackupError("io", `cannot create a directory in ${tmpdir()}: ${problemOf(error)}`);
  }
}
