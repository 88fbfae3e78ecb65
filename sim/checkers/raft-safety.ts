/**
 * The safety properties of Raft (paper, figure 3), and the rules that lead to them. A broken rule
 * is far more frequent than its harm, which takes further elections.
 */
import type { LogIndex } from "../../engine/base/ids.ts";
import { inForce, isVoter } from "../../engine/raft/configuration.ts";
import { entryAt, termAt } from "../../engine/raft/log.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import type { Entry } from "../../engine/raft/types.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { inWords } from "./configurations.ts";
import { entryKey, judge, type Member, nameOf, type PeerChange, staysLeader } from "./group.ts";
import { passed } from "./verdict.ts";
import { isAtAppliedSplit } from "./durability/acknowledged.ts";

/** Entries remembered of a group; the older half is forgotten above that. */
const MOST_ENTRIES = 20_000;

/**
 * What never goes back while a process lives (term, commit, applied), the one vote of a term, and
 * the order of progress: applied, committed, in the log; nothing is applied that is not durable.
 */
export function checkMonotone(change: PeerChange): void {
  const { before, raft } = change;
  const problem = ordered(raft) ?? (before && forward(before, raft));
  judge(change, "monotone state", problem && `has a wrong state: ${problem}`);
}

function ordered(raft: RaftState): string | undefined {
  if (raft.log.lastTerm > raft.term)
    return `last log term ${raft.log.lastTerm} > term ${raft.term}`;
  if (raft.applied > raft.commit) return `applied ${raft.applied} > committed ${raft.commit}`;
  if (raft.commit > raft.log.last) return `committed ${raft.commit} > last ${raft.log.last}`;
  // A snapshot becomes the state at once, and is durable later; only entries have to be durable
  // first.
  if (raft.applied > Math.max(raft.durable, raft.restoring?.index ?? 0)) {
    return `applied ${raft.applied} > durable ${raft.durable}`;
  }
  if (raft.durable > raft.log.last) return `durable ${raft.durable} > last ${raft.log.last}`;
  return undefined;
}

function forward(before: RaftState, raft: RaftState): string | undefined {
  if (raft.term < before.term) return `term ${before.term} becomes ${raft.term}`;
  if (raft.term === before.term && before.vote !== 0 && raft.vote !== before.vote) {
    return `the vote for ${before.vote} in term ${raft.term} becomes one for ${raft.vote}`;
  }
  if (raft.commit < before.commit) return `commit ${before.commit} becomes ${raft.commit}`;
  if (raft.applied < before.applied) return `applied ${before.applied} becomes ${raft.applied}`;
  const a = before.durableHardState;
  const b = raft.durableHardState;
  if (b.term < a.term) return `the durable term ${a.term} becomes ${b.term}`;
  if (b.commit < a.commit) return `the durable commit ${a.commit} becomes ${b.commit}`;
  return undefined;
}

/** At most one leader in a term, and it holds every entry that was committed in an earlier one. */
export function checkElection(change: PeerChange): void {
  const { world, group, member, raft } = change;
  if (raft.role !== "leader" || staysLeader(change)) return;
  const other = group.leaders.get(raft.term) ?? member.peer;
  if (other !== member.peer) {
    const first = group.members.get(other);
    const name = first === undefined ? `peer ${other}` : nameOf(group, first);
    return judge(
      change,
      "election safety",
      `leads in term ${raft.term}, in which ${name} leads`,
      first && [first],
    );
  }
  passed(world, "election safety");
  group.leaders.set(raft.term, member.peer);
  const what = group.region === 0 ? "the placement driver" : `region ${group.region}`;
  narrateNow(world, "leader", `${member.machine.name} leads ${what} in term ${raft.term}`);

  const { committed } = group;
  const at = committed.seenIn.findLastIndex((term) => term < raft.term);
  if (at < 0) return;
  const [index, known] = [committed.first + at, committed.terms[at]!];
  const term = termAt(raft.log, index as LogIndex);
  if (index <= raft.log.base || term === known) return passed(world, "leader completeness");
  const problem =
    `leads in term ${raft.term} without the committed entry ${index} ` +
    `of term ${known}: it has ${term === undefined ? "nothing" : `term ${term}`} there`;
  judge(change, "leader completeness", problem, holdersOf(change, index, known));
}

/**
 * Entries of equal index and term are equal, and so are all before them. Each entry is compared
 * once on each member, with the term of the one before it; the rest follows by induction.
 */
