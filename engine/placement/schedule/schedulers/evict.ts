/** `evict-leader-scheduler` and `evict-slow-store-scheduler`: both move all leaders off a store. */
import { byId, type RegionInfo, loadOf, regionsOn } from "../../catalog/registry.ts";
import { minBy, sample } from "../choice.ts";
import { viewOf } from "../cluster/view.ts";
import { log } from "../context.ts";
import { isSlow, setSlowStore } from "../filters/filters.ts";
import { leaderCandidates } from "../filters/moves.ts";
import { leaderScore, statsOf } from "../filters/scores.ts";
import { addOperator, hasRoom, lastOperator, runningOperator } from "../operators/controller.ts";
import type { SchedulerContext } from "./selection.ts";
import { continueScan } from "../timers.ts";

interface NodeScore {
  readonly stores: readonly number[];
  readonly score: number;
}

const STORES = 4;
const REGIONS_PER_STORE = 128;
const SLOW_SCORE = 100;
const STRAINED_SCORE = 10;
const RECOVERED_SCORE = 1;
/** An eviction waits at most so long for a joint change that has been ordered. */
const JOINT_CHANGE_MS = 15_000;

/** Returns whether it should run again soon. */
export function evictLeaders(context: SchedulerContext): boolean {
  const stores = [...context.catalog.policy.stores].filter(
    ([id, { evictLeader }]) => evictLeader && hasLeaders(context, id),
  );
  for (const [id] of sample(stores, STORES, context.now.monotonicMs))
    evict(context, id, "evict-leader");
  return stores.length > 0;
}

/** Evicts a node only while it is the one slow node: several point to overload, not to a fault. */
export function evictSlowStore(context: SchedulerContext): boolean {
  const { slowStore } = context.scheduling;
  const nodes = nodeScores(context);
  if (slowStore === 0) {
    const [slow, another] = nodes.filter(({ score }) => score >= SLOW_SCORE);
    if (slow === undefined || another !== undefined || isOverloaded(nodes, slow)) return false;
    setSlowStore(context, slow.stores[0]!);
    for (const store of slow.stores)
      log(context, "warn", "evicting leaders from a slow store", { store });
    return true;
  }
  const evicted = nodes.find(({ stores }) => isSlow(context, stores[0]!));
  if (evicted === undefined || evicted.score <= RECOVERED_SCORE || isOverloaded(nodes, evicted)) {
    releaseSlowStore(context);
    return false;
  }
  const leading = evicted.stores.filter((store) => hasLeaders(context, store));
  for (const store of sample(leading, STORES, context.now.monotonicMs))
    evict(context, store, "evict-slow-store");
  return leading.length > 0;
}

/** The stores that are up, by node. A node has the worst score of its stores. */
function nodeScores(context: SchedulerContext): readonly NodeScore[] {
  const { stores, nodes } = viewOf(context);
  const up = [...stores.values()].filter(({ health }) => health === "up");
  return [...Map.groupBy(up, ({ id }) => nodes.get(id)?.node ?? id).values()].map((own) => ({
    stores: own.map(({ id }) => id),
    score: Math.max(...own.map((store) => statsOf(context, store)?.slowScore ?? 0)),
  }));
}

/** Whether half of the other nodes are getting slow too. More leaders would make that worse. */
function isOverloaded(nodes: readonly NodeScore[], slow: NodeScore): boolean {
  const strained = nodes.filter((node) => node !== slow && node.score >= STRAINED_SCORE);
  return 2 * strained.length >= nodes.length - 1;
}

export function releaseSlowStore(context: SchedulerContext): void {
  const store = context.scheduling.slowStore;
  if (store === 0) return;
  setSlowStore(context, 0);
  log(context, "info", "stopped evicting leaders from a slow store", { store });
}

const hasLeaders = ({ leadership }: SchedulerContext, store: number): boolean =>
  loadOf(leadership.registry, store).leaders > 0;

/** Ignores `schedule=deny`: the store is about to stop, or is failing. */
function evict(context: SchedulerContext, store: number, description: string): void {
  const { registry } = context.leadership;
  const health = viewOf(context).stores.get(store)?.health;
  if (!hasRoom(context, "leader") || (health !== "up" && health !== "offline")) return;
  continueScan(context, `evict/${store}`, regionsOn(registry, store), REGIONS_PER_STORE, (id) => {
    const info = byId(registry, id);
    if (info?.leader?.storeId !== store) return false;
    if (leadsDuringMove(context, info)) return false;
    const candidates = leaderCandidates(context, info);
    const failed = timedOutTarget(context, id);
    const others = candidates.filter((one) => one.id !== failed);
    const to = minBy(others.length > 0 ? others : candidates, (one) =>
      leaderScore(context, one, 1),
    );
    if (to === undefined) return false;
    addOperator(context, info, {
      description,
      kind: "leader",
      priority: "high",
      steps: [{ type: "transfer_leader", store: to.id }],
    });
    return !hasRoom(context, "leader");
  });
}

/**
 * Whether the leader only stands in during a joint change, whose operator then hands over to a new
 * voter. An eviction would undo that move each time it is planned.
 */
function leadsDuringMove(context: SchedulerContext, info: RegionInfo): boolean {
  const operator = runningOperator(context, info.region.id);
  if (operator === undefined || info.pendingPeers.length + info.downPeers.length > 0) return false;
  const orderedMs = operator.order === undefined ? 0 : context.now.monotonicMs - operator.sinceMs;
  if (orderedMs >= JOINT_CHANGE_MS) return false;
  const { steps } = operator.plan;
  const step = steps[operator.current]!;
  return (
    step.type === "change_roles" &&
    step.voters.includes(info.leader!.storeId) &&
    steps.at(-1)!.type === "transfer_leader"
  );
}

/** The target of the region's last transfer, if that timed out: the leader may not reach it. */
function timedOutTarget(context: SchedulerContext, region: number): number | undefined {
  const last = lastOperator(context, region);
  const step = last?.status === "timeout" ? last.plan.steps[last.current] : undefined;
  return step?.type === "transfer_leader" ? step.store : undefined;
}
