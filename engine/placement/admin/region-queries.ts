/**
 * What an administrator can ask about regions. The functions take one region or a batch, so that a
 * caller can scan a large registry in slices between steps.
 */
import { unreachable } from "../../base/assert.ts";
import * as tree from "../../base/tree.ts";
import type { CallContext } from "../answer.ts";
import { isLearner } from "../catalog/peer.ts";
import { byId, type RegionInfo } from "../catalog/registry.ts";
import { storeById } from "../catalog/stores.ts";
import { checkBoundaries } from "../schedule/checkers/split-checker.ts";
import { rulesAt, viewOf } from "../schedule/cluster/view.ts";
import { isolationOf } from "./redundancy/capacity.ts";
import { fitRegion, isSatisfied, ruleFitOn } from "../schedule/cluster/fit.ts";
import { exceedsThreshold, isHot, type Rates } from "../schedule/hot-cache.ts";

export const REGION_CHECKS = [
  "miss-peer",
  "extra-peer",
  "down-peer",
  "pending-peer",
  "offline-peer",
  "learner-peer",
  "empty-region",
  "undersized-region",
] as const;
export type RegionCheck = (typeof REGION_CHECKS)[number];

export function matchesCheck(context: CallContext, info: RegionInfo, check: RegionCheck): boolean {
  const view = viewOf(context);
  const { peers, startKey } = info.region;
  const wanted = (): number => rulesAt(view, startKey).reduce((sum, { count }) => sum + count, 0);
  const hasStore = (health: string): boolean =>
    peers.some(({ storeId }) => view.stores.get(storeId)?.health === health);
  // The size of a region is unknown until its leader has reported.
  const isReported = info.leader !== undefined;
  switch (check) {
    case "miss-peer":
      return peers.length < wanted();
    case "extra-peer":
      return peers.length > wanted();
    case "down-peer":
      return info.downPeers.length > 0 || hasStore("down");
    case "pending-peer":
      return info.pendingPeers.length > 0;
    case "offline-peer":
      return hasStore("offline");
    case "learner-peer":
      return peers.some(isLearner);
    case "empty-region":
      return isReported && info.approximateSize <= 1;
    case "undersized-region":
      return (
        isReported &&
        info.approximateSize <= view.settings["max-merge-region-size"] &&
        info.approximateKeys <= view.settings["max-merge-region-keys"]
      );
    default:
      return unreachable(check);
  }
}

/**
 * Whether the region spans no border of a rule, and satisfies its rules with their isolation levels
 * and the place of the leader.
 */
export function isReplicated(context: CallContext, info: RegionInfo): boolean {
  const view = viewOf(context);
  const fit = fitRegion(view, info);
  if (checkBoundaries(view, info) !== undefined || !isSatisfied(fit)) return false;
  const isIsolated = fit.rules.every(({ rule, peers }) => {
    if (rule.isolationLevel === "") return true;
    const stores = peers.map(({ storeId }) => storeById(context.catalog.stores, storeId)!);
    return new Set(stores.map(isolationOf(rule))).size === peers.length;
  });
  const roles = fit.rules.map(({ rule }) => rule.role);
  if (!roles.includes("leader") && !roles.includes("follower")) return isIsolated;
  const leading = ruleFitOn(fit, info.leader?.storeId ?? 0)?.rule.role;
  return isIsolated && leading === (roles.includes("leader") ? "leader" : "voter");
}

export interface HotRegion {
  readonly info: RegionInfo;
  readonly rates: Rates;
  readonly degree: number;
}

/** Most bytes first. Reads are those of the leader; writes reach every peer. */
export function hotRegions(context: CallContext, kind: "read" | "write"): readonly HotRegion[] {
  const { registry, scheduling } = context.leadership;
  const found: HotRegion[] = [];
  for (const [, flow] of tree.entries(scheduling.hot.regions)) {
    const info = byId(registry, flow.region);
    if (info === undefined || !isHot(context, flow.region) || !exceedsThreshold(flow, kind))
      continue;
    found.push({ info, rates: flow[kind], degree: flow.degree });
  }
  return found.sort((a, b) => b.rates.bytes - a.rates.bytes);
}
