/**
 * What the Raft checkers know of each group: all members as they were last seen, over crashes and
 * restarts.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import { eventType, type EventType, type PerRun, perRun } from "../kernel/run-state.ts";
import type { Subject } from "../kernel/violation.ts";
import type { Machine, World } from "../kernel/world.ts";
import { type CheckName, passed, violated } from "./verdict.ts";

/** Mutable, as is everything below: one for each run. */
export interface GroupChecker {
  readonly groups: Map<number, Group>;
}

export interface Group {
  /** 0 for the placement driver. */
  readonly region: number;
  readonly leaders: Map<number, PeerId>;
  /** Maps the `entryKey` of each entry seen to a hash of the entry and of the term before it. */
  readonly entries: Map<number, number>;
  readonly committed: Committed;
  /** Maps the `entryKey` of each configuration entry seen to the configuration in words. */
  readonly configurations: Map<number, string>;
  /** The committed configurations with their indexes, in the order of the log. */
  readonly settled: { readonly index: number; readonly words: string }[];
  readonly members: Map<PeerId, Member>;
  /** The region's range as its most advanced replica knew it; undefined while none has any data. */
  range: Range | undefined;
}

/** Keys from `start` up to `end`, exclusive; an empty one is no bound. */
export interface Range {
  readonly start: Key;
  readonly end: Key;
  /** The version of the region's epoch. */
  readonly version: number;
}

/** The one chain of committed entries: terms from index `first` on. */
export interface Committed {
  first: number;
  readonly terms: number[];
  /** In which term each was first seen committed. */
  readonly seenIn: number[];
}

export interface Member {
  readonly peer: PeerId;
  machine: Machine;
  /** As last seen, in this incarnation of the machine. */
  raft: RaftState | undefined;
  incarnation: number;
  /** Whether its log has been compared up to its last entry: that entry, and the committed part. */
  logIndex: number;
  logTerm: number;
  committedIndex: number;
  /** What it has told others, which a crash must not make untrue. */
  readonly votes: Map<number, PeerId>;
  ackIndex: number;
  /** The term of the leader that `ackIndex` was acknowledged to. */
  ackTerm: number;
  /** The term of the acknowledged entry, or 0 if that entry was not seen. */
  ackEntryTerm: number;
  /** The last acknowledged index that was compared with the leader's log. */
  ackChecked: number;
  /** Greatest persisted values ever seen. */
  term: number;
}

export const groupChecker: PerRun<GroupChecker> = perRun(() => ({ groups: new Map() }));

/** Two integers below 2^32 and 2^21 as one number. */
export const entryKey = (index: number, term: number): number => term * 0x100000000 + index;

export const groupOf = (checker: GroupChecker, region: number): Group =>
  checker.groups.getOrInsertComputed(region, () => ({
    region,
    leaders: new Map(),
    entries: new Map(),
    committed: { first: 0, terms: [], seenIn: [] },
    configurations: new Map(),
    settled: [],
    members: new Map(),
    range: undefined,
  }));

export const memberOf = (group: Group, peer: PeerId, machine: Machine): Member =>
  group.members.getOrInsertComputed(peer, () => ({
    peer,
    machine,
    raft: undefined,
    incarnation: -1,
    logIndex: 0,
    logTerm: 0,
    committedIndex: 0,
    votes: new Map(),
    ackIndex: 0,
    ackTerm: 0,
    ackEntryTerm: 0,
    ackChecked: 0,
    term: 0,
  }));

/** What a violation is about where it shows in these members. */
export const aboutMembers = (group: Group, ...members: readonly Member[]): Subject => ({
  nodes: members.map(({ machine }) => machine.name),
  group: group.region,
});

/** A member's new state. `before` is undefined at the first look since its process started. */
export interface PeerChange {
  readonly world: World;
  readonly group: Group;
  readonly member: Member;
  readonly before: RaftState | undefined;
  readonly raft: RaftState;
}

export const staysLeader = ({ before, raft }: PeerChange): boolean =>
  raft.role === "leader" && before?.role === "leader" && before.term === raft.term;

/** `problem` is the predicate of a sentence about the member; undefined if nothing is wrong. */
export function judge(
  { world, group, member }: Pick<PeerChange, "world" | "group" | "member">,
  check: CheckName,
  problem: string | undefined,
  others: readonly Member[] = [],
): void {
  if (problem === undefined) return passed(world, check);
  violated(
    world,
    check,
    `${nameOf(group, member)} ${problem}`,
    aboutMembers(group, member, ...others),
  );
}

/** The member in words, as in `peer 7 of region 2 on store 3`. */
export function nameOf(group: Group, member: Member): string {
  if (group.region === 0) return member.machine.name;
  return `peer ${member.peer} of region ${group.region} on ${member.machine.name}`;
}

/** The Raft state of a peer of a region or of PD has changed, and was checked. */
export const PEER_CHANGED: EventType<
  [group: Group, member: Member, before: RaftState | undefined, raft: RaftState]
> = eventType();
