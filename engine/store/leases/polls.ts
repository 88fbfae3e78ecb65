/**
 * The exchange in which a leader and its followers agree to hibernate. Repeated with a timestamp,
 * it proves what a lease would: no later leader was elected before that timestamp was drawn.
 */
import type { PeerId, RegionId, StoreId } from "../../base/ids.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as idMap from "../../base/id-map.ts";
import { configuration, isLeader } from "../../raft/query.ts";
import { isQuiescent, withCommitSent } from "../../raft/quiescence.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { withHibernating, withReplicating } from "../../region/activity.ts";
import { storeIdOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import type {
  LeaseRequest,
  LeaseResponse,
  LeaseMessage,
  IdleRegion,
  SupportRequest,
} from "../../region/lease-messages.ts";
import { regionId, type Replica, storeOf, withRaft } from "../../region/replica.ts";
import { hasBackgroundWork, isHibernating, isQueued } from "../../region/wake.ts";
import { queueLockScans } from "../resolved-ts/rounds.ts";
import { refreshSize } from "../split/checker.ts";
import { isAlive, isIdle, requiredFollowers } from "./idleness.ts";
import { recordContact, watchStore } from "./liveness.ts";
import { reportSoon } from "../pd/report-soon.ts";
import { type Poll, setLeases } from "./state.ts";
import { leaseRequest, noteStart, receiveSupport, withGivenSupport } from "./support-exchange.ts";
import { wakeInTurn } from "./wake-queue.ts";
import type { LeasesTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { inForce } from "../../raft/configuration.ts";

/**
 * False while this leader has work in flight, or waits for responses. A request for an earlier
 * index does not count: writes do not wait for it.
 */
export function canPoll(turn: LeasesTurn, replica: Replica): boolean {
  if (!isQuiescent(replica.raft)) return false;
  return idMap.get(turn.leases.polls, regionId(replica))?.index !== replica.raft.log.last;
}

/** Sends one request to each store with a follower of these leaders. */
export function pollFollowers(turn: LeasesTurn, leaders: readonly Replica[], ts: Timestamp): void {
  if (leaders.length === 0) return;
  const byStore = new Map<StoreId, IdleRegion[]>();
  const polls = idMap.edit(turn.leases.polls);
  const sentAt = turn.now.monotonicMs;
  for (const replica of leaders) {
    assert(isLeader(replica.raft), "only a leader polls its followers");
    assert(isQuiescent(replica.raft), "a request says that the leader's log is committed");
    const [region, term, index] = [regionId(replica), replica.raft.term, replica.raft.log.last];
    polls.set(region, { region, term, index, ts, sentAt, accepted: [] });
    const idle = { region, term, index };
    const raft = withCommitSent(replica.raft);
    if (raft !== replica.raft) turn.replicas.put(withRaft(replica, raft));
    for (const peer of replica.region.peers) {
      const regions = byStore.get(storeIdOf(peer));
      if (regions === undefined) byStore.set(storeIdOf(peer), [idle]);
      else regions.push(idle);
    }
  }
  setLeases(turn, { polls: polls.done() });
  for (const [to, regions] of byStore) {
    if (to === turn.store) {
      onResponse(turn, to, { type: "hibernate_response", ts, regions, rejected: [] });
    } else {
      watchStore(turn, to);
      turn.effects.push({ type: "send", to, message: leaseRequest(turn, to, ts, regions) });
    }
  }
}

/** Forgets requests without enough responses, so that they are sent again. */
export function expirePolls(turn: LeasesTurn): void {
  const { polls } = turn.leases;
  if (polls.size === 0) return;
  const left = idMap.edit(polls);
  for (const [region, { sentAt }] of idMap.entries(polls)) {
    if (turn.now.monotonicMs - sentAt >= turn.regionConfig.raft.electionMs) left.remove(region);
  }
  setLeases(turn, { polls: left.done() });
}

export function onLeaseMessage(turn: LeasesTurn, from: StoreId, message: LeaseMessage): void {
  if (turn.storeConfig.hibernation === undefined) return rejectAll(turn, from, message);
  if (message.support !== undefined) noteStart(turn, from, message.support.start);
  // A restarted store joins the keepalives at once, so that its peers notice the restart.
  const { queued, contacts } = turn.replicas.activity;
  if (message.regions.length > 0 || (queued.size > 0 && !contacts.has(from)))
    watchStore(turn, from);
  if (message.type === "hibernate_request") return onRequest(turn, from, message);
  recordContact(turn, from);
  const { support } = message;
  if (support === undefined || receiveSupport(turn, from, support, message))
    onResponse(turn, from, message);
}

/**
 * A store with `hibernate-regions` off keeps its regions awake. If it did not respond, it would
 * count as dead, and a hibernating leader would never update its learner.
 */
function rejectAll(turn: LeasesTurn, to: StoreId, { type, ts, regions }: LeaseMessage): void {
  if (type !== "hibernate_request") return;
  const rejected = regions.map(({ region }) => region);
  const message = { type: "hibernate_response", ts, regions: [], rejected } as const;
  turn.effects.push({ type: "send", to, message });
}

function onRequest(
  turn: LeasesTurn,
  from: StoreId,
  { ts, regions: requested, support }: LeaseRequest,
): void {
  // The leaders of a store that cannot hear this one step down, and its followers must notice.
  const isContact = support?.isHeard !== false;
  if (isContact) recordContact(turn, from);
  if (requested.length === 0 && support === undefined) return;
  const regions: IdleRegion[] = [];
  const rejected: RegionId[] = [];
  for (const idle of requested) {
    if (accepts(turn, from, idle, support)) regions.push(idle);
    else rejected.push(idle.region);
  }
  const contact = turn.replicas.activity.contacts.get(from);
  if (contact === undefined) return;
  const response = { type: "hibernate_response", ts, regions, rejected } as const;
  const message =
    support !== undefined && isContact
      ? withGivenSupport(turn, from, contact, support, response)
      : response;
  turn.effects.push({ type: "send", to: from, message });
}

/** Lets the follower hibernate if it has applied exactly the leader's log. */
function accepts(
  turn: LeasesTurn,
  from: StoreId,
  idle: IdleRegion,
  support: SupportRequest | undefined,
): boolean {
  let replica = matching(turn, idle);
  const leader = replica && leaderOn(replica, from);
  if (replica === undefined || leader === undefined) return false;
  if (support !== undefined && replica.raft.log.lastTerm === idle.term)
    replica = drive(turn, replica, { type: "leader_idle", leader, sentAt: support.sentAt });
  if (replica === undefined || !isIdle(replica)) return false;
  if (support === undefined || !isHibernating(turn, replica) || isQueued(turn, replica))
    hibernate(turn, idle.region);
  return true;
}

/**
 * The sender of a request for this replica's term and log. A restarted follower knows no leader.
 * If it has applied the last change of members, it is the peer that its descriptor has on `store`.
 */
function leaderOn(replica: Replica, store: StoreId): PeerId | undefined {
  const { raft, region, applied } = replica;
  if (raft.leader !== 0) return storeOf(replica, raft.leader) === store ? raft.leader : undefined;
  if (hasBackgroundWork(replica) || inForce(raft.history).index > applied) return undefined;
  return region.peers.find((peer) => storeIdOf(peer) === store)?.id as PeerId | undefined;
}

function onResponse(
  turn: LeasesTurn,
  from: StoreId,
  { ts, regions, rejected, support }: LeaseResponse,
): void {
  const polls = idMap.edit(turn.leases.polls);
  const confirmed: Replica[] = [];
  for (const { region, term, index } of regions) {
    const known = polls.get(region);
    if (known?.ts !== ts || known.term !== term || known.index !== index) continue;
    const replica = matching(turn, known);
    if (replica === undefined || !isLeader(replica.raft)) continue;
    const poll = {
      region,
      term,
      index,
      ts,
      sentAt: known.sentAt,
      accepted: [...known.accepted, from],
    };
    if (!isComplete(turn, replica, poll)) {
      polls.set(region, poll);
      continue;
    }
    polls.remove(region);
    if (ts !== ZERO_TIMESTAMP) confirmed.push(replica);
    else if (isHibernating(turn, replica)) endReplication(turn, region);
    else hibernateLeader(turn, replica, poll);
  }
  // A follower that has accepted and woken since must be asked again.
  for (const region of support === undefined ? [] : rejected) {
    if (polls.get(region)?.accepted.includes(from) === true) polls.remove(region);
  }
  setLeases(turn, { polls: polls.done() });
  for (const replica of confirmed)
    turn.events.push({ type: "confirmed", region: regionId(replica), ts });
  // A later timestamp is the change feed's.
  if (confirmed.length > 0 && ts <= turn.resolver.ts) queueLockScans(turn, confirmed, ts);
  for (const region of rejected) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isLeader(replica.raft) && isHibernating(turn, replica))
      wakeInTurn(turn, replica, "check");
  }
}

