/**
 * Requests to split at many keys. A job starts split operators until a region begins at each of its
 * keys or its time is up, and only then answers.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY, inRange, type Key } from "../../../base/bytes.ts";
import type { Ticket } from "../../../base/ids.ts";
import { ceilMemcomparable } from "../../../base/memcomparable.ts";
import { header } from "../../catalog/header.ts";
import { MAX_SPLIT_KEY_BYTES } from "../../policy/validate.ts";
import { byKey } from "../../catalog/registry.ts";
import { compareText } from "../../policy/range-index.ts";
import type { PlacementEffect } from "../../types.ts";
import { MAX_SPLIT_KEYS } from "../checkers/split-checker.ts";
import { viewOf } from "../cluster/view.ts";
import { requestScatter } from "./scatter.ts";
import type { JobContext, SplitRequest, SplitJob } from "./state.ts";
import { addOperator } from "../operators/controller.ts";

const MAX_JOBS = 64;
const MAX_JOB_KEYS = 16_384;
const MAX_JOB_BYTES = 4 << 20;
const KEYS_PER_TICK = 256;
const TIMEOUT_MS = 60_000;

/** Sorted, without duplicates, and moved to the next encoded key unless `key-type` is raw. */
export function splitBoundaries(context: JobContext, keys: readonly Key[]): readonly Key[] {
  const isRaw = viewOf(context).settings["key-type"] === "raw";
  const boundaries = keys
    .filter((key) => key !== EMPTY_KEY)
    .map((key) => (isRaw ? key : ceilMemcomparable(key)));
  return [...new Set(boundaries)].sort(compareText);
}

export function splitKeysProblem(keys: readonly Key[]): string | undefined {
  if (keys.some(({ length }) => length > MAX_SPLIT_KEY_BYTES))
    return `a split key may have ${MAX_SPLIT_KEY_BYTES} bytes`;
  const bytes = keys.reduce((sum, { length }) => sum + length, 0);
  return bytes > MAX_JOB_BYTES
    ? `the split keys may have ${MAX_JOB_BYTES} bytes in all`
    : undefined;
}

export function splitJobProblem(context: JobContext, keys: readonly Key[]): string | undefined {
  if (keys.length > MAX_JOB_KEYS) return `at most ${MAX_JOB_KEYS} split keys are allowed`;
  const problem = splitKeysProblem(keys);
  if (problem !== undefined) return problem;
  return context.scheduling.splitJobs.length < MAX_JOBS
    ? undefined
    : "too many split requests are running";
}

export function startSplitJob(context: JobContext, ticket: Ticket, request: SplitRequest): void {
  const deadlineMs = context.now.monotonicMs + TIMEOUT_MS;
  const job = {
    ...request,
    keys: splitBoundaries(context, request.keys),
    ticket,
    deadlineMs,
    regions: [],
    scattered: 0,
  };
  context.scheduling.splitJobs = [...context.scheduling.splitJobs, job];
}

export function cancelSplitJob(context: JobContext, ticket: Ticket): void {
  const { splitJobs } = context.scheduling;
  context.scheduling.splitJobs = splitJobs.filter((job) => job.ticket !== ticket);
}

/** Works on one job, each in turn. */
export function continueSplitJobs(context: JobContext): void {
  const [first, ...others] = context.scheduling.splitJobs;
  if (first === undefined) return;
  const job = continueJob(context, first);
  assert(
    job.keys.length + job.regions.length === first.keys.length + first.regions.length,
    "a split key remains or starts a region",
  );
  const isOver = job.keys.length === 0 || context.now.monotonicMs >= job.deadlineMs;
  if (isOver) context.effects.push(resultOf(context, job));
  context.scheduling.splitJobs = isOver ? others : [...others, job];
}

function continueJob(context: JobContext, job: SplitJob): SplitJob {
  const regions = [...job.regions];
  const remaining: Key[] = [];
  let { scattered } = job;
  let lastRegion = 0;
  for (const [i, key] of job.keys.slice(0, KEYS_PER_TICK).entries()) {
    const info = byKey(context.leadership.registry, key);
    if (info === undefined || info.region.id === lastRegion) {
      remaining.push(key);
      continue;
    }
    const { id, startKey, endKey } = info.region;
    lastRegion = id;
    const keys = job.keys
      .slice(i, i + MAX_SPLIT_KEYS)
      .filter((one) => one !== startKey && inRange(one, startKey, endKey));
    if (keys.length > 0) {
      remaining.push(key);
      addOperator(context, info, {
        description: "region-splitter",
        kind: "split",
        priority: "high",
        steps: [{ type: "split", keys }],
      });
      continue;
    }
    regions.push(id);
    if (
      job.caller === "SplitAndScatterRegions" &&
      requestScatter(context, id, job.group) === undefined
    )
      scattered += 1;
  }
  return { ...job, keys: [...remaining, ...job.keys.slice(KEYS_PER_TICK)], regions, scattered };
}

export const percentage = (count: number, whole: number): number =>
  whole === 0 ? 100 : Math.floor((100 * count) / whole);

function resultOf(
  { catalog }: JobContext,
  { caller, ticket, keys, regions, scattered }: SplitJob,
): PlacementEffect {
  if (caller === "admin") {
    const ok = keys.length === 0;
    return {
      type: "admin_done",
      ticket,
      ok,
      message: ok ? "" : `timed out with ${keys.length} split keys left`,
    };
  }
  const finishedPercentage = percentage(regions.length, regions.length + keys.length);
  const common = { header: header(catalog), regionsId: regions };
  if (caller === "SplitRegions") {
    return {
      type: "reply",
      ticket,
      reply: { method: caller, response: { ...common, finishedPercentage } },
    };
  }
  const response = {
    ...common,
    splitFinishedPercentage: finishedPercentage,
    scatterFinishedPercentage: percentage(scattered, regions.length),
  };
  return { type: "reply", ticket, reply: { method: caller, response } };
}
