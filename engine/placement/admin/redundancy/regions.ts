/** Decides whether a region keeps its quorum after a change. */
import { EMPTY_KEY } from "../../../base/bytes.ts";
import { PeerRole, type Region } from "../../../protocol/gen/metapb.ts";
import { itemsAt } from "../../policy/range-index.ts";
import { hasMajorities, quorumObjection } from "./quorum.ts";
import { votersOf } from "./rules.ts";
import type { Change, Evidence, Layout, Objection, RegionFinding } from "./types.ts";

export const storeName = (id: number): string => `store ${id}`;

/** The stores that do not answer after the change. */
export const absentStores = (change: Change): readonly number[] =>
  change.type === "stop" || (change.type === "remove_stores" && change.isLost) ? change.stores : [];

function concerns(change: Change, { id, peers }: Region): boolean {
  if (change.type === "move_replicas") return id === change.region;
  return (
    (change.type === "stop" || change.type === "remove_stores") &&
    peers.some(({ storeId }) => change.stores.includes(storeId))
  );
}

export const concernsRegions = (change: Change): boolean =>
  change.type === "move_replicas" ||
  change.type === "remove_stores" ||
  (change.type === "stop" && change.stores.length > 0);

/** The regions that the change concerns, and the unreported ones, which it might concern. */
export const regionsToCheck = (change: Change, { regions }: Layout): readonly Region[] =>
  regions.flatMap(({ region, isReported }) =>
    concernsRegions(change) && (!isReported || concerns(change, region)) ? [region] : [],
  );

/** By store, the sets of voters that each need a majority after the change. */
export function voterSetsOf(
  change: Change,
  { rules }: Layout,
  region: Region,
): readonly (readonly number[])[] {
  const storesOf = (...roles: readonly PeerRole[]): readonly number[] =>
    region.peers.filter(({ role }) => roles.includes(role)).map(({ storeId }) => storeId);
  const { Voter, Learner, IncomingVoter, DemotingVoter } = PeerRole;
  const [incoming, outgoing] = [storesOf(Voter, IncomingVoter), storesOf(Voter, DemotingVoter)];
  if (change.type === "move_replicas" && change.region === region.id) {
    const { removed, added } = change;
    return [incoming, outgoing].map((voters) => [
      ...new Set([...voters.filter((id) => removed !== "all" && !removed.includes(id)), ...added]),
    ]);
  }
  // Unless a rule asks for learners, the promotion of one may be under way.
  const keepsLearners = itemsAt(rules.index, region.startKey).some(
    ({ role }) => role === "learner",
  );
  const promoted = storesOf(Learner).filter((id) => absentStores(change).includes(id));
  return [incoming, outgoing, keepsLearners ? incoming : [...incoming, ...promoted]];
}

/** Dropping a voter that has failed, or one that the rules do not ask for, loses nothing. */
export function moveLosses(
  change: Extract<Change, { readonly type: "move_replicas" }>,
  layout: Layout,
  { regions, stores }: Evidence,
): readonly string[] {
  const finding = regions.get(change.region);
  if (finding === undefined) return [];
  const { region, replicas } = finding;
  const works = (id: number): boolean =>
    (replicas.get(id) ?? stores.get(id)?.problem) === undefined;
  const workingAfter = (move: Change): number =>
    voterSetsOf(move, layout, region)[0]!.filter(works).length;
  const wanted = votersOf(itemsAt(layout.rules.index, region.startKey));
  const had = Math.min(wanted, workingAfter({ ...change, removed: [], added: [] }));
  const has = workingAfter(change);
  return has < had ? [`region ${region.id} would keep ${has} of its ${had} working voters`] : [];
}

export function regionObjection(
  change: Change,
  layout: Layout,
  { stores, storeLinks }: Pick<Evidence, "stores" | "storeLinks">,
  { region, isConfirmed, replicas }: RegionFinding,
): Objection | undefined {
  const voterSets = voterSetsOf(change, layout, region);
  const absent = absentStores(change);
  const findings = new Map([...replicas].filter(([id]) => !absent.includes(id)));
  const found = quorumObjection({
    voterSets,
    findings,
    links: storeLinks,
    nameOf: storeName,
    isStop: change.type === "stop",
  });
  const serves = (id: number): boolean =>
    !absent.includes(id) && stores.get(id)?.isServing === true;
  const text = `region ${region.id} ${found?.text}`;
  if (found !== undefined && !hasMajorities(voterSets, serves))
    return { cause: "stores_down", text };
  // Without a confirmation, the voters that were counted may be outdated.
  if (!isConfirmed)
    return {
      cause: "changing",
      text: found ? text : `region ${region.id} is changing its replicas`,
    };
  return found && { cause: found.cause, text };
}

export function regionObjections(
  change: Change,
  layout: Layout,
  evidence: Evidence,
): readonly Objection[] {
  if (!concernsRegions(change)) return [];
  if (!coversAllKeys(layout.regions.map(({ region }) => region)))
    return [
      { cause: "changing", text: "the placement leader does not know the regions of all keys" },
    ];
  const findings = regionsToCheck(change, layout).map(({ id }) => evidence.regions.get(id));
  const found = findings.flatMap(
    (one) => (one && regionObjection(change, layout, evidence, one)) ?? [],
  );
  return found.length === 0 && findings.includes(undefined)
    ? [{ cause: "changing", text: "not all regions were checked" }]
    : found;
}

const coversAllKeys = (regions: readonly Region[]): boolean =>
  regions.at(-1)?.endKey === EMPTY_KEY &&
  regions.every(({ startKey }, i) => startKey === (regions[i - 1]?.endKey ?? EMPTY_KEY));
