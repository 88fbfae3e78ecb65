/** Sends rare reports of stores to a copy of the member, and judges what it answers and does. */
import { all } from "../../../engine/placement/catalog/registry.ts";
import { runningOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import { StoreEvidence } from "../../../engine/protocol/gen/recoverypb.ts";
import { pick, type Random, sample } from "../../base/random.ts";
import type { Problem } from "../../checkers/published-step.ts";
import { Knowledge } from "./knowledge.ts";
import type { Member } from "./member.ts";
import type { Stores } from "./stores.ts";

const HOUR_MS = 3_600_000;
const FLAWS = [
  "",
  "",
  "has peers without an idle core",
  "is not saturated",
  "does not lead",
  "has busy peers",
] as const;

/** A store that stops is told to prefer a voter that may lead, and never a follower to a voter. */
export function ranksProblem(member: Member, random: Random): Problem {
  const known = new Knowledge(member);
  const infos = [...all(known.leadership.registry)];
  const storeId = pick(random, infos).leader?.storeId ?? 0;
  if (known.stores.get(storeId)?.isUp !== true) return undefined;
  const stats = pdpb.StoreStats.make({ ...known.store(storeId).stats, storeId, isStopping: true });
  const told = member.copy().call("StoreHeartbeat", { stats, problems: [] })?.leaderRanks;
  if (told === undefined) return "sends no ranks to a store that stops";
  for (const info of infos) {
    const { ranks } = told.ranges.findLast(({ startKey }) => startKey <= info.region.startKey)!;
    const rankOf = (id: number): number => ranks[told.stores.indexOf(id)]!;
    const roleOf = (id: number): number =>
      ["voter", "leader"].findLastIndex((role) =>
        known.rulesOf(info).some((rule) => rule.role === role && known.matches(id, rule)),
      );
    const others = info.region.peers
      .map((peer) => peer.storeId)
      .filter((id) => id !== storeId && known.refusal(id, "leader") === undefined);
    for (const a of others) {
      const b = others.find((id) => roleOf(a) > roleOf(id) && rankOf(a) >= rankOf(id));
      if (b !== undefined) return `does not prefer store ${a} to ${b} for region ${info.region.id}`;
    }
  }
  return undefined;
}

/** One region gets far more writes than all others together. */
export function offerProblem(member: Member, random: Random): Problem {
  const [known, copy] = [new Knowledge(member), member.copy()];
  const up = [...known.stores.keys()].filter((id) => known.store(id).isUp);
  const infos = sample(random, [...all(known.leadership.registry)], 4);
  const [info, leader = 0] = [infos[0]!, infos[0]?.leader?.storeId];
  if (!up.includes(leader) || up.length < 2) return undefined;
  const flaw = pick(random, FLAWS);
  const report = (storeId: number, fields: Partial<pdpb.StoreStats>): readonly pdpb.LoadSplit[] => {
    const stats = pdpb.StoreStats.make({ ...known.store(storeId).stats, ...fields, storeId });
    return copy.call("StoreHeartbeat", { stats, problems: [] })?.loadSplits ?? [];
  };
  const idle = {
    peerStats: [],
    utilizationPercent: flaw === "has busy peers" ? 85 : 30,
    lacksIdleCore: flaw === "has peers without an idle core",
  };
  for (const id of up) report(id, idle);
  const peerStats = infos.map(({ region }, i) => {
    const queryStats = pdpb.QueryStats.make({ put: i === 0 ? 1e7 : 1e4 });
    return pdpb.PeerStat.make({ regionId: region.id, queryStats });
  });
  const load = { peerStats, isSaturated: flaw !== "is not saturated", utilizationPercent: 90 };
  const store = flaw === "does not lead" ? up.find((id) => id !== leader)! : leader;
  const interval = { startTimestamp: 0, endTimestamp: 1 };
  // PD ignores the first report of a new leader, so it may then offer another region.
  const offers = [false, true, true, true, true].flatMap((isLater) =>
    report(store, { ...load, interval }).filter(
      (one) => (isLater && store === leader) || one.regionId === info.region.id,
    ),
  );
  const { enabled, pausedUntilMs = 0 } =
    known.state.catalog.policy.schedulers.get("balance-hot-region-scheduler") ?? {};
  const isOn = enabled !== false && pausedUntilMs <= member.now.wallMs;
  const mayMove = isOn && !known.settings["halt-scheduling"] && !known.isDenied(info);
  for (const { regionId, parts, gain } of offers) {
    if (flaw !== "") return `offers a split to a store that ${flaw}`;
    if (!mayMove || regionId !== info.region.id) return "offers a split that spreads no load";
    if (!known.isHot(info, 6 - offers.length)) return "offers a split before the region is hot";
    if (parts < 2 || parts > up.length || gain <= 1) return `offers ${parts} parts to gain ${gain}`;
  }
  const others = known.leaders(info).filter((id) => id !== leader && known.store(id).leaderWeight);
  const isFree = known.isMovable(info) && !runningOperator(known.leadership, info.region.id);
  const isDue = !flaw && mayMove && isFree && others.length > 0 && known.rulesOf(info).length === 1;
  return isDue && offers.length === 0 ? "offers no split of a saturating region" : undefined;
}

/** A store registers with a proof that the catalog is old, or none, and with a later commit. */
export function evidenceProblem(member: Member, random: Random): Problem {
  const [{ catalog }, copy] = [member.state, member.copy()];
  const store = [...new Knowledge(member).stores.values()].find(({ isUp }) => isUp)?.meta;
  if (store === undefined) return undefined;
  const laterMs = catalog.windowEnd + HOUR_MS;
  const mark = { leaderSinceMs: 1, windowEnd: laterMs };
  const proof = pick(random, [undefined, { mark }, { maxId: 2e9 }, { issuedMs: laterMs }]);
  const [hours, synced] = [pick(random, [0, 2, 48]), random() < 0.3];
  const unconfirmedEndMs = hours && catalog.windowEnd + hours * HOUR_MS;
  const evidence = StoreEvidence.make({ ...proof, unconfirmedEndMs, synced });
  if (copy.call("PutStore", { store, evidence: { ...evidence, maxId: 2 ** 53 - 1 } }))
    return "accepts an id that is out of range";
  const answer = [1, 2, 3].map(() => copy.call("PutStore", { store, evidence })).at(-1);
  const nowMs = copy.call("Tso", { count: 1 })?.timestamp?.physical ?? NaN;
  const { nextId, safePoints } = copy.state.catalog;
  // Only the barrier now tells that PD was old, and only of a store that is starting.
  const nextEndMs = (nowMs || 0) + HOUR_MS;
  const next = StoreEvidence.make({ synced: random() < 0.4, unconfirmedEndMs: nextEndMs });
  for (const _ of [1, 2]) copy.call("PutStore", { store, evidence: next });
  const nextMs = copy.call("Tso", { count: 1 })?.timestamp?.physical ?? NaN;
  const mustMove = !next.synced && safePoints.barriers.length > 0;
  const wrong = Object.entries({
    "next time": nowMs > 0 && (mustMove ? nextMs < nextEndMs : nextMs >= nextEndMs),
    registration: answer?.mustRegister !== (!!proof && hours > 24 && !synced),
    oracle: !!proof && hours === 2 ? nowMs < unconfirmedEndMs : nowMs > laterMs + HOUR_MS / 2,
    time: nowMs < Math.max(evidence.issuedMs, evidence.mark?.windowEnd ?? 0),
    id: nextId <= evidence.maxId,
    "safe point": safePoints.transaction > catalog.safePoints.transaction !== (!!proof && !synced),
  }).find(([, isWrong]) => isWrong);
  return wrong && `has the wrong ${wrong[0]} after ${JSON.stringify({ ...proof, hours, synced })}`;
}

/** Of four voters, one is pending and another in its zone is down. The latter must leave. */
export function surplusProblem(member: Member, stores: Stores): Problem {
  const { meta, term } = [...stores.regions.values()][0]!;
  const other = stores.all.find(({ id }) => meta.peers.every(({ storeId }) => storeId !== id));
  if (other === undefined) return undefined;
  const peer = { ...meta.peers[0]!, id: 2e9, storeId: other.id };
  const region = { ...meta, peers: [...meta.peers, peer] };
  const at = meta.peers.findIndex(({ storeId }) => stores.all[storeId - 1]!.zone === other.zone);
  const unwell = { pendingPeers: [meta.peers[at]!], downPeers: [{ peer, downSeconds: 9 }] };
  const fields = { region, term, leader: meta.peers.at(at - 1), ...unwell };
  const orders = member.copy().call("RegionHeartbeat", pdpb.RegionHeartbeatRequest.make(fields));
  return orders.changePeer?.peer?.id === peer.id ? undefined : "keeps a surplus voter that is down";
}
