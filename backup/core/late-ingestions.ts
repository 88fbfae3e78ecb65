/**
 * An ingestion writes versions in the past, so it can add keys to a snapshot whose range a backup
 * has already copied. After the copy, each region is asked for its changes since that snapshot, as
 * the next incremental backup would ask. A region that cannot list them, because it has had an
 * ingestion or lacks the backup's mark, is compared with the files.
 */
import { assert } from "../../engine/base/assert.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { type Compared, differences } from "./comparison.ts";
import { nextChunk, quoted } from "./entries.ts";
import { FileRequests } from "./file-requests.ts";
import { forEachConcurrently } from "./phase.ts";
import { BackupError } from "./ports.ts";

/** Fails if the snapshot has a key or value that the files lack. `mark` is the one just left. */
export async function requireNoLateIngestion(
  compared: Compared,
  mark: bigint | undefined,
): Promise<void> {
  const { data, chain, timestamp } = compared;
  assert(!data.isRaw && chain[0]!.timestamp === timestamp, "the files are those of the snapshot");
  const requests = new FileRequests(data, timestamp);
  const check = async (whole: KeyRange): Promise<void> => {
    if (mark === undefined) return compare(compared, whole);
    for (let start: Key | undefined = whole.start; start !== undefined;) {
      const rest: KeyRange = { start, end: whole.end };
      const { range, file } = await requests.first(rest, () => ({
        baseVersion: timestamp,
        baseMark: mark,
      }));
      if (file === undefined || file.hasUnknownChanges) await compare(compared, range);
      start = range.end === whole.end ? undefined : range.end;
    }
  };
  const ranges = await data.byRegion([chain[0]!]);
  await forEachConcurrently(data.run, data.run.concurrency, ranges.values(), check);
}

/** Keys that only the files have are no fault: a range deletion has removed them after the copy. */
async function compare(compared: Compared, range: KeyRange): Promise<void> {
  const late = differences(compared, range, { keys: 0, bytes: 0 }, (_, found) => found);
  const key = (await nextChunk(late))?.[0]?.key;
  if (key === undefined) return;
  throw new BackupError(
    "different",
    `the backup is incomplete, because key ${quoted(key)} was ingested after its range was copied: when the import or index build has ended, repeat the backup with --resume`,
  );
}
