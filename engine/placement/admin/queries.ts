/** What an administrator can ask the leader about stores, schedulers, operators and rules. */
import { StoreState } from "../../protocol/gen/metapb.ts";
import { isSlow } from "../schedule/filters/filters.ts";
import type { Now } from "../../base/time.ts";
import * as idMap from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import type { Store } from "../../protocol/gen/metapb.ts";
import type { StoreStats } from "../../protocol/gen/pdpb.ts";
import type { CallContext } from "../answer.ts";
import { allReported, byId, loadOf, regionsOn, reportedCount, size } from "../catalog/registry.ts";
import type { Registry, StoreLoad } from "../catalog/registry.ts";
import { SCHEDULER_NAMES, type SchedulerName } from "../policy/policy.ts";
import { compareText } from "../policy/range-index.ts";
import { type Bundle, isDefaultRule, type Rule } from "../policy/rules.ts";
import {
  isSchedulerEnabled,
  STATE_NAMES,
  type StateName,
  viewOf,
  withReplication,
} from "../schedule/cluster/view.ts";
import { leaderScore, LOW_SPACE, regionScore, spaceLevel } from "../schedule/filters/scores.ts";
import type { Flow } from "../schedule/hot-cache.ts";
import type { Operator } from "../schedule/operators/operator.ts";
import { limitOf } from "../schedule/operators/store-limit.ts";
import type { PlacementState } from "../state.ts";
import { draftScheduling } from "../schedule/state.ts";

/** The context for queries, which leave `state` as it is. Undefined unless the member leads. */
export function inspect(
  { config, catalog, leadership, problems, memberLevels }: PlacementState,
  now: Now,
): CallContext | undefined {
  if (leadership?.ready !== true) return undefined;
  const scheduling = draftScheduling(leadership.scheduling);
  return { config, catalog, leadership, now, problems, scheduling, effects: [], memberLevels };
}

/**
 * Whether the leader was elected less than `withinMs` ago, and some region has not reported yet.
 */
export const isCollectingReports = ({ leadership, now }: CallContext, withinMs: number): boolean =>
  now.monotonicMs - leadership.sinceMs < withinMs && !allReported(leadership.registry);

/** Whether each region with a peer on the store has reported to this leader. */
function haveRegionsReported(registry: Registry, store: number): boolean {
  if (reportedCount(registry) === size(registry)) return true;
  for (const [, region] of idMap.entries(regionsOn(registry, store)))
    if (byId(registry, region)?.leader === undefined) return false;
  return true;
}

/**
 * Whether the store has had the time to report all regions that it leads. A region that is still
 * silent then has no leader there, as when it has lost its quorum.
 */
export function hasReportedLeaders(
  { leadership, now, config }: CallContext,
  store: number,
): boolean {
  const isSettled = now.monotonicMs - leadership.sinceMs >= config.storeDisconnectedMs;
  return isSettled && idMap.has(leadership.lastContact, store);
}

export interface StoreStatus {
  readonly store: Store;
  readonly stateName: StateName;
  /** The last heartbeat to this leader gave these statistics. Its time is by the wall clock. */
  readonly stats: StoreStats | undefined;
  readonly lastHeartbeatMs: number | undefined;
  readonly load: StoreLoad;
  /** If false, the store may have more leaders and pending peers than `load` counts. */
  readonly isLoadKnown: boolean;
  readonly flow: Flow | undefined;
  readonly leaderWeight: number;
  readonly regionWeight: number;
  readonly leaderScore: number;
  readonly regionScore: number;
  readonly addPeerLimit: number;
  readonly removePeerLimit: number;
  readonly isLowSpace: boolean;
}

