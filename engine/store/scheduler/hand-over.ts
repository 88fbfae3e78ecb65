/** Leader transfers that a store starts by itself, because it stops or its disk cannot serve. */
import type { PeerId } from "../../base/ids.ts";
import { hasLostData } from "../../raft/progress.ts";
import { configuration, isLeader, isTransferring } from "../../raft/query.ts";
import { drive } from "../../region/drive.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import type { Turn } from "../../region/turn.ts";
import { wake } from "../../region/wake.ts";
import { isStoreFull } from "../flow/disk-full.ts";
import { mayVoidMemoryLocks, proposeMemoryLocks } from "../locks/memory.ts";
import type { SchedulerTurn } from "./turn.ts";

/** The live voters that can take over; those that have caught up, if there are any. */
export function transferTargets({ now, regionConfig }: Turn, { raft }: Replica): readonly PeerId[] {
  const { electionMs } = regionConfig.raft;
  const live = raft.peers.filter(
    (peer) =>
      configuration(raft).voters.includes(peer.peer) &&
      peer.state === "replicate" &&
      now.monotonicMs - peer.heardMs < electionMs &&
      !hasLostData(peer, now.monotonicMs, electionMs),
  );
  const current = live.filter(
    ({ peer, matched }) => matched >= raft.commit || peer === raft.transfer?.to,
  );
  return (current.length > 0 ? current : live).map(({ peer }) => peer);
}

/** Starts a transfer, if the replica leads and a live voter has disk space. */
export function handOver(
  turn: SchedulerTurn,
  found: Replica,
  choice: number = Math.floor(turn.now.monotonicMs),
): void {
  if (!isLeader(found.raft) || isTransferring(found.raft) || found.raft.peers.length === 0) return;
  const replica = wake(turn, found);
  const targets = transferTargets(turn, replica).filter((peer) => {
    const store = storeOf(replica, peer);
    return store !== undefined && !isStoreFull(turn, store);
  });
  // The choice varies, which spreads the leaders and avoids repeating a failed target.
  const to = targets[choice % targets.length];
  if (to === undefined || mayVoidMemoryLocks(turn, replica)) return;
  const ready = proposeMemoryLocks(turn, replica);
  if (ready !== undefined) drive(turn, ready, { type: "transfer_leader", to });
}