/** Resolving a timestamp takes a quorum; going to sleep takes every live follower. */
function isComplete(turn: LeasesTurn, replica: Replica, { ts, accepted }: Poll): boolean {
  const hasAccepted = (peer: PeerId): boolean => accepted.includes(storeOf(replica, peer)!);
  if (ts !== ZERO_TIMESTAMP)
    return quorumValue(configuration(replica.raft), (voter) => (hasAccepted(voter) ? 1 : 0)) === 1;
  for (const follower of replica.raft.peers)
    if (!hasAccepted(follower.peer) && isAlive(turn, replica, follower)) return false;
  return requiredFollowers(turn, replica) !== undefined;
}

function hibernateLeader(turn: LeasesTurn, replica: Replica, { region, sentAt }: Poll): void {
  const awake = idMap.get(turn.replicas.activity.awake, region);
  if (awake !== undefined && awake.busyAt > sentAt) return;
  refreshSize(turn, replica);
  hibernate(turn, region);
  reportSoon(turn, region);
}

function endReplication({ replicas }: LeasesTurn, region: RegionId): void {
  const { activity } = replicas;
  replicas.activity = withReplicating(activity, idMap.remove(activity.replicating, region));
}

function hibernate({ replicas, now }: LeasesTurn, region: RegionId): void {
  replicas.activity = withHibernating(replicas.activity, region, now.monotonicMs);
}

function matching(turn: LeasesTurn, { region, term, index }: IdleRegion): Replica | undefined {
  const replica = turn.replicas.get(region);
  return replica?.raft.term === term && replica.raft.log.last === index ? replica : undefined;
}
