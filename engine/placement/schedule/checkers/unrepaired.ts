/** Reports a region that needs a repair for which no operator can be made, with the cause. */
import { NO_OPERATOR } from "../../../base/problems.ts";
import { isVoter } from "../../catalog/peer.ts";
import type { RegionInfo } from "../../catalog/registry.ts";
import {
  fitRegion,
  isSatisfiedOnAllNodes,
  type RegionFit,
  rivalsOf,
  ruleFitOn,
} from "../cluster/fit.ts";
import { stays } from "../cluster/health.ts";
import { type StoreInfo, viewOf } from "../cluster/view.ts";
import { noteProblem } from "../context.ts";
import {
  type FilterContext,
  leaderRejection,
  type Rejection,
  ruleRejection,
} from "../filters/filters.ts";
import { peerOn } from "../operators/order.ts";

/** Stores that one cause names. */
const MAX_STORES = 6;
const GRACE_MS = 60_000;

/** A cluster with fewer stores than replicas is not reported, unless a store is leaving. */
export function noteUnrepaired(context: FilterContext, info: RegionInfo, fit: RegionFit): void {
  if (isSatisfiedOnAllNodes(fit)) return;
  const { stores } = viewOf(context);
  const { id, peers } = info.region;
  const leaving = peers.find(({ storeId }) => !stays(stores.get(storeId)?.health));
  if (leaving === undefined && stores.size <= peers.length) return;
  const need =
    leaving === undefined
      ? "its replicas do not fit the rules"
      : `its replica must leave store ${leaving.storeId}`;
  const obstacle =
    placementObstacle(context, info, fit) ??
    leaderObstacle(context, info) ??
    "too few of its voters are healthy, or a schedule.enable-* setting forbids the repair";
  noteProblem(context, {
    message: NO_OPERATOR,
    subject: `region ${id}`,
    cause: `${need}, but ${obstacle}`,
    graceMs: GRACE_MS,
  });
}

/** Why the region cannot get the replicas that it lacks. */
export function placementObstacle(
  context: FilterContext,
  info: RegionInfo,
  fit: RegionFit,
): string | undefined {
  const [pending] = info.pendingPeers;
  if (pending !== undefined) return `its replica on store ${pending.storeId} is pending`;
  const view = viewOf(context);
  const incomplete = fit.rules.find(({ rule, peers }) => peers.length < rule.count);
  if (incomplete !== undefined) {
    const { rule, pool, peers } = incomplete;
    const others: StoreInfo[] = [];
    for (const store of view.stores.values()) {
      if (store.health === "gone" || peerOn(info, store.id) !== undefined) continue;
      if (others.push(store) > MAX_STORES) break;
    }
    if (others.length === 0) return "there is no other store";
    const causes = rejectionsOf(others, (store) =>
      ruleRejection(pool, rule, store, peers, rivalsOf(fit.rules, rule)),
    );
    if (causes !== undefined)
      return `no store can take a replica of rule ${rule.group}/${rule.id}: ${causes}`;
  }
  return undefined;
}

/** Why the region cannot get another leader, of those that its rules allow. */
export function leaderObstacle(context: FilterContext, info: RegionInfo): string | undefined {
  const view = viewOf(context);
  const followers = info.region.peers
    .filter((peer) => isVoter(peer) && peer.id !== info.leader?.id)
    .flatMap(({ storeId }) => view.stores.get(storeId) ?? []);
  const roles = followers.map(({ id }) => ruleFitOn(fitRegion(view, info, id), id)?.rule.role);
  const allowed = followers.filter((_, i) =>
    roles.includes("leader") ? roles[i] === "leader" : roles[i] !== "follower",
  );
  const causes = rejectionsOf(allowed, (store) => leaderRejection(context, store));
  return causes && `no other voter can lead it: ${causes}`;
}

/** Undefined unless there are stores and all are rejected. */
function rejectionsOf(
  stores: readonly StoreInfo[],
  reject: (store: StoreInfo) => Rejection | undefined,
): string | undefined {
  const rejections = stores.map(reject);
  if (stores.length === 0 || rejections.includes(undefined)) return undefined;
  const named = stores.slice(0, MAX_STORES).map(({ id }, i) => `store ${id} ${rejections[i]}`);
  return named.join(", ") + (stores.length > MAX_STORES ? ", and more" : "");
}
