/**
 * The peers of PD's own Raft group. A member's id is permanent, but its peer belongs to one data
 * directory. If that is lost, the member gets a new peer, which the group treats as a different
 * node: it is not bound by the old peer's votes and acknowledgements.
 *
 * A member's peers are numbered, and a peer's id contains the member's id and that number. So a
 * peer's member is known even from a configuration that has not been applied.
 */
import { assert, unreachable } from "../../base/assert.ts";
import { readU32, writeU32 } from "../../base/big-endian.ts";
import { PeerId } from "../../base/ids.ts";
import { expectList, type Wire } from "../../base/wire.ts";
import { decodeConfigurationEntry } from "../../raft/codec.ts";
import type { Configuration, ConfigurationChange } from "../../raft/types.ts";
import { peerTuple, readPeer } from "./peer-codec.ts";

/** One member of the group, as configured. */
export interface Member {
  readonly id: PeerId;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/** What the group knows of a member. */
export interface MemberPeer {
  /** The member's latest peer. */
  readonly id: PeerId;
  /**
   * The random number of the directory that it is in. 0 where directories have none: in clusters of
   * one member, and in those that are older than these numbers.
   */
  readonly directory: number;
  /** `removed`: the directory is lost, and an empty one may take its place. */
  readonly role: "voter" | "learner" | "removed";
  /** Recorded for all members when one joins with `--join`. */
  readonly address?: MemberAddress;
}

export interface MemberAddress extends Omit<Member, "id"> {
  /** Set if the member gave it with `--join`. It then overrides `--initial-cluster`. */
  readonly joined: boolean;
}

export const addressOf = (
  { name, peerUrls, clientUrls }: Member,
  joined: boolean,
): MemberAddress => ({ name, peerUrls, clientUrls, joined });

export const hasAddresses = (peers: readonly MemberPeer[]): boolean =>
  peers.some(({ address }) => address !== undefined);

export const findPeer = (peers: readonly MemberPeer[], member: PeerId): MemberPeer | undefined =>
  peers.find(({ id }) => memberOf(id) === member);

/** Name and URLs of the peer's member, from the record or from the `configured` members. */
export function describePeer(
  { id: peer, address }: MemberPeer,
  configured: readonly Member[],
): Member | undefined {
  const id = memberOf(peer);
  const member = configured.find((other) => other.id === id);
  if (address === undefined || (member !== undefined && !address.joined)) return member;
  return { id, name: address.name, peerUrls: address.peerUrls, clientUrls: address.clientUrls };
}

/** Members have ids below this. */
export const MEMBER_IDS: number = 2 ** 48;

/** How often a member can be replaced, so that ids are safe integers. */
export const MOST_REPLACEMENTS = 31;

/** The member whose peer this is. */
export const memberOf = (peer: PeerId): PeerId => (peer % MEMBER_IDS) as PeerId;

/** How many peers the member had before this one. */
export const generationOf = (peer: PeerId): number => Math.floor(peer / MEMBER_IDS);

export const peerOf = (member: PeerId, generation: number): PeerId =>
  PeerId(member + generation * MEMBER_IDS);

/** The peers with which a cluster begins. Numbers of directories are looked up by member. */
export const firstPeers = (
  members: readonly Member[],
  directories?: ReadonlyMap<PeerId, number>,
): readonly MemberPeer[] =>
  members.map(({ id }) => ({ id, directory: directories?.get(id) ?? 0, role: "voter" }));

/** Whether no member has ever been replaced. */
export const areFirst = (peers: readonly MemberPeer[]): boolean =>
  peers.every(({ id, role }) => id < MEMBER_IDS && role === "voter");

/** What is known of `member`, which is one of the group. */
export function peerOfMember(peers: readonly MemberPeer[], member: PeerId): MemberPeer {
  const found = findPeer(peers, member);
  assert(found !== undefined, "every member has or had a peer");
  return found;
}

/** The members that have not been removed. */
export const presentMembers = (
  members: readonly Member[],
  peers: readonly MemberPeer[],
): readonly Member[] =>
  peers.flatMap((peer) => (peer.role === "removed" ? [] : (describePeer(peer, members) ?? [])));

/** The Raft configuration of these peers. */
export const configurationOf = (peers: readonly MemberPeer[]): Configuration => ({
  voters: idsOf(peers, "voter"),
  outgoing: [],
  learners: idsOf(peers, "learner"),
  learnersNext: [],
  autoLeave: false,
});

const idsOf = (peers: readonly MemberPeer[], wanted: MemberPeer["role"]): readonly PeerId[] =>
  peers
    .filter(({ role }) => role === wanted)
    .map(({ id }) => id)
    .sort((a, b) => a - b);

/** The change that replaces a lost directory by the one with this number. */
export function admission({ id }: MemberPeer, directory: number): ConfigurationChange {
  const context = new Uint8Array(4);
  writeU32(directory, context, 0);
  const peer = peerOf(memberOf(id), generationOf(id) + 1);
  return { changes: [{ type: "add_learner", peer }], context };
}

/** Adds the learner `peer`. The context lists all `peers`: a new member knows none of them. */
export const joinChange = (
  peer: PeerId,
  peers: readonly MemberPeer[],
  wire: Wire,
): ConfigurationChange => ({
  changes: [{ type: "add_learner", peer }],
  context: wire.encode(peers.map(peerTuple)),
});

/** The peers after a configuration entry. Undefined if the entry is malformed. */
export function peersAfter(
  peers: readonly MemberPeer[],
  entry: Uint8Array,
  wire: Wire,
): readonly MemberPeer[] | undefined {
  const decoded = decodeConfigurationEntry(entry, wire);
  if (decoded === undefined) return undefined;
  const { changes, context } = decoded.change;
  const [change] = changes;
  if (change === undefined || changes.length > 1) return undefined;
  if (context.length > 4) {
    const listed = wire.decodeWith(context, (value) => expectList(value, readPeer, "peers"));
    return listed.ok ? listed.value : undefined;
  }
  const { type, peer: id } = change;
  if (type === "add_learner" && context.length < 4) return undefined;
  return peers.map((known): MemberPeer => {
    if (memberOf(known.id) !== memberOf(id)) return known;
    switch (type) {
      case "remove":
        return { ...known, id, directory: 0, role: "removed" };
      case "add_learner":
        return { ...known, id, directory: readU32(context, 0), role: "learner" };
      case "add_voter":
        return { ...known, id, directory: known.directory, role: "voter" };
      default:
        return unreachable(type);
    }
  });
}
