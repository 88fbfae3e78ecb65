/**
 * The safe ts of each replica: the resolved timestamps that it has computed, received from its
 * leader or inherited. They are kept only in memory. A replica has none after a restart, or after a
 * snapshot of another region version, until its leader's next round (`rounds.ts`).
 */
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import type { RegionId } from "../../base/ids.ts";
import { remember, type ResolvedTs, safeTs } from "../../concurrency/resolved-ts.ts";
import { PeerRole } from "../../protocol/gen/metapb.ts";
import { isLeader } from "../../raft/query.ts";
import { epochOf, isInitialized } from "../../region/descriptor.ts";
import { type Replica, regionId } from "../../region/replica.ts";
import type { SafeTimestamp } from "../../region/types.ts";
import { withLists } from "../../region/worklists.ts";
import type { ResolverTurn } from "./turn.ts";
import type { Resolver } from "./state.ts";

/** The greatest timestamp at which `replica` serves stale reads, or 0. */
export function safeTsOf(turn: ResolverTurn, replica: Replica): Timestamp {
  const known = idMap.get(turn.resolver.resolved, regionId(replica)) ?? [];
  const { version } = epochOf(replica.region);
  let safe = safeTs(known, version, replica.applied);
  for (const { ts, regions } of turn.resolver.shared.values()) {
    const unchanged = ts > safe ? idMap.get(regions, regionId(replica)) : undefined;
    if (unchanged?.version === version && unchanged.index <= replica.applied) safe = ts;
  }
  return safe;
}

/**
 * The minimum safe ts of `replicas`. It is 0 if one has none, since its locks are unknown. Replicas
 * that are still being added are left out: other stores answer for their regions.
 */
export function leastSafeTs(
  turn: ResolverTurn,
  replicas: Iterable<Replica>,
  atMost?: Timestamp,
): Timestamp {
  let least = atMost;
  for (const replica of replicas) {
    const safe = safeTsOf(turn, replica);
    if (safe === ZERO_TIMESTAMP && isBeingAdded(replica)) continue;
    if (least === undefined || safe < least) least = safe;
  }
  return least ?? ZERO_TIMESTAMP;
}

export const isBeingAdded = ({ region, peer, raft }: Replica): boolean =>
  !isInitialized(region) || (peer.role === PeerRole.Learner && !isLeader(raft));

/** See `Turn.inheritSafeTs`. */
export function inheritSafeTs(
  turn: ResolverTurn,
  successor: Replica,
  from: readonly Replica[],
): void {
  const ts = from.map((replica) => safeTsOf(turn, replica)).reduce((a, b) => (a < b ? a : b));
  if (ts === ZERO_TIMESTAMP) return;
  learn(turn, successor, {
    version: epochOf(successor.region).version,
    index: successor.applied,
    ts,
  });
}

/** Records resolved timestamps of a leader, which may be this store. */
export function onSafeTimestamps(turn: ResolverTurn, regions: readonly SafeTimestamp[]): void {
  const resolved = idMap.edit(turn.resolver.resolved);
  let isChanged = false;
  for (const { region, version, index, ts } of regions) {
    const replica = turn.replicas.get(region);
    if (replica === undefined) continue;
    resolved.set(
      region,
      remember(resolved.get(region) ?? [], { version, index, ts }, replica.applied),
    );
    isChanged = true;
  }
  if (isChanged) setResolver(turn, { resolved: resolved.done(), reportAt: nextReportAt(turn) });
  markUnshared(turn, regions);
}

export function learn(turn: ResolverTurn, replica: Replica, update: ResolvedTs): void {
  const { resolved } = turn.resolver;
  const region = regionId(replica);
  const known = remember(idMap.get(resolved, region) ?? [], update, replica.applied);
  setResolver(turn, { resolved: idMap.set(resolved, region, known), reportAt: nextReportAt(turn) });
  markUnshared(turn, [{ region }]);
}

/** The next minimum (`minimum.ts`) visits these regions. */
export function markUnshared(
  { replicas }: ResolverTurn,
  regions: readonly { readonly region: RegionId }[],
): void {
  const unshared = idMap.edit(replicas.worklists.unshared);
  for (const { region } of regions)
    if (unshared.get(region) === undefined) unshared.set(region, region);
  replicas.worklists = withLists(replicas.worklists, { unshared: unshared.done() });
}

/** When a change is reported to PD. The changes of a round share few reports. */
export function nextReportAt({ now, storeConfig, resolver }: ResolverTurn): number {
  return Math.min(resolver.reportAt, now.monotonicMs + storeConfig.resolveMs / 10);
}

export function setResolver(turn: ResolverTurn, change: Partial<Resolver>): void {
  const { resolver } = turn;
  turn.resolver = {
    scans: change.scans ?? resolver.scans,
    ts: change.ts ?? resolver.ts,
    askedAt: change.askedAt ?? resolver.askedAt,
    reportAt: change.reportAt ?? resolver.reportAt,
    reported: change.reported ?? resolver.reported,
    resolved: change.resolved ?? resolver.resolved,
    shared: change.shared ?? resolver.shared,
    sharers: change.sharers ?? resolver.sharers,
    series: change.series ?? resolver.series,
    receivers: change.receivers ?? resolver.receivers,
  };
}
