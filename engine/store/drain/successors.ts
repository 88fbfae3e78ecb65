/** Which peers a store that stops prefers as the next leaders, by the ranks that PD has sent it. */
import type { PeerId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { LeaderRanks } from "../../protocol/gen/pdpb.ts";
import { configuration } from "../../raft/query.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import type { Ranks } from "./state.ts";
import type { DrainTurn } from "./turn.ts";

/** `askedAt` is when the heartbeat was sent. An older PD, or a failed call, gives no ranks. */
export function onLeaderRanks(
  turn: DrainTurn,
  askedAt: number,
  given: LeaderRanks | undefined,
): void {
  const { drain } = turn;
  if (drain === undefined || askedAt < turn.pd.stoppingSince!) return;
  if (given === undefined && drain.ranks !== undefined) return;
  const ranges = tree.edit(tree.empty<readonly number[]>());
  for (const { startKey, ranks } of given?.ranges ?? []) ranges.set(startKey, ranks);
  const columns = new Map(given?.stores.map((store, i) => [store, i]));
  turn.drain = { ...drain, ranks: { columns, ranges: ranges.done() } };
}

/**
 * The peers of the best rank. Under load, a peer may lack the last commit whenever a nearer one has
 * it. So beside `targets`, a live voter counts if the commit is on its way there.
 */
export function bestSuccessors(
  { now, regionConfig }: DrainTurn,
  ranks: Ranks | undefined,
  replica: Replica,
  targets: readonly PeerId[],
): readonly PeerId[] {
  const row = ranks && tree.floor(ranks.ranges, replica.region.startKey);
  if (ranks === undefined || row === undefined || targets.length === 0) return targets;
  const rankOf = (peer: PeerId): number =>
    row[ranks.columns.get(storeOf(replica, peer) ?? 0) ?? -1] ?? Infinity;
  const { raft } = replica;
  const { electionMs } = regionConfig.raft;
  const present = Math.min(...targets.map(rankOf));
  const better = raft.peers
    .filter(
      ({ peer, state, next, heardMs, dataLostMs }) =>
        rankOf(peer) < present &&
        configuration(raft).voters.includes(peer) &&
        state === "replicate" &&
        next > raft.commit &&
        now.monotonicMs - heardMs < electionMs / 2 &&
        now.monotonicMs - dataLostMs >= electionMs,
    )
    .map(({ peer }) => peer);
  const best = Math.min(present, ...better.map(rankOf));
  return [...better, ...targets].filter((peer) => rankOf(peer) === best);
}
