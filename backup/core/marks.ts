/**
 * Leaves a backup's mark in its regions, as the proof that a later incremental backup needs
 * (docs/design/backups.md#backups). Where a mark is missing, that backup compares with this one.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import { DataFileRequest, ScanRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { needsRows } from "./file-requests.ts";
import { forEachConcurrently } from "./phase.ts";
import type { BackupJob } from "./plan.ts";

/** A cluster that takes no writes can still be backed up. */
const MARK_WITHIN_MS = 5000;

export const takesMarks = ({ data, hasBackupMarks }: BackupJob): boolean =>
  hasBackupMarks && !data.isRaw && !needsRows(data);

/** All data must have been read. Gives up at the first region that does not record the mark. */
export async function leaveMark(job: BackupJob, mark: bigint): Promise<void> {
  const { data, plan, bases } = job;
  const { run } = data;
  const file = DataFileRequest.make({ mark, baseMark: bases[0]?.mark ?? 0n });
  const ranges = await data.byRegion([plan]);
  const state = { hasFailed: false };
  await forEachConcurrently(run, run.concurrency, ranges.values(), async (range) => {
    try {
      if (!state.hasFailed && !(await markRange(job, range, file))) state.hasFailed = true;
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason === "cancelled") throw error;
      state.hasFailed = true;
    }
  });
}

/** False if a store refuses, because it has not reached feature level 7 yet. */
async function markRange(
  { data: { cluster, run }, plan }: BackupJob,
  range: KeyRange,
  file: DataFileRequest,
): Promise<boolean> {
  const backoff = new Backoff(cluster.ports, Math.min(run.timeoutMs, MARK_WITHIN_MS), run.stop);
  for (let start: Key = range.start; ;) {
    const located = await cluster.locate(backoff, start);
    const { end }: KeyRange = within({ start, end: range.end }, located);
    const fields = { startKey: start, endKey: end, version: plan.timestamp, file };
    const sent = await cluster.sendTo<"KvScan">(backoff, located, REPEATABLE, (context) => ({
      method: "KvScan",
      request: ScanRequest.make({ context, ...fields }),
    }));
    if (sent.type === "moved") continue;
    if (sent.response.error !== undefined) return false;
    if (end === range.end) return true;
    start = end;
  }
}
