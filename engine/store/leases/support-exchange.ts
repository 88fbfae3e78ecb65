/**
 * The support fields of lease messages, which keep the rules of `region/support.ts`
 * although messages are lost, repeated and reordered, and stores restart.
 */
import * as idMap from "../../base/id-map.ts";
import type { PeerId, RegionId, StoreId } from "../../base/ids.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { inForce } from "../../raft/configuration.ts";
import { NEVER_MS } from "../../raft/progress.ts";
import { leaseEnd } from "../../raft/promise.ts";
import { isLeader, isTransferring } from "../../raft/query.ts";
import { withSupport } from "../../raft/quiescence.ts";
import {
  type StoreContact,
  type ReceivedSupport,
  type Withdrawal,
  withContactOf,
} from "../../region/activity.ts";
import { storeIdOf } from "../../region/descriptor.ts";
import type {
  LeaseRequest,
  LeaseResponse,
  IdleRegion,
  SupportRequest,
  SupportResponse,
} from "../../region/lease-messages.ts";
import { type Replica, withRaft } from "../../region/replica.ts";
import { withStart } from "../../region/support.ts";
import { recordRoundTrip } from "./grace.ts";
import { setLeases } from "./state.ts";
import type { LeasesTurn } from "./turn.ts";

export function leaseRequest(
  turn: LeasesTurn,
  to: StoreId,
  ts: Timestamp,
  regions: readonly IdleRegion[],
): LeaseRequest {
  const { seenAt = NEVER_MS, received } = turn.replicas.activity.contacts.get(to) ?? {};
  const sentAt = turn.now.monotonicMs;
  const support = {
    start: turn.seed,
    sentAt,
    isHeard: regions.length > 0 || sentAt - seenAt < turn.regionConfig.raft.electionMs,
    ackedStart: received?.incarnation ?? 0,
    ackedNumber: received?.lastResponse ?? 0,
  };
  return { type: "hibernate_request", ts, regions, support };
}

/**
 * A store that has restarted leads nothing, so its keepalives must not keep followers from electing
 * new leaders. A late message of an earlier start looks the same. The new epoch makes that safe.
 * Call before the message is recorded as contact.
 */
export function noteStart(turn: LeasesTurn, from: StoreId, incarnation: number): void {
  const contact = turn.replicas.activity.contacts.get(from);
  if (contact === undefined) return;
  const next = withStart(contact, incarnation, turn.now.monotonicMs, () => nextSerial(turn));
  if (next === contact) return;
  setContact(turn, from, next);
  setLeases(turn, { isFailoverDue: true });
}

/** Adds support to the response for `to`, whose request this step has recorded as contact. */
export function withGivenSupport(
  turn: LeasesTurn,
  to: StoreId,
  contact: StoreContact,
  request: SupportRequest,
  { ts, regions, rejected }: LeaseResponse,
): LeaseResponse {
  const number = nextSerial(turn);
  let { epoch = number, withdrawn = idMap.empty<Withdrawal>() } = contact.given ?? {};
  const acked = request.ackedStart === turn.seed ? request.ackedNumber : 0;
  for (const { region, afterResponse } of idMap.values(withdrawn)) {
    if (afterResponse < acked) withdrawn = idMap.remove(withdrawn, region);
  }
  for (const { region } of withdrawn.size > 0 ? regions : []) {
    // Applying the entries of another region in this request may have woken it again.
    if (turn.replicas.awakeEntry(region) === undefined) withdrawn = idMap.remove(withdrawn, region);
  }
  if (withdrawn.size > turn.storeConfig.limits.maxWithdrawals)
    [epoch, withdrawn] = [number, idMap.empty()];
  const { seenAt, neededAt, received } = contact;
  const start = contact.given?.start ?? {
    incarnation: request.start,
    since: NEVER_MS,
    earlierSeenAt: NEVER_MS,
  };
  setContact(turn, to, {
    seenAt,
    neededAt,
    given: { epoch, lastResponse: number, withdrawn, start },
    received,
  });
  const { start: requesterStart, sentAt } = request;
  const support = { requesterStart, sentAt, start: turn.seed, epoch, number };
  const promiseMs = turn.promises.statedMs;
  return {
    type: "hibernate_response",
    ts,
    regions,
    rejected: [...rejected, ...idMap.values(withdrawn).map(({ region }) => region)],
    support: promiseMs === undefined ? support : { ...support, promiseMs },
  };
}

