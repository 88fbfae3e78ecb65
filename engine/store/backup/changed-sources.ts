/** Chooses the sources that an incremental backup must read. */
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
