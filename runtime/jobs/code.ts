/** Job messages and results, shared by the main thread and the worker. */
import { describeFailure } from "../../engine/storage/disk.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import type { DiskOperation, DiskReader } from "../../engine/storage/disk.ts";
import type { IoCount } from "../../engine/storage/io-counts.ts";
import type { Job, JobFailure, JobOutcome, TreeInput } from "../../engine/storage/lsm/types.ts";
import type { ReadAhead } from "../../engine/storage/table/stream.ts";
import type { OperationFailure } from "../files/operations.ts";
import type { KeyRing } from "../../engine/storage/encryption/keys.ts";
import { isOutOfDescriptors } from "../files/pool.ts";

/** The pure code of all jobs: yields slices to be performed before it is asked for the next. */
export type JobCode = (job: Job, disk: DiskReader, buffers?: ReadAhead) => JobSlices;

export type JobSlices = Generator<readonly DiskOperation[], JobOutcome, void>;

/** A job's outcome, as an input of the state machine. */
export type JobEnded = Extract<TreeInput, { readonly type: "job_done" | "job_failed" }>;

/** Tells the worker to start a job. */
export interface JobRequest {
  readonly ticket: Ticket;
  readonly job: Job;
  /** The keys that an encrypted directory had when the job was submitted. */
  readonly keys: KeyRing | undefined;
}

/** The worker's answer. */
export interface JobReport {
  readonly outcome: JobEnded;
  readonly io: IoCount;
}

export const endedWith = (ticket: Ticket, outcome: JobOutcome): JobEnded =>
  outcome.ok
    ? { type: "job_done", ticket, result: outcome.result }
    : { type: "job_failed", ticket, failure: outcome.failure };

/** A failed write ends its job. */
export const refused = (ticket: Ticket, { reason, file }: OperationFailure): JobEnded =>
  failed(ticket, reason, file, `write failed: ${describeFailure(reason)}`);

/** The job failed, but not because of a corrupt table. */
export const failed = (
  ticket: Ticket,
  reason: JobFailure["reason"],
  file: string,
  detail: string,
): JobEnded => ({
  type: "job_failed",
  ticket,
  failure: { reason, file, offset: 0, detail, damage: undefined },
});

/** A job that cannot open a table for lack of a descriptor fails, and the store repeats it. */
export function nextSlice(slices: JobSlices): ReturnType<JobSlices["next"]> {
  try {
    return slices.next();
  } catch (error) {
    if (!isOutOfDescriptors(error)) throw error;
    const detail = "the process has no file descriptor left";
    const failure = {
      reason: "io_error",
      file: ".",
      offset: 0,
      detail,
      damage: undefined,
    } as const;
    return { done: true, value: { ok: false, failure } };
  }
}
