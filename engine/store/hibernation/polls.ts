/**
 * The exchange in which a leader and its followers agree to hibernate. Repeated with a timestamp,
 * it proves what a lease would: no later leader was elected before that timestamp was drawn.
 */
import { idKey } from "../../base/big-endian.ts";
import type { PeerId, RegionId, StoreId } from "../../base/ids.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { configuration, isLeader } from "../../raft/query.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { withHibernating } from "../../region/activity.ts";
import { storeIdOf } from "../../region/descriptor.ts";
import type {
  HibernateRequest,
  HibernateResponse,
  HibernationMessage,
  IdleRegion,
} from "../../region/hibernation-messages.ts";
import { regionId, type Replica, storeOf } from "../../region/replica.ts";
import { isHibernating } from "../../region/wake.ts";
import { queueLockScans } from "../resolved-ts/rounds.ts";
import { refreshSize } from "../split/checker.ts";
import { isIdle, requiredFollowers } from "./idleness.ts";
import { recordContact, watchStore } from "./liveness.ts";
import { reportSoon } from "../pd/report-soon.ts";
import { type Poll, setHibernation } from "./state.ts";
import { wakeInTurn } from "./wake-queue.ts";
import type { HibernationTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

export const isPolled = (turn: HibernationTurn, replica: Replica): boolean =>
  tree.has(turn.hibernation.polls, idKey(regionId(replica)));

/** Sends one request to each store with a follower of these leaders. */
export function pollFollowers(
  turn: HibernationTurn,
  leaders: readonly Replica[],
  ts: Timestamp,
): void {
  if (leaders.length === 0) return;
  const byStore = new Map<StoreId, IdleRegion[]>();
  const polls = tree.edit(turn.hibernation.polls);
  const sentAt = turn.now.monotonicMs;
  for (const replica of leaders) {
    assert(isLeader(replica.raft), "only a leader polls its followers");
    const [region, term, index] = [regionId(replica), replica.raft.term, replica.raft.log.last];
    polls.set(idKey(region), { region, term, index, ts, sentAt, accepted: [] });
    const idle = { region, term, index };
    for (const peer of replica.region.peers) {
      const regions = byStore.get(storeIdOf(peer));
      if (regions === undefined) byStore.set(storeIdOf(peer), [idle]);
      else regions.push(idle);
    }
  }
  setHibernation(turn, { polls: polls.done() });
  for (const [to, regions] of byStore) {
    if (to === turn.store) {
      onResponse(turn, to, { type: "hibernate_response", ts, regions, rejected: [] });
    } else {
      watchStore(turn, to);
      turn.effects.push({ type: "send", to, message: { type: "hibernate_request", ts, regions } });
    }
  }
}

/** Forgets requests without enough responses, so that they are sent again. */
export function expirePolls(turn: HibernationTurn): void {
  const { polls } = turn.hibernation;
  if (polls.size === 0) return;
  const left = tree.edit(polls);
  for (const [key, { sentAt }] of tree.entries(polls)) {
    if (turn.now.monotonicMs - sentAt >= turn.config.raft.electionMs) left.remove(key);
  }
  setHibernation(turn, { polls: left.done() });
}

export function onHibernationMessage(
  turn: HibernationTurn,
  from: StoreId,
  message: HibernationMessage,
): void {
  // A store with hibernation switched off does not respond, which keeps its regions awake.
  if (turn.settings.hibernation === undefined) return;
  if (message.regions.length > 0) watchStore(turn, from);
  recordContact(turn, from);
  if (message.type === "hibernate_response") onResponse(turn, from, message);
  else if (message.regions.length > 0) onRequest(turn, from, message);
}

function onRequest(
  turn: HibernationTurn,
  from: StoreId,
  { ts, regions: requested }: HibernateRequest,
): void {
  const regions: IdleRegion[] = [];
  const rejected: RegionId[] = [];
  for (const idle of requested) {
    const replica = matching(turn, idle);
    if (
      replica !== undefined &&
      isIdle(replica) &&
      storeOf(replica, replica.raft.leader) === from
    ) {
      hibernate(turn, idle.region);
      regions.push(idle);
    } else {
      rejected.push(idle.region);
    }
  }
  turn.effects.push({
    type: "send",
    to: from,
    message: { type: "hibernate_response", ts, regions, rejected },
  });
}

function onResponse(
  turn: HibernationTurn,
  from: StoreId,
  { ts, regions, rejected }: HibernateResponse,
): void {
  const polls = tree.edit(turn.hibernation.polls);
  const confirmed: Replica[] = [];
  for (const { region, term, index } of regions) {
    const key = idKey(region);
    const known = polls.get(key);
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
      polls.set(key, poll);
      continue;
    }
    polls.remove(key);
    if (ts !== ZERO_TIMESTAMP) confirmed.push(replica);
    else if (!isHibernating(turn, replica)) hibernateLeader(turn, replica, poll);
  }
  setHibernation(turn, { polls: polls.done() });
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
function isComplete(turn: HibernationTurn, replica: Replica, { ts, accepted }: Poll): boolean {
  const hasAccepted = (peer: PeerId): boolean =>
    accepted.some((store) => store === storeOf(replica, peer));
  if (ts === ZERO_TIMESTAMP) return requiredFollowers(turn, replica)?.every(hasAccepted) === true;
  return quorumValue(configuration(replica.raft), (voter) => (hasAccepted(voter) ? 1 : 0)) === 1;
}

function hibernateLeader(turn: HibernationTurn, replica: Replica, { region, sentAt }: Poll): void {
  const awake = tree.get(turn.replicas.activity.awake, idKey(region));
  if (awake !== undefined && awake.busyAt > sentAt) return;
  refreshSize(turn, replica);
  hibernate(turn, region);
  reportSoon(turn, region);
}

function hibernate({ replicas, now }: HibernationTurn, region: RegionId): void {
  replicas.activity = withHibernating(replicas.activity, region, now.monotonicMs);
}

function matching(turn: HibernationTurn, { region, term, index }: IdleRegion): Replica | undefined {
  const replica = turn.replicas.get(region);
  return replica?.raft.term === term && replica.raft.log.last === index ? replica : undefined;
}
