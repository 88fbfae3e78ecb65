/**
 * A model of the keepalives between stores, for one region (docs/design/raft.md#hibernation). It
 * calls `engine/raft/quiescence.ts` and `engine/region/support.ts` where a store does. A response
 * tells whether the follower still hibernates, which stands for the store's list of withdrawals.
 */
import * as idMap from "../../../../engine/base/id-map.ts";
import type { PeerId } from "../../../../engine/base/ids.ts";
import { inForce, isJoint } from "../../../../engine/raft/configuration.ts";
import { NEVER_MS } from "../../../../engine/raft/progress.ts";
import { leaseEnd } from "../../../../engine/raft/promise.ts";
import { configuration, isLeader } from "../../../../engine/raft/query.ts";
import {
  isQuiescent,
  withCommitSent,
  withContact,
  withSupport,
} from "../../../../engine/raft/quiescence.ts";
import { quorumValue } from "../../../../engine/raft/quorum.ts";
import type { RaftState } from "../../../../engine/raft/state.ts";
import type { RaftInput } from "../../../../engine/raft/types.ts";
import type { StoreContact } from "../../../../engine/region/activity.ts";
import { creditedAt, withStart } from "../../../../engine/region/support.ts";
import type { Delivery, Input, Peer } from "./peer.ts";

export interface Store {
  readonly hibernates: boolean;
  /** It rises with each start. The start 0 has ended before the search. */
  readonly start: number;
  /** The number of its last response. */
  readonly responses: number;
  /** By peer: the contact with its store, and that store's latest response. */
  readonly contacts: Readonly<Record<number, StoreContact>>;
  readonly echoes: Readonly<Record<number, Echo>>;
}

interface Echo {
  readonly epoch: number;
  readonly number: number;
  readonly echoedMs: number;
  readonly leaseUntilMs: number;
}

export const NEW_STORE: Store = {
  hibernates: false,
  start: 1,
  responses: 0,
  contacts: {},
  echoes: {},
};

interface Exchange {
  readonly from: PeerId;
  readonly start: number;
  readonly sentAt: number;
  /** The end of the log at which the follower should hibernate, or does. A keepalive has none. */
  readonly idle: { readonly term: number; readonly index: number } | undefined;
}

interface Response extends Exchange {
  readonly type: "hibernate_response";
  readonly number: number;
  readonly epoch: number;
  readonly requesterStart: number;
  readonly isWithdrawn: boolean;
}

export type StoreInput =
  | { readonly type: "hibernate" | "keepalive" | "wake" }
  | (Exchange & { readonly type: "hibernate_request" })
  | Response;

const TYPES = new Set([
  "hibernate",
  "keepalive",
  "wake",
  "hibernate_request",
  "hibernate_response",
]);
const NO_CONTACT: StoreContact = {
  seenAt: NEVER_MS,
  neededAt: 0,
  given: undefined,
  received: undefined,
};

export const isStoreInput = (input: Input): input is StoreInput => TYPES.has(input.type);

export const isIdle = (raft: RaftState): boolean =>
  isQuiescent(raft) && !isJoint(configuration(raft));

/** The Raft state with all the contact and support that the store holds. */
export const credited = ({ raft, store }: Peer, nowMs: number): RaftState =>
  withContact(
    raft,
    nowMs,
    (peer) => creditedAt(store.contacts[peer], raft),
    ({ peer, supportEpoch }) =>
      supportEpoch === store.echoes[peer]?.epoch ? store.echoes[peer] : undefined,
  );

function awake(peer: Peer, nowMs: number): Peer {
  if (!peer.store.hibernates) return peer;
  return { ...peer, raft: credited(peer, nowMs), store: { ...peer.store, hibernates: false } };
}

/** The peer, awake unless it can handle `input` while it hibernates. */
export const readyFor = (peer: Peer, nowMs: number, input: RaftInput): Peer =>
  peer.store.hibernates && wakes(peer.raft, input) ? awake(peer, nowMs) : peer;

function wakes({ term }: RaftState, input: RaftInput): boolean {
  if (input.type !== "received")
    return !["leader_idle", "persisted", "applied", "propose"].includes(input.type);
  const { message } = input;
  if (message.term !== term) return true;
  if (message.type === "append_request")
    return message.entries.some(({ type }) => type === "configuration");
  if (message.type === "append_response") return message.rejected;
  return message.type !== "heartbeat_request" && message.type !== "heartbeat_response";
}

