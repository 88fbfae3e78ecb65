/**
 * Requests to scatter many regions or to cancel all operators. The first batch runs with the
 * request, the others one in each tick, and the reply follows the last.
 */
import { assert } from "../../../base/assert.ts";
import type { Ticket } from "../../../base/ids.ts";
import { RESOURCE_EXHAUSTED } from "../../../protocol/status.ts";
import { header } from "../../catalog/header.ts";
import type { PlacementEffect } from "../../types.ts";
import { requestScatter } from "./scatter.ts";
import { percentage } from "./split-jobs.ts";
import type { JobContext, BulkRequest, BulkJob } from "./state.ts";
import { finishOperator } from "../operators/controller.ts";

const MAX_JOBS = 64;
/** The largest scatter request then takes 1.6 s, within the 3 s that PD's clients wait. */
const BATCH = 512;

export function startBulkJob(context: JobContext, ticket: Ticket, request: BulkRequest): void {
  const job = { ticket, request, done: 0, failed: [], problem: undefined };
  const { bulkJobs } = context.scheduling;
  if (request.regions.length <= BATCH || bulkJobs.length === 0) runBatch(context, job, bulkJobs);
  else if (bulkJobs.length < MAX_JOBS) context.scheduling.bulkJobs = [...bulkJobs, job];
  else
    context.effects.push(refusalOf(job, RESOURCE_EXHAUSTED, "too many large requests are running"));
}

/** Works on one job, each in turn. */
export function continueBulkJobs(context: JobContext): void {
  const { bulkJobs } = context.scheduling;
  if (bulkJobs.length > 0) runBatch(context, bulkJobs[0]!, bulkJobs.slice(1));
}

export function cancelBulkJob(context: JobContext, ticket: Ticket): void {
  const { bulkJobs } = context.scheduling;
  context.scheduling.bulkJobs = bulkJobs.filter((job) => job.ticket !== ticket);
}

export const refusalOf = (
  { ticket, request }: BulkJob,
  code: number,
  message: string,
): PlacementEffect =>
  request.caller === "admin"
    ? { type: "admin_done", ticket, ok: false, message }
    : { type: "refuse", ticket, code, message };

function runBatch(context: JobContext, job: BulkJob, others: readonly BulkJob[]): void {
  const { ticket, request, done } = job;
  const failed = [...job.failed];
  const batch = request.regions.slice(done, done + BATCH);
  let { problem } = job;
  for (const id of batch) {
    if (request.type === "cancel") {
      finishOperator(context, id, "cancel");
      continue;
    }
    const refusal = requestScatter(context, id, request.group, request.skipStoreLimit);
    if (refusal !== undefined) failed.push(id);
    problem ??= refusal;
  }
  const next = { ticket, request, done: done + batch.length, failed, problem };
  assert(next.done <= request.regions.length, "a job handles each region once");
  const isOver = next.done === request.regions.length;
  if (isOver) context.effects.push(resultOf(context, next));
  context.scheduling.bulkJobs = isOver ? others : [...others, next];
}

function resultOf(
  { catalog }: JobContext,
  { ticket, request, done, failed, problem }: BulkJob,
): PlacementEffect {
  if (request.type === "cancel") return { type: "admin_done", ticket, ok: true, message: "" };
  const finishedPercentage = percentage(done - failed.length, done);
  if (request.caller === "admin") {
    const scattered = { percentage: finishedPercentage, problem };
    return { type: "admin_done", ticket, ok: true, message: "", scattered };
  }
  const response = {
    header: header(catalog),
    finishedPercentage,
    failedRegionsId: failed,
  };
  return { type: "reply", ticket, reply: { method: "ScatterRegion", response } };
}
