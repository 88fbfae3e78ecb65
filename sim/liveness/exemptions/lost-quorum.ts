/**
 * Proves a lost quorum: no remaining voter can win under its own configuration. A configuration
 * applies once it is in the log, so voters may be stuck in an uncommitted one, and they reject
 * candidates that lack it.
 */
import type { PeerId } from "../../../engine/base/ids.ts";
import { inForce, isVoter, type Placed } from "../../../engine/raft/configuration.ts";
import { quorumValue } from "../../../engine/raft/quorum.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { Configuration } from "../../../engine/raft/types.ts";
import type { Group } from "../../checkers/group.ts";
import type { World } from "../../kernel/world.ts";
import { type Gone, goneFrom, describeGone } from "./gone.ts";
import { unbornOf } from "./never-created.ts";

/** The proof in words; undefined where there is none. `isLost`: whether another region is. */
export function lostQuorum(
  world: World,
  group: Group,
  isLost: (region: number) => boolean,
): string | undefined {
  const committed = committedConfiguration(group);
  if (committed === undefined) return undefined;
  const gone = new Map([...unbornOf(world, group, isLost), ...goneFrom(world, group)]);
  /** The peer with the most up-to-date log. */
  let foremost: RaftState | undefined;
  for (const { raft, peer } of group.members.values()) {
    if (raft === undefined || gone.has(peer)) continue;
    const { index, configuration } = inForce(raft.history);
    // A removed peer cannot win: it lacks the entry that removed it.
    if (index <= lastCommitted(group) && !isVoter(committed, peer)) continue;
    const votes = (voter: PeerId): boolean =>
      !gone.has(voter) && !isAhead(group.members.get(voter)?.raft, raft);
    if (hasQuorum(configuration, votes)) return undefined;
    if (!isAhead(foremost, raft)) foremost = raft;
  }
  if (foremost === undefined && hasQuorum(committed, (peer) => !gone.has(peer))) return undefined;
  const latest = foremost === undefined ? committed : inForce(foremost.history).configuration;
  const voters = [...new Set([...latest.voters, ...latest.outgoing])];
  const missed = voters.filter((peer) => gone.has(peer));
  const name = group.region === 0 ? "the placement driver" : `region ${group.region}`;
  const count = `${missed.length} of its ${voters.length} voters`;
  const which = describeGone(gone, missed);
  return `${name} has lost its quorum: ${count} are gone, ${which}${lostEntry(group, gone)}`;
}

/** Describes the last committed entry if no remaining peer has it. */
function lostEntry(group: Group, gone: Gone): string {
  const { terms } = group.committed;
  const index = lastCommitted(group);
  const kept = [...group.members.values()].some(
    ({ peer, raft }) => !gone.has(peer) && (raft?.log.last ?? 0) >= index,
  );
  if (kept || terms.length === 0) return "";
  return `; entry ${index} of term ${terms.at(-1)} was committed, and no remaining peer has it`;
}

/** True if the matching voters form a quorum. */
const hasQuorum = (configuration: Configuration, votes: (voter: PeerId) => boolean): boolean =>
  quorumValue(configuration, (voter) => (votes(voter) ? 1 : 0)) > 0;

/** Whether the voter's log is better than the candidate's, so that it refuses its vote. */
const isAhead = (voter: RaftState | undefined, candidate: RaftState): boolean =>
  voter !== undefined &&
  (voter.log.lastTerm === candidate.log.lastTerm
    ? voter.log.last > candidate.log.last
    : voter.log.lastTerm > candidate.log.lastTerm);

/** The last one that is committed, or the only one that there has been. */
export function committedConfiguration(group: Group): Configuration | undefined {
  const commit = lastCommitted(group);
  let latest: Placed | undefined;
  for (const { raft } of group.members.values()) {
    for (const placed of raft?.history ?? []) {
      if (placed.index <= commit && placed.index >= (latest?.index ?? 0)) latest = placed;
    }
  }
  return latest?.configuration;
}

const lastCommitted = ({ committed: { first, terms } }: Group): number => first + terms.length - 1;
