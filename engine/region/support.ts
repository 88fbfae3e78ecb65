/**
 * Leader leases that rest on the keepalives between two stores (docs/design/raft.md#hibernation).
 *
 * 1. A hibernating follower counts each request of its leader's store as a heartbeat. It wakes, and
 *    records that promise in Raft, before it handles anything that could make it vote.
 * 2. Every response after that wake-up names the region, until the leader's store has seen one.
 * 3. A leader counts a response as an echo of a follower only if that follower has accepted in the
 *    response's epoch, and no response has named it since.
 * 4. A message from another start of the leader's store begins a new epoch. Rule 1 then holds only
 *    for the followers that hear their leader again.
 */
import * as idMap from "../base/id-map.ts";
import type { PeerId } from "../base/ids.ts";
import { NEVER_MS, type Progress } from "../raft/progress.ts";
import { isLeader, leaseReadIndex, leaseTime } from "../raft/query.ts";
import { withContact } from "../raft/quiescence.ts";
import type { RaftState } from "../raft/state.ts";
import {
  type Activity,
  type StoreContact,
  type LeaderStart,
  type ReceivedSupport,
  type Withdrawal,
  withContactOf,
} from "./activity.ts";
import { regionId, type Replica, storeOf } from "./replica.ts";
import type { Turn } from "./turn.ts";

export function contactOf(
  activity: Activity,
  replica: Replica,
  peer: PeerId,
): StoreContact | undefined {
  const store = storeOf(replica, peer);
  return store === undefined ? undefined : activity.contacts.get(store);
}

/** The replica's Raft state, counting contact with a store as contact with its peer. */
export const creditedRaft = (activity: Activity, replica: Replica, nowMs: number): RaftState =>
  withContact(
    replica.raft,
    nowMs,
    (peer) => creditedAt(contactOf(activity, replica, peer), replica.raft),
    (follower) => supportEcho(activity, replica, follower),
  );

/** When the last message of a store arrived that counts as one of its peer. */
export const creditedAt = (contact: StoreContact | undefined, raft: RaftState): number =>
  laterStart(contact, raft)?.earlierSeenAt ?? contact?.seenAt ?? NEVER_MS;

/** Defined if the store of this follower's leader has restarted since it was heard. */
export const leaderRestart = (activity: Activity, replica: Replica): LeaderStart | undefined =>
  laterStart(contactOf(activity, replica, replica.raft.leader), replica.raft);

function laterStart(contact: StoreContact | undefined, raft: RaftState): LeaderStart | undefined {
  const start = isLeader(raft) ? undefined : contact?.given?.start;
  return start !== undefined && raft.heardMs < start.since ? start : undefined;
}

/** Rule 4. Returns the same contact if it gives no support, or gives it to this start already. */
export function withStart(
  contact: StoreContact,
  incarnation: number,
  nowMs: number,
  newEpoch: () => number,
): StoreContact {
  if (contact.given === undefined || contact.given.start.incarnation === incarnation)
    return contact;
  const { seenAt, neededAt, received } = contact;
  const given = {
    epoch: newEpoch(),
    lastResponse: contact.given.lastResponse,
    withdrawn: idMap.empty<Withdrawal>(),
    start: { incarnation, since: nowMs, earlierSeenAt: seenAt },
  };
  return { seenAt, neededAt, given, received };
}

function supportEcho(
  activity: Activity,
  replica: Replica,
  follower: Progress,
): ReceivedSupport | undefined {
  const received = contactOf(activity, replica, follower.peer)?.received;
  return received?.id === follower.supportEpoch ? received : undefined;
}

/**
 * The Raft state with a valid lease, if the replica has one by itself or by its followers' support.
 */
export function leasedRaft({ replicas, now }: Turn, replica: Replica): RaftState | undefined {
  const { raft } = replica;
  if (!isLeader(raft)) return undefined;
  if (leaseReadIndex(raft, leaseTime(now, raft.config)) !== undefined) return raft;
  const credited = creditedRaft(replicas.activity, replica, now.monotonicMs);
  return leaseReadIndex(credited, leaseTime(now, raft.config)) === undefined ? undefined : credited;
}

/** True if this follower's leader may count on it while it hibernates. */
export const givesSupport = ({ replicas }: Turn, replica: Replica): boolean =>
  !isLeader(replica.raft) &&
  contactOf(replicas.activity, replica, replica.raft.leader)?.given !== undefined;

/** Call when a hibernating replica wakes. */
export function withdrawSupport({ replicas }: Turn, replica: Replica): void {
  const store = isLeader(replica.raft) ? undefined : storeOf(replica, replica.raft.leader);
  const contact = store === undefined ? undefined : replicas.activity.contacts.get(store);
  if (store === undefined || contact?.given === undefined) return;
  const { epoch, lastResponse, withdrawn, start } = contact.given;
  const region = regionId(replica);
  const given = {
    epoch,
    lastResponse,
    withdrawn: idMap.set(withdrawn, region, { region, afterResponse: lastResponse }),
    start,
  };
  replicas.activity = withContactOf(replicas.activity, store, { ...contact, given });
}