export function checkLog(change: PeerChange): void {
  const { world, group, member, before } = change;
  const { log } = change.raft;
  if (before?.log === log) return;
  const unchanged = termAt(log, member.logIndex as LogIndex) === member.logTerm;
  const from = Math.max(unchanged ? member.logIndex + 1 : 0, log.base + 1);
  let previousTerm = from <= log.last ? (termAt(log, (from - 1) as LogIndex) ?? 0) : 0;
  for (let index = from; index <= log.last; index++) {
    const entry = entryAt(log, index as LogIndex);
    const key = entryKey(index, entry.term);
    const hash = hashOf(entry, previousTerm);
    if ((group.entries.get(key) ?? hash) !== hash) {
      const problem = `holds entry ${index} of term ${entry.term} with other contents, or another predecessor, than another peer`;
      return judge(change, "log matching", problem, holdersOf(change, index, entry.term));
    }
    group.entries.set(key, hash);
    previousTerm = entry.term;
  }
  passed(world, "log matching", Math.max(0, log.last - from + 1));
  member.logIndex = log.last;
  member.logTerm = termAt(log, log.last) ?? 0;
  if (group.entries.size <= MOST_ENTRIES) return;
  for (const key of [...group.entries.keys()].slice(0, MOST_ENTRIES / 2)) group.entries.delete(key);
}

function hashOf(entry: Entry, previousTerm: number): number {
  const { data } = entry;
  let hash = Math.imul(previousTerm ^ 0x9e3779b9, 0x85ebca6b) ^ (entry.type === "normal" ? 1 : 2);
  for (let i = 0; i < data.length; i++) {
    hash = Math.imul(hash ^ (data[i] as number), 0x01000193);
  }
  return hash ^ data.length;
}

/** There is one chain of committed entries. With log matching, comparing terms compares entries. */
export function checkCommitted(change: PeerChange): void {
  const { world, group, member, before, raft } = change;
  if (before?.commit === raft.commit) return;
  const { committed } = group;
  const from = Math.max(member.committedIndex + 1, raft.log.base);
  for (let index = from; index <= raft.commit; index++) {
    const term = termAt(raft.log, index as LogIndex);
    if (term === undefined) continue;
    if (committed.terms.length === 0) committed.first = index;
    const at = index - committed.first;
    const known = committed.terms[at] ?? term;
    if (known !== term) {
      const problem = `has committed entry ${index} of term ${term}; entry ${index} was committed with term ${known}`;
      return judge(change, "state machine safety", problem, holdersOf(change, index, known));
    }
    if (at !== committed.terms.length) continue;
    committed.terms.push(term);
    committed.seenIn.push(raft.term);
  }
  passed(world, "state machine safety", Math.max(0, raft.commit - from + 1));
  member.committedIndex = raft.commit;
}

/** A leader counts replicas only for entries of its own term (section 5.4.2 and figure 8). */
export function checkOwnTerm(change: PeerChange): void {
  const { before, raft } = change;
  // Only the new regions of a split can tell such a leader of a commit.
  if (!staysLeader(change) || before?.commit === raft.commit) return;
  const term = termAt(raft.log, raft.commit) ?? raft.term;
  if (term === raft.term || isAtAppliedSplit(change.world, change.group.region, raft))
    return passed(change.world, "own-term commits");
  const problem = `leads in term ${raft.term} and commits up to entry ${raft.commit} of term ${term}, which a later leader may not have`;
  judge(change, "own-term commits", problem);
}

/**
 * A leader appends a configuration only when the one before it is committed, and an entry of its
 * own term as well (thesis, section 4.1, with its correction of 2015).
 */
export function checkChange(change: PeerChange): void {
  const { before, raft } = change;
  if (before === undefined || before.history === raft.history || !staysLeader(change)) return;
  const { commit, history, term, termStart } = raft;
  for (const [i, { index }] of history.entries()) {
    if (index <= before.log.last) continue;
    const previous = history[i - 1]?.index ?? 0;
    const problem =
      commit < termStart
        ? `has committed nothing of term ${term}, which began with entry ${termStart}`
        : commit < previous
          ? `has not committed the change before it, entry ${previous}`
          : undefined;
    judge(
      change,
      "one change at a time",
      problem && `changes its members by entry ${index}, and ${problem}`,
    );
  }
}

/**
 * Only a voter campaigns, or a member whose removal is not known to be committed: it may be the
 * only one to have that entry (thesis, section 4.2.2). A learner waits ten election timeouts.
 */
export function checkCandidate(change: PeerChange): void {
  const { member, before, raft } = change;
  if (raft.role !== "candidate" && raft.role !== "pre_candidate") return;
  if (before?.role === raft.role && before.term === raft.term) return;
  const { index, configuration } = inForce(raft.history);
  const possible = raft.history.slice(index > raft.commit ? -2 : -1);
  const waitedMs = raft.electionAtMs - Math.max(raft.heardMs, raft.quietUntilMs);
  const isLate =
    configuration.learners.includes(member.peer) && waitedMs >= 10 * raft.config.electionMs;
  if (isLate || possible.some((one) => isVoter(one.configuration, member.peer)))
    return passed(change.world, "candidates");
  judge(
    change,
    "candidates",
    `campaigns in term ${raft.term} but is not a voter: ${inWords(configuration)}`,
  );
}

/** The other members that have this entry. */
const holdersOf = ({ group, member }: PeerChange, index: number, term: number): Member[] =>
  [...group.members.values()].filter(
    ({ peer, raft }) =>
      peer !== member.peer && raft && termAt(raft.log, index as LogIndex) === term,
  );
