/** Connects scheduling to the member's step: an administrator's commands, and the tick. */
import { unreachable } from "../../base/assert.ts";
import { allows } from "../../base/features.ts";
import type { Ticket } from "../../base/ids.ts";
import { pendingPurposes } from "../quotas.ts";
import { applyPolicy } from "../catalog/policy.ts";
import { changesTuple, readChanges } from "../policy/codec.ts";
import type { PolicyChange } from "../policy/policy.ts";
import { isLive } from "../policy/region-labels.ts";
import { type Growth, growthOf, sizeProblem } from "../catalog/policy-size.ts";
import { changeProblem } from "../policy/validate.ts";
import { settingsOf } from "../schedule/cluster/view.ts";
import { pauseChecker } from "../schedule/checkers/pauses.ts";
import { tickScheduling } from "../schedule/coordinator.ts";
import { splitJobProblem, startSplitJob } from "../schedule/jobs/split-jobs.ts";
import { isDue, setTimer } from "../schedule/timers.ts";
import { startBulkJob } from "../schedule/jobs/bulk-jobs.ts";
import { type Turn, withContext } from "../turn.ts";
import { addAdminOperator, cancelOperator } from "./operators.ts";
import type { ScheduleOrder } from "../admin-types.ts";
import { runningOperators } from "./queries.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { ScheduleContext } from "../schedule/state.ts";
import { scan } from "../catalog/registry.ts";
import { MAX_OPERATORS } from "../schedule/operators/controller.ts";

const MAX_CHANGES = 1024;
const MAX_COMMAND_BYTES = 4 << 20;
const LABEL_EXPIRY_MS = 10_000;
const SETTING_EXPIRY_MS = 1000;

export function onScheduleOrder(turn: Turn, ticket: Ticket, order: ScheduleOrder): void {
  const done = (problem: string | undefined): void => {
    turn.effects.push({
      type: "admin_done",
      ticket,
      ok: problem === undefined,
      message: problem ?? "",
    });
  };
  withContext(turn, (context) => {
    switch (order.type) {
      case "change_policy": {
        const changes = order.changes.map((change) =>
          withStartTimes(change, Math.floor(turn.now.wallMs)),
        );
        const problem =
          policyProblem(turn, changes) ??
          sizeProblem(context.catalog, changes, pendingGrowth(turn));
        if (problem !== undefined) return done(problem);
        turn.proposals.push({
          command: { type: "change_policy", changes },
          purpose: { type: "admin", ticket, growth: growthOf(changes) },
        });
        return undefined;
      }
      case "pause_checker":
        pauseChecker(context, order.checker, order.ms);
        return done(undefined);
      case "add_operator":
        return done(addAdminOperator(context, order.region, order.request));
      case "cancel_operator": {
        if (order.region !== 0) return done(cancelOperator(context, order.region));
        const regions = runningOperators(context).map(({ region }) => region);
        return startBulkJob(context, ticket, { type: "cancel", caller: "admin", regions });
      }
      case "scatter_regions": {
        const { regions: given, group } = order;
        const regions =
          "start" in given
            ? scan(context.leadership.registry, given.start, given.end, MAX_OPERATORS + 1).map(
                ({ region }) => region.id,
              )
            : given;
        if (regions.length > MAX_OPERATORS)
          return done(`at most ${MAX_OPERATORS} regions can be scattered at once`);
        const request = { type: "scatter", regions, group, skipStoreLimit: false } as const;
        return startBulkJob(context, ticket, { ...request, caller: "admin" });
      }
      case "split_regions": {
        const problem = splitJobProblem(context, order.keys);
        return problem === undefined
          ? startSplitJob(context, ticket, { caller: "admin", keys: order.keys, group: "" })
          : done(problem);
      }
      default:
        return unreachable(order);
    }
  });
}

export function onScheduleTick(turn: Turn): void {
  if (turn.draft.leadership?.ready !== true) return;
  withContext(turn, (context) => {
    tickScheduling(context);
    expireSettings(turn, context);
    const { rules } = context.catalog.policy.labels;
    if (rules.length === 0 || !isDue(context, "labels")) return;
    setTimer(context, "labels", LABEL_EXPIRY_MS);
    const { wallMs } = context.now;
    if (rules.every(({ labels }) => labels.every((label) => isLive(label, wallMs)))) return;
    turn.proposals.push({
      command: { type: "change_policy", changes: [{ type: "expire_labels", wallMs }] },
      purpose: { type: "expiry" },
    });
  });
}

function expireSettings(turn: Turn, context: ScheduleContext): void {
  const { temporary } = context.catalog.policy;
  if (temporary === undefined || !isDue(context, "settings")) return;
  setTimer(context, "settings", SETTING_EXPIRY_MS);
  const { wallMs } = context.now;
  if ([...temporary.values()].every(({ untilMs }) => untilMs > wallMs)) return;
  turn.proposals.push({
    command: { type: "change_policy", changes: [{ type: "expire_settings", wallMs }] },
    purpose: { type: "expiry" },
  });
}

function temporaryProblem({ policy }: Catalog, change: PolicyChange): string | undefined {
  if (change.type !== "set_settings") return undefined;
  const hidden = [...(policy.temporary?.keys() ?? [])].find((name) => name in change.settings);
  return hidden && `${hidden} has a temporary value: remove it first, with ttlSecond=0`;
}

function levelProblem({ level }: Catalog, change: PolicyChange): string | undefined {
  const need = `feature level 14, and the cluster has ${level}: upgrade all nodes`;
  if (change.type === "set_leader_priority" && !allows(level, "leader_priorities"))
    return `leader priorities need ${need}`;
  const isStrict = change.type === "set_settings" && change.settings["strictly-match-label"];
  return isStrict && !allows(level, "strict_labels")
    ? `strictly-match-label needs ${need}`
    : undefined;
}

function pendingGrowth(turn: Turn): Growth {
  const total = { policy: 0, stores: 0 };
  for (const purpose of pendingPurposes(turn)) {
    if (purpose.type !== "admin") continue;
    total.policy += purpose.growth?.policy ?? 0;
    total.stores += purpose.growth?.stores ?? 0;
  }
  return total;
}

function withStartTimes(change: PolicyChange, wallMs: number): PolicyChange {
  if (change.type !== "edit_label_rules") return change;
  const set = change.set.map((rule) => ({
    ...rule,
    labels: rule.labels.map((label) =>
      label.ttlMs > 0 && label.startMs === 0 ? { ...label, startMs: wallMs } : label,
    ),
  }));
  return { ...change, set };
}

function policyProblem({ draft }: Turn, changes: readonly PolicyChange[]): string | undefined {
  const { config, wire } = draft;
  let { catalog } = draft;
  if (changes.length > MAX_CHANGES) return `at most ${MAX_CHANGES} changes are allowed at once`;
  for (const [i, change] of changes.entries()) {
    const problem =
      levelProblem(catalog, change) ??
      temporaryProblem(catalog, change) ??
      changeProblem(change, settingsOf({ config, catalog }), catalog.stores);
    if (problem !== undefined) return problem;
    const next = i + 1 < changes.length ? applyPolicy(catalog, [change]) : catalog;
    if (typeof next === "string") return next;
    catalog = next;
  }
  // An entry that does not decode would stop every member.
  const bytes = wire.encode(changesTuple(changes));
  if (bytes.length > MAX_COMMAND_BYTES) return `a change is larger than ${MAX_COMMAND_BYTES} bytes`;
  const decoded = wire.decodeWith(bytes, readChanges);
  return decoded.ok ? undefined : `invalid value: ${decoded.reason}`;
}
