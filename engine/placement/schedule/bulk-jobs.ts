/**
 * Requests to scatter many regions or to cancel all operators. The first batch runs with the
 * request, the others one in each tick, and the reply follows the last.
 */
import type { Ticket } from "../../base/ids.ts";
import { RESOURCE_EXHAUSTED } from "../../protocol/status.ts";
import { type CallContext, header } from "../calls/answer.ts";
import type { PlacementEffect } from "../types.ts";
import { finishOperator } from "./controller.ts";
import { requestScatter } from "./scatter.ts";
import { percentage } from "./split-jobs.ts";
import { updateScheduling } from "./state.ts";

export type BulkRequest = { readonly regions: readonly number[] } & (
  | { readonly type: "scatter"; readonly group: string; readonly skipStoreLimit: boolean }
  | { readonly type: "cancel" }
);

export interface BulkJob {
  readonly ticket: Ticket;
  readonly request: BulkRequest;
  /** How many of the regions are done. */
  readonly done: number;
  readonly failed: readonly number[];
}

const MAX_JOBS = 64;
/** The largest scatter request then takes 1.6 s, within the 3 s that PD's clients wait. */
const BATCH = 512;

export function startBulkJob(context: CallContext, ticket: Ticket, request: BulkRequest): void {
  const job = { ticket, request, done: 0, failed: [] };
  const { bulkJobs } = context.leadership.scheduling;
  if (request.regions.length <= BATCH || bulkJobs.length === 0) runBatch(context, job, bulkJobs);
  else if (bulkJobs.length < MAX_JOBS) updateScheduling(context, { bulkJobs: [...bulkJobs, job] });
  else
    context.effects.push(refusalOf(job, RESOURCE_EXHAUSTED, "too many large requests are running"));
}

/** Works on one job, each in turn. */
export function continueBulkJobs(context: CallContext): void {
  const { bulkJobs } = context.leadership.scheduling;
  if (bulkJobs.length > 0) runBatch(context, bulkJobs[0]!, bulkJobs.slice(1));
}

export function cancelBulkJob(context: CallContext, ticket: Ticket): void {
  const { bulkJobs } = context.leadership.scheduling;
  updateScheduling(context, { bulkJobs: bulkJobs.filter((job) => job.ticket !== ticket) });
}

export const refusalOf = (
  { ticket, request }: BulkJob,
  code: number,
  message: string,
): PlacementEffect =>
  request.type === "cancel"
    ? { type: "admin_done", ticket, ok: false, message }
    : { type: "refuse", ticket, code, message };

function runBatch(context: CallContext, job: BulkJob, others: readonly BulkJob[]): void {
  const { ticket, request, done } = job;
  const failed = [...job.failed];
  const batch = request.regions.slice(done, done + BATCH);
  for (const id of batch) {
    if (request.type === "cancel") finishOperator(context, id, "cancel");
    else if (requestScatter(context, id, request.group, request.skipStoreLimit) !== undefined)
      failed.push(id);
  }
  const next = { ticket, request, done: done + batch.length, failed };
  const isOver = next.done === request.regions.length;
  if (isOver) context.effects.push(resultOf(context, next));
  updateScheduling(context, { bulkJobs: isOver ? others : [...others, next] });
}

function resultOf(
  { catalog }: CallContext,
  { ticket, request, done, failed }: BulkJob,
): PlacementEffect {
  if (request.type === "cancel") return { type: "admin_done", ticket, ok: true, message: "" };
  const response = {
    header: header(catalog),
    finishedPercentage: percentage(done - failed.length, done),
    failedRegionsId: failed,
  };
  return { type: "reply", ticket, reply: { method: "ScatterRegion", response } };
}
