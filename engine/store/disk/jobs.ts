/** Runs LSM jobs with the code that knows a store's values. */
import { garbageFilter } from "../../mvcc/garbage-filter.ts";
import { VersionSummarizer } from "../../mvcc/summary.ts";
import { ExpirySummarizer } from "../../raw/summary.ts";
import type { DiskOperation, DiskReader } from "../../storage/disk.ts";
import type { JobHost } from "../../storage/lsm/jobs/host.ts";
import { runJob } from "../../storage/lsm/jobs/job.ts";
import type { Job, JobOutcome } from "../../storage/lsm/types.ts";
import type { ReadAhead } from "../../storage/table/stream.ts";
import { restoreTables } from "./restore-job.ts";

const HOST: JobHost = {
  garbage: garbageFilter,
  summarizer: (cf) => (cf === "write" ? new VersionSummarizer() : new ExpirySummarizer(cf)),
};

/** The slices of `job`. Reads its tables through `disk`, and data files into `buffers`. */
export const runStoreJob = (
  job: Job,
  disk: DiskReader,
  buffers?: ReadAhead,
): Generator<readonly DiskOperation[], JobOutcome, void> =>
  job.type === "build" && job.restore !== undefined
    ? restoreTables(job, job.restore, disk, HOST, buffers)
    : runJob(job, disk, HOST);
