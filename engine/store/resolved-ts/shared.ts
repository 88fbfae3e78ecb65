/**
 * One resolved ts for all unchanged regions that a store leads, so that a round visits only the
 * others (docs/design/raft.md#hibernation).
 *
 * 1. A region is added if it has no lock, has applied its log, and a quorum supports it.
 * 2. Before the timestamp advances, a region is removed if its log or its support has changed, or
 *    if it has an in-memory lock. The support of every receiver must be as it was, so that each
 *    remaining leader has a lease.
 * 3. A receiver applies an update only if it has applied all earlier ones of the series.
 * 4. A region that is removed keeps the last timestamp that it has shared.
 */
import * as idMap from "../../base/id-map.ts";
import type { PeerId, RegionId, StoreId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { configuration, isLeader, leaseTime } from "../../raft/query.ts";
import type { Progress } from "../../raft/progress.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { isQuiescent } from "../../raft/quiescence.ts";
import { epochOf, storeIdOf } from "../../region/descriptor.ts";
import { regionId, type Replica, storeOf } from "../../region/replica.ts";
import type {
  SharedTsGap,
  SharedTsUpdate,
  UnchangedRegion,
} from "../../region/shared-ts-messages.ts";
import { isHibernating } from "../../region/wake.ts";
import { withLists } from "../../region/worklists.ts";
import { markUnshared, nextReportAt, onSafeTimestamps, setResolver } from "./safe-ts.ts";
import type { SharedTs } from "./state.ts";
import type { ResolverTurn } from "./turn.ts";

/** The regions of a store that has sent no update for this long are forgotten. */
const SILENCE_MS = 600_000;
/** So are those of one that has restarted, or sent no keepalive for so many election timeouts. */
const SILENT_TIMEOUTS = 10;

const ownRegions = ({ resolver, store }: ResolverTurn): SharedTs["regions"] =>
  resolver.shared.get(store)?.regions ?? idMap.empty();

/** Every leader shares the timestamp or is listed as unresolved. */
export function leadsAnyRegion(turn: ResolverTurn): boolean {
  const leads = (region: RegionId): boolean => turn.replicas.get(region)?.raft.role === "leader";
  const sharing = idMap.findId(ownRegions(turn), 0, ({ region }) => leads(region));
  return (sharing ?? idMap.findId(turn.replicas.worklists.unresolved, 0, leads)) !== undefined;
}

/** Rule 1, for a leader in which a scan has found no lock. */
export function canShare(turn: ResolverTurn, replica: Replica): boolean {
  const { raft } = replica;
  if (!isLeader(raft) || !isQuiescent(raft) || !isHibernating(turn, replica)) return false;
  // A region that is still in the set must leave it first, so that its earlier followers are told.
  if (idMap.has(ownRegions(turn), regionId(replica))) return false;
  return supportingQuorum(turn, replica) !== undefined;
}

/** The followers whose support extends the leader's lease now, if they form a quorum with it. */
export function supportingQuorum(
  turn: ResolverTurn,
  leader: Replica,
): readonly Progress[] | undefined {
  const { raft } = leader;
  const followers = raft.peers.filter(
    ({ peer, supportEpoch }) =>
      supportEpoch !== 0 && currentSupport(turn, storeOf(leader, peer)) === supportEpoch,
  );
  const counts = (voter: PeerId): number =>
    Number(voter === raft.config.id || followers.some(({ peer }) => peer === voter));
  return quorumValue(configuration(raft), counts) === 1 ? followers : undefined;
}

/** The epoch in which the followers on `store` extend leases now, if they do. */
export function currentSupport(turn: ResolverTurn, store: StoreId | undefined): number | undefined {
  if (store === turn.store) return 0;
  const support =
    store === undefined ? store : turn.replicas.activity.contacts.get(store)?.received;
  if (support === undefined) return undefined;
  return leaseTime(turn.now, turn.regionConfig.raft) < support.leaseUntilMs
    ? support.id
    : undefined;
}

/** Adds leaders that have resolved the timestamp of this round, and for which `canShare` holds. */
export function addToSharedTs(turn: ResolverTurn, leaders: readonly Replica[]): void {
  if (leaders.length === 0) return;
  const unresolved = idMap.edit(turn.replicas.worklists.unresolved);
  const byStore = new Map<StoreId, UnchangedRegion[]>();
  for (const replica of leaders) {
    const region = regionId(replica);
    const added = { region, version: epochOf(replica.region).version, index: replica.applied };
    unresolved.remove(region);
    for (const store of replica.region.peers.map(storeIdOf)) {
      if (byStore.get(store)?.push(added) === undefined) byStore.set(store, [added]);
    }
  }
  setUnresolved(turn, unresolved.done());
  for (const [to, added] of byStore) sendUpdate(turn, to, [], added);
}

/** Rule 2. Call when the resolver has a new timestamp, and `max_ts` is raised to it. */
export function advanceSharedTs(turn: ResolverTurn): void {
  const { receivers } = turn.resolver;
  if (receivers.size === 0) return;
  for (const [store, { supportEpoch }] of receivers) {
    if (currentSupport(turn, store) !== supportEpoch) return endSeries(turn);
  }
  const locked: RegionId[] = [];
  for (const [key] of tree.entries(turn.timestamps.concurrency.locks)) {
    const replica = turn.replicas.at(key);
    if (replica !== undefined) locked.push(regionId(replica));
  }
  markUnresolved(turn, locked);
  const own = ownRegions(turn);
  const changed = idMap.values(turn.replicas.worklists.unresolved);
  const removed = changed.filter((region) => idMap.has(own, region));
  for (const to of receivers.keys()) sendUpdate(turn, to, removed, []);
}

function sendUpdate(
  turn: ResolverTurn,
  to: StoreId,
  removed: readonly RegionId[],
  added: readonly UnchangedRegion[],
): void {
  const { series, receivers, ts } = turn.resolver;
  const known = receivers.get(to);
  const number = (known?.number ?? 0) + 1;
  const supportEpoch = known?.supportEpoch ?? currentSupport(turn, to);
  setResolver(turn, { receivers: new Map(receivers).set(to, { number, supportEpoch }) });
  const start = turn.seed;
  const message = { type: "shared_ts", start, series, number, ts, removed, added } as const;
  if (to === turn.store) onSharedTs(turn, to, message);
  else turn.effects.push({ type: "send", to, message });
}

/** The next round visits all leaders. */
export function endSeries(turn: ResolverTurn): void {
  markUnresolved(
    turn,
    idMap.values(ownRegions(turn)).map(({ region }) => region),
  );
  forget(turn, turn.store);
  setResolver(turn, { series: turn.resolver.series + 1, receivers: new Map() });
}

export function onSharedTsGap(turn: ResolverTurn, { series }: SharedTsGap): void {
  if (series === turn.resolver.series) endSeries(turn);
}

export function onSharedTs(turn: ResolverTurn, from: StoreId, update: SharedTsUpdate): void {
  const { start, series, number, ts, removed, added } = update;
  const last = turn.resolver.shared.get(from);
  const known = last?.start === start && last.series === series ? last : undefined;
  const expected = (known?.number ?? 0) + 1;
  if (number < expected) return;
  if (number > expected) {
    keepTimestamp(turn, added, update);
    turn.effects.push({ type: "send", to: from, message: { type: "shared_ts_gap", series } });
    return;
  }
  const regions = idMap.edit(known?.regions ?? idMap.empty<UnchangedRegion>());
  if (known === undefined) forget(turn, from);
  else
    keepTimestamp(
      turn,
      removed.flatMap((region) => regions.get(region) ?? []),
      known,
    );
  for (const region of removed) regions.remove(region);
  for (const one of added) regions.set(one.region, one);
  markUnshared(turn, added);
  const receivedAt = turn.now.monotonicMs;
  const next = { start, series, number, ts, regions: regions.done(), receivedAt };
  const shared = new Map(turn.resolver.shared).set(from, next);
  setResolver(turn, { shared, reportAt: nextReportAt(turn) });
}

/** Forgets silent stores, and former leaders whose removal has been sent. */
export function pruneSharedTs(turn: ResolverTurn): void {
  for (const [store, known] of turn.resolver.shared) {
    if (store !== turn.store && hasEnded(turn, store, known)) forget(turn, store);
  }
  const own = ownRegions(turn);
  const { unresolved } = turn.replicas.worklists;
  const left = idMap.edit(unresolved);
  for (const region of idMap.values(unresolved)) {
    const leads = turn.replicas.get(region)?.raft.role === "leader";
    if (!leads && !idMap.has(own, region)) left.remove(region);
  }
  setUnresolved(turn, left.done());
}

/** While a dead store's set is kept, the minimum visits its regions that have new leaders. */
function hasEnded(turn: ResolverTurn, store: StoreId, { start, receivedAt }: SharedTs): boolean {
  const now = turn.now.monotonicMs;
  const { seenAt = now, given } = turn.replicas.activity.contacts.get(store) ?? {};
  return (
    now - receivedAt > SILENCE_MS ||
    now - seenAt > SILENT_TIMEOUTS * turn.regionConfig.raft.electionMs ||
    (given?.start.incarnation ?? start) !== start
  );
}

function forget(turn: ResolverTurn, store: StoreId): void {
  const known = turn.resolver.shared.get(store);
  if (known === undefined) return;
  keepTimestamp(turn, idMap.values(known.regions), known);
  const shared = new Map(turn.resolver.shared);
  shared.delete(store);
  setResolver(turn, { shared });
}

/** Rule 4. */
function keepTimestamp(
  turn: ResolverTurn,
  regions: readonly UnchangedRegion[],
  { ts }: Pick<SharedTs, "ts">,
): void {
  onSafeTimestamps(
    turn,
    regions.map(({ region, version, index }) => ({ region, version, index, ts })),
  );
}

function markUnresolved(turn: ResolverTurn, regions: readonly RegionId[]): void {
  const unresolved = idMap.edit(turn.replicas.worklists.unresolved);
  for (const region of regions) unresolved.set(region, region);
  setUnresolved(turn, unresolved.done());
}

function setUnresolved({ replicas }: ResolverTurn, unresolved: idMap.IdMap<RegionId>): void {
  replicas.worklists = withLists(replicas.worklists, { unresolved });
}
