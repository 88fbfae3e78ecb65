/** Removes replicas that have missed their removal, by asking PD. */
import type { PeerId, RegionId } from "../../base/ids.ts";
import type { GetRegionResponse } from "../../protocol/gen/pdpb.ts";
import { epochOf, isInitialized, peerById } from "../../region/descriptor.ts";
import { canLeave, destroy } from "../../region/destroy.ts";
import { type Replica, regionId, withReplica } from "../../region/replica.ts";
import { askMembership } from "../pd/membership.ts";
import { decideByDescriptor } from "./pending-splits.ts";
import { checkStaleReplica } from "./stale.ts";
import { withoutIncoming } from "../../region/snapshot/receive.ts";
import { isJustDequeued } from "../../region/wake.ts";
import type { ReplicasTurn } from "./turn.ts";

/** Asks PD whether a replica without a leader is still a member. It may have missed its removal. */
export function checkMembership(turn: ReplicasTurn, replica: Replica): void {
  const region = regionId(replica);
  const now = turn.now.monotonicMs;
  const enough = 5 * turn.regionConfig.raft.electionMs;
  const silent = now - Math.max(replica.raft.heardMs, replica.reportedAt) >= enough;
  // Without an epoch there is nothing that the answer could be compared with.
  if (!silent || epochOf(replica.region).confVer === 0) return;
  // The silence of a queued replica says nothing until it has tried to find a leader.
  if (isJustDequeued(turn, replica)) return;
  turn.replicas.put(withReplica(replica, { reportedAt: now }));
  askMembership(turn, region);
}

export function onMembership(
  turn: ReplicasTurn,
  region: RegionId,
  { region: current }: GetRegionResponse,
): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined) return;
  if (current === undefined) {
    if (isInitialized(replica.region)) checkStaleReplica(turn, replica);
    else if (isEmptyPlaceholder(replica)) turn.replicas.doze(withoutIncoming(turn, replica));
    return;
  }
  const removed = peerById(current, replica.peer.id as PeerId) === undefined;
  const newer = epochOf(current).confVer > epochOf(replica.region).confVer;
  if (!removed) return;
  if (newer) {
    const decided = decideByDescriptor(turn, replica, current);
    if (decided !== undefined && canLeave(turn, decided)) destroy(turn, decided, epochOf(current));
  } else if (isEmptyPlaceholder(replica)) {
    // The entry that added it may have been lost. If not, the next message creates the replica
    // again, with its vote.
    turn.replicas.doze(withoutIncoming(turn, replica));
  }
}

/** True for an uninitialized replica without a log or pending writes. */
const isEmptyPlaceholder = ({ region, raft }: Replica): boolean =>
  !isInitialized(region) && raft.log.last === 0 && raft.writes.length === 0;
