/**
 * Membership changes (thesis, chapter 4). One change runs at a time, and takes effect as soon as it
 * is in the log. A change of several peers goes through a joint configuration.
 */
import type { LogIndex, PeerId } from "../base/ids.ts";
import type { Draft } from "./state.ts";
import type { Turn } from "./turn.ts";
import type { Configuration, ConfigurationChange } from "./types.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { createWire } from "../base/wire.ts";
import { encodeConfigurationEntry } from "./codec.ts";
import { changed, inForce, isJoint, isVoter } from "./configuration.ts";
import { sendStamp } from "./lease.ts";
import { hasLostData, type Progress } from "./progress.ts";
import { quorumValue } from "./quorum.ts";
import { NOBODY, becomeFollower } from "./roles.ts";
import { send } from "./turn.ts";
import { appendOwn } from "./writing.ts";

/** The change that ends a joint configuration. */
const LEAVE: ConfigurationChange = { changes: [], context: EMPTY_BYTES };

export function onProposeChange(turn: Turn, change: ConfigurationChange): void {
  const { draft, effects } = turn;
  const current = inForce(draft.history);
  if (draft.role !== "leader") {
    effects.push({ type: "proposal_dropped", reason: "not_leader" });
  } else if (draft.transfer !== undefined) {
    effects.push({ type: "proposal_dropped", reason: "transferring" });
  } else if (draft.commit < draft.termStart || draft.applied < current.index) {
    // The previous change must be committed, and so must an entry of this leader's term (the 2015
    // correction to section 4.1). It must also be applied, so that the state machine can validate
    // the next change against its own state.
    effects.push({ type: "proposal_dropped", reason: "change_in_progress" });
  } else {
    const next = changed(current.configuration, change);
    if (next === undefined) effects.push({ type: "proposal_dropped", reason: "invalid_change" });
    else if (!canCommit(draft, next)) {
      effects.push({ type: "proposal_dropped", reason: "quorum_behind" });
    } else if (!isQuorumActive(turn, next)) {
      effects.push({ type: "proposal_dropped", reason: "quorum_silent" });
    } else if (!someVoterHasData(turn, next)) {
      effects.push({ type: "proposal_dropped", reason: "voters_lacking" });
    } else propose(turn, change, next);
  }
}

/**
 * True if a quorum of `next` can catch up from the log. A change takes effect when it is appended,
 * so a quorum that needs a snapshot to acknowledge it could wait forever: snapshots hold applied
 * state, which does not list the new peers yet.
 */
function canCommit(draft: Draft, next: Configuration): boolean {
  const { config, durable, log, peers } = draft;
  const reached = quorumValue(next, (voter) => {
    if (voter === config.id) return durable;
    return peers.find(({ peer }) => peer === voter)?.matched ?? 0;
  });
  return reached >= log.base;
}

/**
 * True if a quorum of `next` was heard from within an election timeout. The proposer's information
 * is older than the leader's. If a learner fails just before it becomes the second voter, the group
 * can never commit again, not even its removal. A new peer counts as active.
 */
function isQuorumActive({ draft, now }: Turn, next: Configuration): boolean {
  const { config, peers } = draft;
  const heardMs = quorumValue(next, (voter) => {
    if (voter === config.id) return now;
    return peers.find(({ peer }) => peer === voter)?.heardMs ?? now;
  });
  return now - heardMs < config.electionMs;
}

/**
 * True if some voter of `next` has not lost its data. Only a leader sends snapshots, so a group
 * whose voters have all lost theirs is unavailable until a learner is promoted
 * (`promoteIntactLearner`).
 */
function someVoterHasData({ draft, now }: Turn, next: Configuration): boolean {
  const { config, dataLost, peers } = draft;
  const hasData = (voter: PeerId): boolean => {
    if (voter === config.id) return !dataLost;
    const known = peers.find(({ peer }) => peer === voter);
    return known === undefined || !hasLostData(known, now, config.electionMs);
  };
  return next.voters.some(hasData);
}

function propose(turn: Turn, change: ConfigurationChange, configuration: Configuration): void {
  const first = appendChange(turn, change, configuration);
  turn.effects.push({ type: "proposed", first, term: turn.draft.term });
}

function appendChange(
  turn: Turn,
  change: ConfigurationChange,
  configuration: Configuration,
): LogIndex {
  const data = encodeConfigurationEntry({ change, configuration }, createWire());
  return appendOwn(turn, "configuration", [data]);
}

/** True if the last change and an entry of this leader's term are both committed. */
const isChangeCommitted = ({ commit, history, termStart }: Draft): boolean =>
  commit >= inForce(history).index && commit >= termStart;

/**
 * If the leader and all active voters have lost their data, promotes a learner that has it, after
 * leaving any joint configuration. The driver cannot propose this: it applies nothing, so it no
 * longer knows the configuration.
 */
export function promoteIntactLearner(turn: Turn): void {
  const { draft, now } = turn;
  if (!draft.dataLost || draft.transfer !== undefined || !isChangeCommitted(draft)) return;
  const { electionMs } = draft.config;
  const { configuration } = inForce(draft.history);
  const hasData = (peer: Progress): boolean =>
    now - peer.heardMs < electionMs && !hasLostData(peer, now, electionMs);
  const withData = draft.peers.filter(hasData);
  if (withData.some(({ peer }) => isVoter(configuration, peer))) return;
  const successor = withData.find(({ matched }) => matched >= draft.commit);
  if (successor === undefined) return;
  const change: ConfigurationChange = isJoint(configuration)
    ? LEAVE
    : { changes: [{ type: "add_voter", peer: successor.peer }], context: EMPTY_BYTES };
  const next = changed(configuration, change);
  if (next !== undefined && canCommit(draft, next) && isQuorumActive(turn, next)) {
    appendChange(turn, change, next);
  }
}

/**
 * Leaves a committed joint configuration with `autoLeave`, once an incoming voter has its data.
 * Until then an outgoing voter may have to lead and send a snapshot. Returns true if it left.
 */
export function leaveJoint(turn: Turn): boolean {
  const { draft } = turn;
  const { configuration } = inForce(draft.history);
  if (!isJoint(configuration) || !configuration.autoLeave || !isChangeCommitted(draft))
    return false;
  const next = changed(configuration, LEAVE);
  if (next === undefined || !someVoterHasData(turn, next)) return false;
  appendChange(turn, LEAVE, next);
  return true;
}

/**
 * A leader that is no voter leads until that change (section 4.2.2) and an entry of its term are
 * committed. Then it tells the most up-to-date voter to campaign at once. Returns true if it did.
 */
export function resignIfRemoved(turn: Turn): boolean {
  const { draft } = turn;
  const { index, configuration } = inForce(draft.history);
  if (draft.commit < index || isVoter(configuration, draft.config.id)) return false;
  if (draft.commit < draft.termStart) return false;
  const successor = successorOf(turn, configuration);
  const { term } = draft;
  const sentAt = sendStamp(draft, turn.now);
  if (successor !== NOBODY) send(turn, successor, { type: "timeout_now", term, sentAt });
  becomeFollower(turn, term, NOBODY);
  return true;
}

/**
 * The voters that have the committed entries are a quorum. The one that was sent the most will
 * have the longest log among them, and so gets their votes.
 */
function successorOf(turn: Turn, configuration: Configuration): PeerId {
  const { peers, commit } = turn.draft;
  let successor = NOBODY;
  let best = 0;
  for (const { peer, matched, next } of peers) {
    if (matched < commit || !configuration.voters.includes(peer)) continue;
    if (next > best) [successor, best] = [peer, next];
  }
  return successor;
}
