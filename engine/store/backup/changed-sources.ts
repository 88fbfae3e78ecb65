/** Chooses the sources that an incremental backup must read. */
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { isExpiredAt } from "../../mvcc/expiry.ts";
import { overlapping } from "../../storage/lsm/compaction/tiering.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { versionOf } from "../../storage/lsm/version.ts";
import type { TableMeta } from "../../storage/table/types.ts";

/**
 * The write records of `stack` in `range`, without the tables in which nothing was committed after
 * `baseTs` or has expired at `readTs`. Tables with tombstones stay, because they hide records.
 */
export function changedSources(
  stack: Stack,
  range: KeyRange,
  baseTs: Timestamp,
  readTs: Timestamp,
): Stack {
  const matters = ({ summary, tombstones, rangeTombstones }: TableMeta): boolean =>
    summary === undefined ||
    tombstones + rangeTombstones.length > 0 ||
    summary.newestTs > baseTs ||
    isExpiredAt(summary, readTs);
  const write = stack.version.levels.write.map((run, level) =>
    (level === 0 ? run : overlapping(run, range)).filter(matters),
  );
  return { ...stack, version: versionOf({ write }) };
}
