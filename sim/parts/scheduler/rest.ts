/** What must hold when scheduling has come to rest. Balance is that of the manual. */
import { all, loadOf, type RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import {
  arrangementOf,
  withPeerMoved,
} from "../../../engine/placement/schedule/operators/operator.ts";
import { lastOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import { StoreState } from "../../../engine/protocol/gen/metapb.ts";
import type { Problem } from "../../checkers/published-step.ts";
import { Knowledge } from "./knowledge.ts";
import type { Member } from "./member.ts";
import type { ModelRegion, Stores } from "./stores.ts";
import { readWork, writeWork } from "../../../engine/protocol/work.ts";

const TOLERANCE = 0.98;

/** Repairs and removals of stores are guarantees. The other conditions concern efficiency. */
export const checkOf = (problem: string): "convergence" | "balance" =>
  /not a tombstone|against its rules|(add|replace)-rule|has no answer|^PD has/.test(problem)
    ? "convergence"
    : "balance";

/** No operator may have run after `sinceMs`. */
export function restProblem(member: Member, { regions }: Stores, sinceMs: number): Problem {
  const known = new Knowledge(member);
  for (const id of regions.keys()) {
    const last = lastOperator(known.leadership, id);
    if (last !== undefined && (last.status === "running" || last.sinceMs > sinceMs))
      return `region ${id} still gets ${last.plan.description} (${last.status})`;
  }
  if (member.unanswered.size > 0) return "an order of the administrator has no answer";
  const stores = [...known.stores.values()];
  const offline = stores.find(({ meta }) => meta.state === StoreState.Offline);
  if (offline !== undefined) return `store ${offline.meta.id} is not a tombstone`;
  const slow = stores.find(({ isUp, stats }) => isUp && stats?.slowScore === 100)?.meta.id ?? 0;
  if (slow === 0 ? known.slowStore !== 0 : !known.isSlow(slow))
    return `store ${known.slowStore} counts as slow, not ${slow}`;
  const infos = [...all(known.leadership.registry)];
  if (infos.length !== regions.size) return `PD has ${infos.length} of ${regions.size} regions`;
  const busy = [...regions.values()].filter(({ load }) => load.get + load.put > 0);
  for (const [i, info] of infos.entries()) {
    const { meta, leader } = regions.get(info.region.id) ?? {};
    const isKnown =
      meta?.regionEpoch === info.region.regionEpoch && leader === info.leader?.storeId;
    if (
      !isKnown ||
      !known.isMovable(info) ||
      !known.isComplete(info) ||
      known.spansBorder(info.region)
    )
      return `region ${info.region.id} is unknown, unhealthy or against its rules`;
    const targets = [infos[i - 1] ?? [], infos[i + 1] ?? []]
      .flat()
      .filter((other) => known.mergeRefusal(info, other) === undefined);
    const problem =
      targets.length > 0 && targets.every((other) => known.leaders(other).length > 0)
        ? "is not merged"
        : (leaderProblem(known, info, busy) ?? peerProblem(known, info));
    if (problem !== undefined) return `region ${info.region.id} ${problem}`;
  }
  return undefined;
}

function leaderProblem(known: Knowledge, info: RegionInfo, busy: readonly ModelRegion[]): Problem {
  const [from, able] = [info.leader!.storeId, known.leaders(info)];
  // A full store is given no leaders, but hands its own over only when they are written.
  const { free, evictLeader } = known.store(from);
  if (free === 0 && !evictLeader && !known.isSlow(from)) return undefined;
  if (able.length > 0 && !able.includes(from)) return `is led by store ${from}, which may not lead`;
  const sum = (some: readonly ModelRegion[]): number =>
    some.reduce(
      (total, { load }) => total + readWork(load.get, 0, 0) + writeWork(load.put, 0, 0),
      0,
    );
  const loadOn = (store: number): number => sum(busy.filter(({ leader }) => leader === store));
  const own = sum(busy.filter(({ meta }) => meta.id === info.region.id));
  const field = known.settings["leader-schedule-policy"] === "size" ? "leaderSize" : "leaders";
  const amount = field === "leaders" ? 1 : info.approximateSize;
  const score = (store: number, delta: number): number =>
    (loadOf(known.leadership.registry, store)[field] + delta) / known.store(store).leaderWeight;
  const isBetter = (to: number): boolean =>
    own > 0
      ? own > 0.05 * loadOn(from) && loadOn(to) + own < 0.75 * loadOn(from)
      : !(score(from, -amount) < score(to, amount)) && TOLERANCE * score(from, 0) > score(to, 0);
  const to = able.find((id) => id !== from && known.store(id).leaderWeight > 0 && isBetter(id));
  return to === undefined || known.isDenied(info)
    ? undefined
    : `is led by store ${from}, and store ${to} has less work`;
}

function peerProblem(known: Knowledge, info: RegionInfo): Problem {
  const { voters, learners } = arrangementOf(info);
  const [own, present] = [[...voters, ...learners], known.score(info)];
  const score = (id: number, delta: number): number =>
    (loadOf(known.leadership.registry, id).size + delta) /
    known.store(id).regionWeight /
    known.store(id).stats!.capacity;
  for (const [to, target] of known.stores) {
    if (own.includes(to) || known.refusal(to, "peer") !== undefined) continue;
    for (const from of own) {
      const goal = withPeerMoved(info, from, to);
      const gain = known.score(info, goal) - present;
      if (gain < 0 || known.breaksIsolationLevel(info, to, goal)) continue;
      const leads = from === info.leader!.storeId;
      if (gain > 0 && !leads) return `would be better isolated on store ${to} than on ${from}`;
      if (known.isDenied(info) || known.isHot(info) || target.regionWeight === 0) continue;
      const mayLead = known
        .rulesOf(info)
        .every((rule) => rule.role !== "leader" || known.matches(to, rule));
      if (leads && (!mayLead || known.refusal(to, "leader") !== undefined)) continue;
      const { size, peers } = loadOf(known.leadership.registry, from);
      const [margin, { free, regionWeight }] = [
        Math.max(info.approximateSize, size / peers) + 1,
        known.store(from),
      ];
      const isUneven =
        score(from, -margin) > score(to, margin) && TOLERANCE * score(from, 0) > score(to, 0);
      if (
        regionWeight === 0 ||
        (free < 0.2 && target.free > 0.3) ||
        (isUneven && target.free >= free)
      )
        return `has a peer on store ${from}, and store ${to} has more room`;
    }
  }
  return undefined;
}
