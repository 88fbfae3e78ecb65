/**
 * The operator controller: admits operators under the schedule and store limits, and keeps their
 * counts and pending influence. A region has at most one running operator.
 */
import { OPERATOR_TIMED_OUT } from "../../../base/problems.ts";
import { assert } from "../../../base/assert.ts";
import { idKey } from "../../../base/big-endian.ts";
import type { Key } from "../../../base/bytes.ts";
import * as idMap from "../../../base/id-map.ts";
import * as tree from "../../../base/tree.ts";
import { confVerOf, type RegionInfo, versionOf } from "../../catalog/registry.ts";
import { viewOf } from "../cluster/view.ts";
import { noteProblem, log } from "../context.ts";
import {
  describeStep,
  type Influence,
  influenceOf,
  type Operator,
  type OperatorKind,
  type OperatorPlan,
  type OperatorStatus,
  PRIORITY,
} from "./operator.ts";
import { activityOf, updateActivity, type OperatorContext, type OperatorState } from "./state.ts";
import { takeTokens } from "./store-limit.ts";

/** At most this many operators of each kind run at once. */
export const MAX_OPERATORS = 16_384;
/** Finished operators are kept in two generations of at most this size. */
const MAX_FINISHED = 4096;
/** Regions named in one response to a store heartbeat. */
const MAX_REPORT_REQUESTS = 256;

const LIMITS = {
  replica: "replica-schedule-limit",
  region: "region-schedule-limit",
  leader: "leader-schedule-limit",
  "hot-region": "hot-region-schedule-limit",
  merge: "merge-schedule-limit",
} as const;

type HasOperators = { readonly scheduling: OperatorState };

export const runningOperator = (
  { scheduling }: HasOperators,
  region: number,
): Operator | undefined => idMap.get(scheduling.running, region);

/** The running operator of a region, or else the last one that is remembered. */
export function lastOperator(
  { scheduling: { running, finished } }: HasOperators,
  region: number,
): Operator | undefined {
  const key = idKey(region);
  return idMap.get(running, region) ?? tree.get(finished[0], key) ?? tree.get(finished[1], key);
}

/** The last operator that an administrator has added, also if a scheduler's has followed it. */
export function lastAdminOperator(holder: HasOperators, region: number): Operator | undefined {
  const last = lastOperator(holder, region);
  return last?.plan.kind === "admin" ? last : last?.lastAdmin;
}

/** Whether the schedule limit of `kind` allows another operator. */
export function hasRoom(context: OperatorContext, kind: OperatorKind): boolean {
  const running = context.scheduling.runningCounts[kind];
  if (running >= MAX_OPERATORS) return false;
  return kind === "admin" || kind === "split" || running < viewOf(context).settings[LIMITS[kind]];
}

/** Starts an operator if its priority and all limits allow it. Otherwise returns the reason. */
export function addOperator(
  context: OperatorContext,
  info: RegionInfo,
  plan: OperatorPlan,
): string | undefined {
  const { id } = info.region;
  const running = runningOperator(context, id);
  if (running !== undefined && PRIORITY[running.plan.priority] >= PRIORITY[plan.priority]) {
    return `region ${id} already has the operator ${running.plan.description}`;
  }
  if (!hasRoom(context, plan.kind)) return `too many ${plan.kind} operators are running`;
  // As in PD, store limits do not apply to an administrator's operators.
  if (plan.priority !== "urgent" && !takeTokens(context, info, plan.steps))
    return "the store limit is exceeded";
  startOperator(context, info, plan);
  return undefined;
}

/** Starts an operator without any check, in place of the running one. */
export function startOperator(
  context: OperatorContext,
  info: RegionInfo,
  plan: OperatorPlan,
): void {
  const { region } = info;
  assert(plan.steps.length > 0, "an operator has a step");
  finishOperator(context, region.id, "replace");
  const nowMs = context.now.monotonicMs;
  count(context, plan.kind, 1);
  putOperator(context, {
    region: region.id,
    plan,
    status: "running",
    current: 0,
    order: undefined,
    confVer: confVerOf(region),
    version: versionOf(region),
    createdMs: nowMs,
    sinceMs: nowMs,
    influence: influenceOf(plan, 0, info),
    lastAdmin: plan.kind === "admin" ? undefined : lastAdminOperator(context, region.id),
  });
  requestHeartbeat(context, info);
}

