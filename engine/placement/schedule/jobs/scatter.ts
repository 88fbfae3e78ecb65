/**
 * Scattering spreads the peers and leaders of a group of regions evenly, whatever else the stores
 * hold. A request only queues an operator; its moves are chosen at the region's next heartbeat.
 */
import { idKey } from "../../../base/big-endian.ts";
import * as tree from "../../../base/tree.ts";
import { byId, confVerOf, type RegionInfo, versionOf } from "../../catalog/registry.ts";
import type { RuleRole } from "../../policy/rules.ts";
import { minBy } from "../choice.ts";
import { fitRegion, isSatisfiedOnAllNodes, type RegionFit, type RuleFit } from "../cluster/fit.ts";
import { indexMismatches, sharesNodeWith } from "../cluster/nodes.ts";
import { candidatesOf, keepsIsolation } from "../cluster/store-pool.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { acceptsLeaders, acceptsPeers, isHealthy } from "../filters/filters.ts";
import { leaderScore } from "../filters/scores.ts";
import type { ScatterCount, JobContext } from "./state.ts";
import {
  addOperator,
  finishOperator,
  putOperator,
  runningOperator,
} from "../operators/controller.ts";
import { stepsTo } from "../operators/operator.ts";
import { takeTokens } from "../operators/store-limit.ts";

/** Clients that wait for a scatter look for this name. */
const SCATTER = "scatter-region";
const MAX_GROUPS = 256;
const MAX_GROUP_LENGTH = 256;

/** Returns why the region cannot be scattered, if it cannot. */
export function requestScatter(
  context: JobContext,
  region: number,
  group: string,
  skipStoreLimit = false,
): string | undefined {
  const info = byId(context.leadership.registry, region);
  if (info === undefined) return `region ${region} not found`;
  if (runningOperator(context, region)?.plan.description === SCATTER) return undefined;
  return addOperator(context, info, {
    description: SCATTER,
    kind: "admin",
    priority: skipStoreLimit ? "urgent" : "high",
    steps: [{ type: "scatter", group: group.slice(0, MAX_GROUP_LENGTH) }],
  });
}

/** Replaces the region's `scatter` step, if it has one, by moves. */
export function planScatter(context: JobContext, info: RegionInfo): void {
  const { region } = info;
  const operator = runningOperator(context, region.id);
  const step = operator?.plan.steps[0];
  if (operator === undefined || step?.type !== "scatter") return;
  const view = viewOf(context);
  const fit = fitRegion(view, info);
  // With too few stores nothing can move, and BR would repeat a cancelled scatter for half an hour.
  const lacksStores = ({ rule, pool, peers }: RuleFit): boolean =>
    peers.length < rule.count && pool.up.length <= peers.length;
  if (fit.rules.some(lacksStores)) return finishOperator(context, region.id, "success");
  // Repairs go first.
  if (
    !isSatisfiedOnAllNodes(fit) ||
    region.peers.some(({ storeId }) => view.stores.get(storeId)?.health !== "up")
  ) {
    return finishOperator(context, region.id, "cancel");
  }
  if (!isHealthy(info)) return;
  const counts = tree.edit(
    context.scheduling.scattered.get(step.group) ?? tree.empty<ScatterCount>(),
  );
  const countOf = (store: number): ScatterCount =>
    counts.get(idKey(store)) ?? { peers: 0, leaders: 0 };
  const places = choosePlaces(context, info, fit, (store) => countOf(store).peers);
  const storesOf = (...roles: RuleRole[]): number[] =>
    places.filter(({ role }) => roles.includes(role)).map(({ storeId }) => storeId);
  const able = (role: RuleRole): StoreInfo[] =>
    storesOf(role)
      .map((id) => view.stores.get(id)!)
      .filter((store) => acceptsLeaders(context, store))
      .sort((a, b) => leaderScore(context, a) - leaderScore(context, b));
  const matchesLeaderRule = ({ id }: StoreInfo): boolean =>
    fit.rules.some(({ rule, pool }) => rule.role === "leader" && pool.locations.has(id));
  const voters = able("voter");
  const leader =
    able("leader")[0] ??
    voters.find(matchesLeaderRule) ??
    minBy(voters, ({ id }) => countOf(id).leaders);
  if (leader === undefined) return finishOperator(context, region.id, "cancel");
  const steps = stepsTo(
    info,
    { voters: storesOf("leader", "voter", "follower"), learners: storesOf("learner") },
    leader.id,
  );
  if (operator.plan.priority !== "urgent" && !takeTokens(context, info, steps)) return;
  for (const { storeId } of places) {
    const { peers, leaders } = countOf(storeId);
    counts.set(idKey(storeId), {
      peers: peers + 1,
      leaders: leaders + Number(storeId === leader.id),
    });
  }
  const others = [...context.scheduling.scattered].filter(([group]) => group !== step.group);
  context.scheduling.scattered = new Map(others.slice(1 - MAX_GROUPS)).set(
    step.group,
    counts.done(),
  );
  if (steps.length === 0) return finishOperator(context, region.id, "success");
  putOperator(context, {
    ...operator,
    plan: { ...operator.plan, steps },
    confVer: confVerOf(region),
    version: versionOf(region),
    sinceMs: context.now.monotonicMs,
  });
}

interface Place {
  storeId: number;
  readonly role: RuleRole;
}

/**
 * Moves each peer to the allowed store with the fewest peers of the group. On a tie it takes the
 * index of the peers before it, or stays.
 */
function choosePlaces(
  context: JobContext,
  info: RegionInfo,
  fit: RegionFit,
  peersOn: (store: number) => number,
): readonly Place[] {
  const taken = new Set(info.region.peers.map(({ storeId }) => storeId));
  const byRule = fit.rules.map(({ rule, peers }) =>
    peers
      .map(({ storeId }): Place => ({ storeId, role: rule.role }))
      .sort((a, b) => peersOn(b.storeId) - peersOn(a.storeId)),
  );
  const all = byRule.flat();
  for (const [i, { rule, pool }] of fit.rules.entries()) {
    const stores = candidatesOf(pool, info.region.id)
      .filter((store) => acceptsPeers(context, store))
      .map(({ id }) => id);
    for (const place of byRule[i]!) {
      const others = byRule[i]!.filter((other) => other !== place);
      const rivals = all.filter((other) => other !== place);
      const before = all.slice(0, all.indexOf(place));
      const allowed = stores.filter(
        (id) =>
          !taken.has(id) &&
          !sharesNodeWith(pool.nodes, id, rivals) &&
          keepsIsolation(pool, rule, place.storeId, id, others),
      );
      place.storeId = minBy(
        [place.storeId, ...allowed],
        (id) => peersOn(id) + indexMismatches(pool.nodes, id, before) / all.length,
      )!;
      taken.add(place.storeId);
    }
  }
  return all;
}