/** Applies a response to the leaders that it concerns. False if it is outdated, and was ignored. */
export function receiveSupport(
  turn: LeasesTurn,
  from: StoreId,
  support: SupportResponse,
  { regions, rejected }: LeaseResponse,
): boolean {
  if (support.requesterStart === turn.seed) recordRoundTrip(turn, support.sentAt);
  const contact = turn.replicas.activity.contacts.get(from);
  if (contact === undefined || !isCurrent(turn, contact.received, support)) return false;
  const { seenAt, neededAt, given, received: old } = contact;
  const { start, epoch, number, sentAt } = support;
  const received = {
    incarnation: start,
    epoch,
    lastResponse: number,
    id: old?.incarnation === start && old.epoch === epoch ? old.id : nextSerial(turn),
    incarnationSeenAt: old?.incarnation === start ? old.incarnationSeenAt : turn.now.monotonicMs,
    echoedMs: sentAt,
    leaseUntilMs: leaseEnd(turn.regionConfig.raft, sentAt, support.promiseMs),
  };
  setContact(turn, from, { seenAt, neededAt, given, received });
  // A leader check lets the followers of a restarted store hibernate without waking any peer.
  if (old !== undefined && old.incarnation !== start)
    setLeases(turn, { check: { ...turn.leases.check, startedAt: NEVER_MS } });
  for (const { region, term, index } of regions) {
    const replica = leaderOf(turn, region);
    if (replica?.raft.term !== term || isTransferring(replica.raft)) continue;
    // After a change of members, the peer on that store may be another than the one that accepted.
    if (inForce(replica.raft.history).index <= index) setSupport(turn, replica, from, received.id);
  }
  for (const region of rejected) {
    const replica = leaderOf(turn, region);
    if (replica !== undefined) setSupport(turn, replica, from, 0);
  }
  return true;
}

function isCurrent(
  { now, regionConfig, seed }: LeasesTurn,
  known: ReceivedSupport | undefined,
  { requesterStart, sentAt, start, number }: SupportResponse,
): boolean {
  // A transfer is aborted after an election timeout, so no response from before it counts after it.
  const ageMs = now.monotonicMs - sentAt;
  if (requesterStart !== seed || ageMs < 0 || ageMs >= regionConfig.raft.electionMs) return false;
  if (known === undefined) return true;
  // Only a later start can answer a request that was sent after the known one was seen.
  return start === known.incarnation
    ? number > known.lastResponse
    : sentAt > known.incarnationSeenAt;
}

function leaderOf({ replicas }: LeasesTurn, region: RegionId): Replica | undefined {
  const replica = replicas.get(region);
  return replica !== undefined && isLeader(replica.raft) ? replica : undefined;
}

function setSupport(turn: LeasesTurn, replica: Replica, store: StoreId, epoch: number): void {
  const peer = replica.region.peers.find((one) => storeIdOf(one) === store);
  const raft =
    peer === undefined ? replica.raft : withSupport(replica.raft, peer.id as PeerId, epoch);
  if (raft !== replica.raft) turn.replicas.put(withRaft(replica, raft));
}

function nextSerial(turn: LeasesTurn): number {
  setLeases(turn, { serial: turn.leases.serial + 1 });
  return turn.leases.serial;
}

function setContact({ replicas }: LeasesTurn, store: StoreId, contact: StoreContact): void {
  replicas.activity = withContactOf(replicas.activity, store, contact);
}
