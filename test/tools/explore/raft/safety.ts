/**
 * Raft's safety properties, and that of leases. They use none of the engine's quorum arithmetic.
 */
import { LogIndex, type PeerId } from "../../../../engine/base/ids.ts";
import { leaseValid } from "../../../../engine/raft/lease.ts";
import { entryAt, termAt } from "../../../../engine/raft/log.ts";
import { configuration, isLeader } from "../../../../engine/raft/query.ts";
import type { RaftState } from "../../../../engine/raft/state.ts";
import type { Configuration, Entry } from "../../../../engine/raft/types.ts";
import { Violation } from "../search.ts";
import { credited } from "./hibernation.ts";
import { clockOf, type Peer } from "./peer.ts";

/** What the checks remember of a run. A term has one leader, so index and term name an entry. */
export interface History {
  /** The leader of each term. */
  readonly leaders: Readonly<Record<number, PeerId>>;
  readonly lastTerm: number;
  /** The term of each committed entry, and the term in which it was committed. */
  readonly committed: readonly (readonly [term: number, committedIn: number])[];
}

export const NO_HISTORY: History = { leaders: {}, lastTerm: 0, committed: [] };

export const isQuorum = (
  { voters, outgoing }: Configuration,
  has: (peer: PeerId) => boolean,
): boolean =>
  [voters, outgoing].every((set) => set.length === 0 || 2 * set.filter(has).length > set.length);

/** Checks one peer's step from `before` to its state in `peers`, and returns the new history. */
export function checkStep(old: History, before: RaftState, peers: readonly Peer[]): History {
  const { id } = before.config;
  const { raft } = peers[id - 1]!;
  const { term, log } = raft;
  let history = old;
  if (isLeader(raft) && old.leaders[term] !== id) {
    if (term in old.leaders) throw new Violation("election safety", `term ${term} has two leaders`);
    const leaders = { ...old.leaders, [term]: id };
    history = { ...old, leaders, lastTerm: Math.max(old.lastTerm, term) };
  }
  for (let index = 1; index <= raft.commit; index++) {
    const own = termAt(log, index as LogIndex)!;
    if (index > history.committed.length) {
      const isStored = (peer: PeerId): boolean =>
        peers[peer - 1]!.disk.entries[index - 1]?.term === own;
      // The step may also have appended a change, before the commit or after it.
      if (![before, raft].some((one) => isQuorum(configuration(one), isStored)))
        throw new Violation("durability", `peer ${id} commits entry ${index}, which no quorum has`);
      history = { ...history, committed: [...history.committed, [own, term]] };
    } else if (history.committed[index - 1]![0] !== own) {
      throw new Violation("state machine safety", `peer ${id} commits another entry ${index}`);
    }
  }
  if (history !== old) for (const peer of peers) checkCompleteness(history, peer.raft);
  if (log.last !== before.log.last || log.lastTerm !== before.log.lastTerm)
    for (const peer of peers) checkMatching(raft, peer.raft);
  return history;
}

function checkCompleteness({ committed }: History, raft: RaftState): void {
  if (!isLeader(raft)) return;
  const at = committed.findIndex(
    ([term, committedIn], i) =>
      committedIn <= raft.term && termAt(raft.log, LogIndex(i + 1)) !== term,
  );
  if (at >= 0)
    throw new Violation("leader completeness", `leader ${raft.config.id} lacks entry ${at + 1}`);
}

const isSame = (a: Entry, b: Entry): boolean =>
  a.term === b.term && (a.data === b.data || Buffer.compare(a.data, b.data) === 0);

function checkMatching(a: RaftState, b: RaftState): void {
  let mustMatch = false;
  for (let index = Math.min(a.log.last, b.log.last); index > 0; index--) {
    const ours = entryAt(a.log, index as LogIndex);
    const theirs = entryAt(b.log, index as LogIndex);
    mustMatch ||= ours.term === theirs.term;
    if (mustMatch && !isSame(ours, theirs))
      throw new Violation("log matching", `${a.config.id} and ${b.config.id} differ at ${index}`);
  }
}

/** Whether the peer would serve a read without asking the others. */
export function hasLease(peer: Peer, timeMs: number): boolean {
  const nowMs = clockOf(peer.raft.config.id, timeMs);
  return isLeader(peer.raft) && leaseValid(credited(peer, nowMs), nowMs);
}

/** A leader with a lease has no successor, and knows every commit. */
export function checkLease({ lastTerm, committed }: History, peer: Peer, timeMs: number): void {
  const { term, commit, config } = peer.raft;
  if ((term < lastTerm || commit < committed.length) && hasLease(peer, timeMs))
    throw new Violation("leases", `peer ${config.id} of term ${term} would serve a stale read`);
}
