/** Runs LSM jobs with the code that knows a store's values. */
import { garbageFilter } from "../../mvcc/garbage-filter.ts";
import { VersionSummarizer } from "../../mvcc/summary.ts";
import { ExpirySummarizer } from "../../raw/summary.ts";
import type { DiskOperation, DiskReader } from "../../storage/disk.ts";
import { runJob } from "../../storage/lsm/jobs/job.ts";
import type { Job, JobOutcome } from "../../storage/lsm/types.ts";

/** The slices of `job`. Reads its tables through `disk`. */
export const runStoreJob = (
  job: Job,
  disk: DiskReader,
): Generator<readonly DiskOperation[], JobOutcome, void> =>
  runJob(job, disk, {
    garbage: garbageFilter,
    summarizer: (cf) => (cf === "write" ? new VersionSummarizer() : new ExpirySummarizer()),
  });