/** Records the progress of a running operator. */
export function putOperator(context: OperatorContext, operator: Operator): void {
  assert(operator.status === "running", "only a running operator progresses");
  assert(operator.current < operator.plan.steps.length, "a running operator has a step left");
  const before = runningOperator(context, operator.region)?.influence ?? [];
  replaceInfluence(context, before, operator.influence);
  const running = idMap.set(context.scheduling.running, operator.region, operator);
  context.scheduling.running = running;
}

/** Ends the running operator of a region, if there is one, and that of its partner. */
export function finishOperator(
  context: OperatorContext,
  region: number,
  status: Exclude<OperatorStatus, "running">,
): void {
  const operator = runningOperator(context, region);
  if (operator === undefined) return;
  const { plan, createdMs } = operator;
  replaceInfluence(context, operator.influence, []);
  count(context, plan.kind, -1);
  const { running, finished, totals } = context.scheduling;
  const key = idKey(region);
  const sinceMs = context.now.monotonicMs;
  const current = status === "success" ? plan.steps.length : operator.current;
  const newer = tree.set(finished[0], key, { ...operator, status, current, sinceMs });
  const total = `${plan.description}/${status}` as Key;
  context.scheduling.running = idMap.remove(running, region);
  context.scheduling.finished =
    newer.size < MAX_FINISHED ? [newer, finished[1]] : [tree.empty(), newer];
  context.scheduling.totals = tree.set(totals, total, (tree.get(totals, total) ?? 0) + 1);
  if (status === "timeout") {
    const step = plan.steps[current];
    const cause = `${plan.description} did not get past ${step === undefined ? "its end" : describeStep(step)}`;
    noteProblem(context, {
      message: OPERATOR_TIMED_OUT,
      subject: `region ${region}`,
      cause,
      graceMs: 0,
    });
  }
  log(context, "info", "operator finished", {
    region,
    operator: plan.description,
    status,
    steps: plan.steps.map(describeStep).join(", "),
    ms: Math.round(sinceMs - createdMs),
  });
  if (
    plan.partner !== undefined &&
    runningOperator(context, plan.partner)?.plan.partner === region
  ) {
    finishOperator(context, plan.partner, status);
  }
}

/**
 * Orders travel in responses to region heartbeats, which a hibernating region rarely sends. So the
 * response to the next store heartbeat asks for one.
 */
export function requestHeartbeat(context: OperatorContext, { region, leader }: RegionInfo): void {
  if (leader === undefined) return;
  const { toReport } = activityOf(context, leader.storeId);
  if (toReport.length >= MAX_REPORT_REQUESTS || toReport.includes(region.id)) return;
  updateActivity(context, leader.storeId, { toReport: [...toReport, region.id] });
}

function count(context: OperatorContext, kind: OperatorKind, by: number): void {
  const runningCounts = { ...context.scheduling.runningCounts };
  runningCounts[kind] += by;
  assert(runningCounts[kind] >= 0, "an operator is counted before it finishes");
  context.scheduling.runningCounts = runningCounts;
}

function replaceInfluence(
  context: OperatorContext,
  before: readonly Influence[],
  after: readonly Influence[],
): void {
  const added = [...after];
  for (const old of before) {
    const same = added.findIndex(
      (one) =>
        one.store === old.store &&
        one.size === old.size &&
        one.leaderSize === old.leaderSize &&
        one.snapshots === old.snapshots &&
        one.snapshotSize === old.snapshotSize,
    );
    if (same < 0) addInfluence(context, old, -1);
    else added.splice(same, 1);
  }
  for (const one of added) addInfluence(context, one, 1);
}

function addInfluence(context: OperatorContext, influence: Influence, sign: number): void {
  const { size, leaders, leaderSize, snapshots, snapshotSize } = activityOf(
    context,
    influence.store,
  );
  updateActivity(context, influence.store, {
    size: size + sign * influence.size,
    leaders: leaders + sign * influence.leaders,
    leaderSize: leaderSize + sign * influence.leaderSize,
    snapshotSize: snapshotSize + sign * influence.snapshotSize,
    snapshots: snapshots + sign * influence.snapshots,
  });
}
