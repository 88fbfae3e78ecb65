/** Gives the engine's verdict on the loss of a node or zone what the placement leader knows. */
import { NO_LEADER } from "../../engine/base/problems.ts";
import type { MemberRow, StoreRow } from "../../engine/placement/admin/dashboard-types.ts";
import { type Survival, survivalTally } from "../../engine/placement/admin/redundancy/survival.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { byId, type RegionInfo, size } from "../../engine/placement/catalog/registry.ts";
import { isDefaultRule } from "../../engine/placement/policy/rules.ts";
import { viewOf } from "../../engine/placement/schedule/cluster/view.ts";
import { isUnavailable, isUnheard } from "./health.ts";
import { hasQuorum, isDown } from "./regions.ts";
import { storeReports } from "./stores.ts";

export interface LiveSurvival {
  readonly add: (info: RegionInfo) => void;
  /** Undefined without regions, and until a new leader knows which stores run. */
  readonly verdict: () => Survival | undefined;
}

export function liveSurvival(
  context: CallContext,
  stores: readonly StoreRow[],
  members: readonly MemberRow[],
): LiveSurvival {
  const { catalog, leadership } = context;
  const { defaultRule, settings } = viewOf(context);
  const stored = settings["enable-placement-rules"] ? catalog.policy.rules.rules : [];
  const tally = survivalTally({
    stores: catalog.stores,
    rules: [defaultRule, ...stored.filter((rule) => !isDefaultRule(rule))],
    members: members
      .filter(({ isLearner }) => isLearner !== true)
      .map(({ name, url, labels, problem }) => ({
        name,
        address: URL.parse(url) === null ? undefined : url.replace(/^\w+:\/\//, ""),
        labels,
        hasFailed: problem !== undefined,
      })),
  });
  const doubtful = doubtfulStores(context, stores);
  const isKnown =
    size(leadership.registry) > 0 && !stores.some((one) => one.state === "Up" && isUnheard(one));
  return {
    add(info) {
      const { peers } = info.region;
      const failed = peers.filter((one) => doubtful.has(one.storeId) || isDown(context, info, one));
      tally.add({ peers, failed: failed.map(({ storeId }) => storeId) });
    },
    verdict: () => (isKnown ? tally.verdict() : undefined),
  };
}

/** The stores that are not known to be down, but may not count towards a quorum. */
export function doubtfulStores(
  context: CallContext,
  stores: readonly StoreRow[],
): ReadonlySet<number> {
  const doubtful = stores.filter((store) => isUnavailable(store) || isUnheard(store));
  return new Set([...doubtful.map(({ id }) => id), ...storesWithoutLeader(context)]);
}

/**
 * The stores on which a region finds no leader although a quorum of its stores is up. They reach PD
 * but not each other, and no leader is left to report that. A store names only a few regions.
 */
const storesWithoutLeader = (context: CallContext): readonly number[] =>
  storeReports(context).flatMap(({ id, line }) => {
    const [message, subject = ""] = line.split(": ");
    if (message !== NO_LEADER) return [];
    const info = byId(context.leadership.registry, Number(subject.slice("region ".length)));
    if (info === undefined) return [];
    const { peers } = info.region;
    const down = peers.filter((peer) => isDown(context, info, peer));
    return hasQuorum(peers, down) && peers.some(({ storeId }) => storeId === id) ? [id] : [];
  });