/** Tombstones included. */
export function storeStatuses(context: CallContext): readonly StoreStatus[] {
  const { leadership, now } = context;
  return Array.from(viewOf(context).stores.values(), (store) => {
    const contact = idMap.get(leadership.lastContact, store.id);
    const flow = tree.get(leadership.scheduling.hot.stores, store.key);
    return {
      store: store.meta,
      stateName: STATE_NAMES[store.health],
      stats: contact?.stats,
      lastHeartbeatMs: contact && now.wallMs - (now.monotonicMs - contact.atMs),
      load: loadOf(leadership.registry, store.id),
      isLoadKnown:
        hasReportedLeaders(context, store.id) || haveRegionsReported(leadership.registry, store.id),
      flow: flow !== undefined && flow.expiresMs > now.monotonicMs ? flow : undefined,
      leaderWeight: store.policy.leaderWeight,
      regionWeight: store.policy.regionWeight,
      leaderScore: leaderScore(context, store),
      regionScore: regionScore(context, store),
      addPeerLimit: limitOf(context, store.id, "add-peer"),
      removePeerLimit: limitOf(context, store.id, "remove-peer"),
      isLowSpace: spaceLevel(context, store) === LOW_SPACE,
    };
  });
}

export interface SchedulerStatus {
  readonly name: SchedulerName;
  readonly enabled: boolean;
  /** Wall-clock time; 0 unless it is paused now. */
  readonly pausedUntilMs: number;
  /** The stores that it evicts. */
  readonly stores: readonly number[];
}

export function schedulerStatuses(context: CallContext): readonly SchedulerStatus[] {
  const { policy } = context.catalog;
  const evicted: Partial<Record<SchedulerName, readonly number[]>> = {
    "evict-leader-scheduler": [...policy.stores]
      .filter(([, store]) => store.evictLeader)
      .map(([id]) => id),
    "evict-slow-store-scheduler": context.catalog.stores.flatMap(({ id, state }) =>
      state !== StoreState.Tombstone && isSlow(context, id) ? id : [],
    ),
  };
  return SCHEDULER_NAMES.map((name) => {
    const untilMs = policy.schedulers.get(name)?.pausedUntilMs ?? 0;
    return {
      name,
      enabled: isSchedulerEnabled(context, name),
      pausedUntilMs: untilMs > context.now.wallMs ? untilMs : 0,
      stores: evicted[name] ?? [],
    };
  });
}

const valuesOf = <V>(source: tree.Tree<V>): V[] =>
  Array.from(tree.entries(source), ([, value]) => value);

export const runningOperators = ({
  scheduling,
}: Pick<CallContext, "scheduling">): readonly Operator[] => idMap.values(scheduling.running);

/** The last operators of recently scheduled regions, oldest first. */
export const finishedOperators = ({
  leadership,
}: Pick<CallContext, "leadership">): readonly Operator[] =>
  leadership.scheduling.finished.flatMap(valuesOf).sort((a, b) => a.sinceMs - b.sinceMs);

export interface OperatorTotal {
  readonly description: string;
  readonly status: string;
  readonly count: number;
}

/** How many operators have finished under this leader. */
export const operatorTotals = ({
  leadership,
}: Pick<CallContext, "leadership">): readonly OperatorTotal[] =>
  Array.from(tree.entries(leadership.scheduling.totals), ([key, count]) => {
    const [description = "", status = ""] = key.split("/");
    return { description, status, count };
  });

/** In the order in which they apply, overridden ones included. */
export const allRules = (context: CallContext): readonly Rule[] =>
  context.catalog.policy.rules.rules.map((rule) =>
    isDefaultRule(rule) ? withReplication(rule, viewOf(context).settings) : rule,
  );

/** Each group that has rules or a configuration, in order. */
export function allBundles(context: CallContext): readonly Bundle[] {
  const bundles = new Map<string, Bundle & { readonly rules: Rule[] }>();
  for (const [id, group] of context.catalog.policy.rules.groups)
    bundles.set(id, { ...group, rules: [] });
  for (const rule of allRules(context)) {
    const bundle = bundles.get(rule.group);
    if (bundle === undefined)
      bundles.set(rule.group, { id: rule.group, index: 0, override: false, rules: [rule] });
    else bundle.rules.push(rule);
  }
  return [...bundles.values()].sort((a, b) => a.index - b.index || compareText(a.id, b.id));
}