/** `drive` returns the peer after a step of Raft. */
export function stepStore(
  peer: Peer,
  nowMs: number,
  input: StoreInput,
  out: Delivery[],
  drive: (input: RaftInput) => Peer,
): Peer {
  if (input.type === "wake") return awake(peer, nowMs);
  if (input.type === "hibernate_request") return onRequest(peer, nowMs, input, out, drive);
  if (input.type === "hibernate_response") return onResponse(peer, nowMs, input);
  const { term, log, peers, config } = peer.raft;
  const idle = input.type === "hibernate" ? { term, index: log.last } : undefined;
  for (const { peer: to } of peers)
    out.push({
      to,
      input: {
        type: "hibernate_request",
        from: config.id,
        start: peer.store.start,
        sentAt: nowMs,
        idle,
      },
    });
  return idle === undefined ? peer : { ...peer, raft: withCommitSent(peer.raft) };
}

function onRequest(
  peer: Peer,
  nowMs: number,
  request: Exchange,
  out: Delivery[],
  drive: (input: RaftInput) => Peer,
): Peer {
  const { from, sentAt, idle } = request;
  const { term, log, leader, config } = peer.raft;
  const matches =
    (leader === from || leader === 0) &&
    idle?.term === term &&
    idle.index === log.last &&
    log.lastTerm === term;
  const next = matches ? drive({ type: "leader_idle", leader: from, sentAt }) : peer;
  const accepts = matches && isIdle(next.raft);
  const hibernates = accepts || next.store.hibernates;
  const number = next.store.responses + 1;
  const isWithdrawn = idle === undefined ? !hibernates || leader !== from : !accepts;
  const contact = contactAfter(next.store, nowMs, request);
  const given = contact.given ?? {
    epoch: 1,
    lastResponse: 0,
    withdrawn: idMap.empty(),
    start: { incarnation: request.start, since: NEVER_MS, earlierSeenAt: NEVER_MS },
  };
  const support = {
    start: peer.store.start,
    requesterStart: request.start,
    epoch: given.epoch,
    number,
  };
  out.push({
    to: from,
    input: { type: "hibernate_response", from: config.id, sentAt, idle, isWithdrawn, ...support },
  });
  const contacts = { ...next.store.contacts, [from]: { ...contact, given } };
  return { ...next, store: { ...next.store, hibernates, responses: number, contacts } };
}

function contactAfter({ contacts }: Store, nowMs: number, { from, start }: Exchange): StoreContact {
  const known = contacts[from] ?? NO_CONTACT;
  return { ...withStart(known, start, nowMs, () => known.given!.epoch + 1), seenAt: nowMs };
}

function onResponse(peer: Peer, nowMs: number, response: Response): Peer {
  const { from, sentAt, idle, number, epoch, isWithdrawn } = response;
  let { raft } = peer;
  const contacts = { ...peer.store.contacts, [from]: contactAfter(peer.store, nowMs, response) };
  const store = { ...peer.store, contacts };
  const isOutdated =
    response.requesterStart !== store.start ||
    nowMs - sentAt >= raft.config.electionMs ||
    number <= (store.echoes[from]?.number ?? 0);
  if (isOutdated || !isLeader(raft)) return { ...peer, store };
  const echo = { epoch, number, echoedMs: sentAt, leaseUntilMs: leaseEnd(raft.config, sentAt) };
  store.echoes = { ...store.echoes, [from]: echo };
  if (isWithdrawn) return awake({ ...peer, raft: withSupport(raft, from, 0), store }, nowMs);
  if (idle?.term === raft.term && !raft.transfer && inForce(raft.history).index <= idle.index) {
    raft = withSupport(raft, from, epoch);
    store.hibernates ||= isIdle(raft) && isSupported(raft);
  }
  return { ...peer, raft, store };
}

const isSupported = (raft: RaftState): boolean =>
  quorumValue(configuration(raft), (voter) =>
    voter === raft.config.id ? 1 : raft.peers.find(({ peer }) => peer === voter)!.supportEpoch,
  ) > 0;
