/**
 * Feeds a replica's Raft group and does what it answers. All ways into a group lead through
 * `drive`.
 */
import { assert, unreachable } from "../base/assert.ts";
import { nextIndex, type PeerId, type Term } from "../base/ids.ts";
import { NONE } from "../base/lists.ts";
import { keepingPromises } from "../raft/promise.ts";
import { leaseTime } from "../raft/query.ts";
import { withRejection } from "../raft/rejections.ts";
import type { RaftState } from "../raft/state.ts";
import { step, stepDraft } from "../raft/step.ts";
import type { RaftEffect, RaftInput } from "../raft/types.ts";
import { applyEntries } from "./apply.ts";
import { ignoresInput } from "./detached.ts";
import { sendMessage } from "./envelope.ts";
import { dropProposal, noteProposed, type Proposal } from "./propose.ts";
import { dropReads, noteReadIndex, serveReads } from "./reads.ts";
import { stageRecord } from "./records.ts";
import { type Replica, regionId, withRaft } from "./replica.ts";
import { install } from "./restore-snapshot.ts";
import { startSending } from "./snapshot/send.ts";
import { noteProblem, type Turn } from "./turn.ts";
import { slice } from "../raft/log.ts";
import { prepareForWrites, wakeForEntries, wakeForInput } from "./wake.ts";
import { inconsistency } from "../base/problems.ts";

/**
 * Steps the group with `input` and with everything that follows from it at once. `proposals` are
 * the calls behind a `propose` input. Returns the replica, or undefined where applying an entry
 * has destroyed it; either way the registry is up to date.
 */
export function drive(
  turn: Turn,
  replica: Replica,
  input: RaftInput,
  proposals: readonly Proposal[] = NONE,
): Replica | undefined {
  if (ignoresInput(replica, input)) {
    turn.replicas.put(replica);
    return replica;
  }
  // Effects of one step are done before the next step is taken: what they ask to be written, and
  // what they send, keeps its order.
  const inputs: RaftInput[] = [input];
  let current: Replica | undefined =
    proposals.length > 0 && proposals[0]!.source !== undefined
      ? prepareForWrites(turn, replica, proposals.length)
      : wakeForInput(turn, replica, input);
  const nowMs = turn.now.monotonicMs;
  const leaseNowMs = leaseTime(turn.now, replica.raft.config);
  let draft: RaftState | undefined;
  for (let i = 0; i < inputs.length && current !== undefined; i++) {
    let effects: readonly RaftEffect[];
    // Later steps change the state that the first has made, unless an effect has stored it.
    if (current.raft === draft && turn.replicas.get(regionId(current))?.raft !== draft) {
      effects = stepDraft(draft, nowMs, inputs[i]!, leaseNowMs);
    } else {
      const raft = keepingPromises(current.raft, turn.promises);
      const next = step(raft, nowMs, inputs[i]!, leaseNowMs);
      if (next.state !== current.raft) current = withRaft(current, (draft = next.state));
      ({ effects } = next);
    }
    for (let at = 0; at < effects.length && current !== undefined; at++)
      current = perform(turn, current, effects[at]!, inputs, proposals);
  }
  if (current !== undefined) {
    current = wakeForEntries(turn, replica, serveReads(turn, current));
    turn.replicas.put(current);
  }
  return current;
}

/** Has `replica` propose these entries. Each caller gets its answer, whatever becomes of them. */
export const propose = (
  turn: Turn,
  replica: Replica,
  proposals: readonly Proposal[],
): Replica | undefined =>
  drive(turn, replica, { type: "propose", commands: proposals.map(({ data }) => data) }, proposals);

/** Tries again to apply entries that waited for the disk or a merge. False if there are none. */
export function resumeApply(turn: Turn, replica: Replica): boolean {
  const { raft, applied, damaged } = replica;
  if (raft.handedOut <= applied || damaged !== undefined) return false;
  const entries = slice(raft.log, nextIndex(applied), raft.handedOut);
  const inputs: RaftInput[] = [];
  let current = perform(turn, replica, { type: "apply", entries }, inputs, []);
  for (const input of inputs) {
    if (current !== undefined) current = drive(turn, current, input);
  }
  return true;
}

function perform(
  turn: Turn,
  replica: Replica,
  effect: RaftEffect,
  inputs: RaftInput[],
  proposals: readonly Proposal[],
): Replica | undefined {
  switch (effect.type) {
    case "send":
      sendMessage(turn, replica, effect.to, effect.message);
      return replica;
    case "persist":
      persist(turn, replica, effect);
      return replica;
    case "restore":
      return install(turn, replica, effect, inputs);
    case "apply": {
      assert(
        (effect.entries.at(-1)?.index ?? 0) <= replica.raft.commit,
        "only committed entries are applied",
      );
      const applied = applyEntries(turn, replica, effect.entries);
      if (applied === undefined) return applied;
      // A merge with a damaged source or an ingest entry without its tables can end a page: Raft
      // must not hand out the next one.
      if (applied.damaged !== undefined && applied.applied === effect.entries.at(-1)?.index) {
        inputs.push({ type: "request_snapshot" });
      }
      inputs.push({ type: "applied", index: applied.applied });
      // Regions that a split makes are not heard of on stores that have not applied it yet.
      if (applied.region !== replica.region || applied.merge !== replica.merge) {
        inputs.push({ type: "broadcast_commit" });
      }
      if (applied.damaged !== undefined) inputs.push({ type: "request_snapshot" });
      return applied;
    }
    case "send_snapshot": {
      const sent = startSending(turn, replica, effect.to, effect.atLeast);
      inputs.push(...sent.inputs);
      return sent.replica;
    }
    case "read_ready":
      return noteReadIndex(turn, replica, effect);
    case "read_dropped":
      return dropReads(turn, replica, effect.ticket);
    case "contradiction": {
      const cause = `peer ${effect.peer}: ${effect.cause}`;
      noteProblem(turn, inconsistency(`region ${replica.region.id}`, cause));
      return replica;
    }
    case "rejected":
      turn.rejections = withRejection(turn.rejections, replica.region.id, effect, turn);
      return replica;
    case "proposed":
      return noteProposed(replica, proposals, effect.first, effect.term);
    case "proposal_dropped":
      dropProposal(turn, replica, proposals, effect.reason);
      return replica;
    case "status":
      noteStatus(turn, replica, effect.role, effect.term);
      return replica;
    default:
      return unreachable(effect);
  }
}

function persist(
  turn: Turn,
  replica: Replica,
  effect: Extract<RaftEffect, { type: "persist" }>,
): void {
  const region = regionId(replica);
  stageRecord(turn, {
    type: "append",
    region,
    hardState: effect.hardState,
    entries: effect.entries,
  });
  turn.persisting.push({ region, peer: replica.peer.id as PeerId, ticket: effect.ticket });
}

function noteStatus(turn: Turn, replica: Replica, role: string, term: Term): void {
  turn.events.push({ type: "role_changed", region: regionId(replica) });
  turn.effects.push({
    type: "log",
    level: "info",
    message: "raft role changed",
    fields: { region: replica.region.id, peer: replica.peer.id, role, term },
  });
}
