/** Chooses the sources of a read that concerns only some timestamps, as an incremental backup's. */
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { isExpiredAt } from "../../mvcc/expiry.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { versionOf } from "../../storage/lsm/version.ts";
import type { TableMeta, TableSummary } from "../../storage/table/types.ts";
import { overlapping } from "../../storage/lsm/run.ts";

/** Without the tables in which nothing was committed after `baseTs` or has expired at `readTs`. */
export const changedSources = (
  stack: Stack,
  range: KeyRange,
  baseTs: Timestamp,
  readTs: Timestamp,
): Stack =>
  writesOf(stack, range, (summary) => summary.newestTs > baseTs || isExpiredAt(summary, readTs));

/** Without the tables in which everything was committed after `ts`. */
export const sourcesUpTo = (stack: Stack, range: KeyRange, ts: Timestamp): Stack =>
  writesOf(stack, range, ({ oldestTs }) => oldestTs <= ts);

/** The locks, and the write records without the tables in which all are below `ts`. */
export function sourcesFrom(stack: Stack, range: KeyRange, ts: Timestamp): Stack {
  const { write } = writesOf(stack, range, ({ newestTs }) => newestTs >= ts).version.levels;
  return { ...stack, version: versionOf({ lock: stack.version.levels.lock, write }) };
}

/** The write records of `range`. Tables with tombstones always stay, because they hide records. */
function writesOf(
  stack: Stack,
  range: KeyRange,
  isNeeded: (summary: TableSummary) => boolean,
): Stack {
  const matters = ({ summary, tombstones, rangeTombstones }: TableMeta): boolean =>
    summary === undefined || tombstones + rangeTombstones.length > 0 || isNeeded(summary);
  const write = stack.version.levels.write.map((run, level) =>
    (level === 0 ? run : overlapping(run, range)).filter(matters),
  );
  return { ...stack, version: versionOf({ write }) };
}
