/** A Raft peer acts on a valid message of its term. A timeout would hide it if it did not. */
import type { RegionId } from "../../../engine/base/ids.ts";
import { entryAt, termAt } from "../../../engine/raft/log.ts";
import type { Progress } from "../../../engine/raft/progress.ts";
import type { Entry, RaftMessage } from "../../../engine/raft/types.ts";
import { ingestionIn } from "../../../engine/region/ingest.ts";
import { isSameIngestion, waitingTables } from "../../../engine/storage/lsm/staged.ts";
import {
  type Step,
  type PeerStep,
  type Problem,
  verify,
  replicaIn,
  unjudged,
  SEVERAL_INPUTS,
} from "../published-step.ts";

type Message<Type> = Extract<RaftMessage, { type: Type }>;

export function checkInputIsHandled(peer: PeerStep): void {
  const { step, region, before, after } = peer;
  if (before.term !== after.term) return;
  const isAlone = step.inputs.length === 1;
  if (isAlone && step.inputs[0]!.type === "tick" && after.role === "leader")
    return verify(step, "stalled work", handOverProblem(peer), region);
  for (const input of step.inputs) {
    if (input.type !== "received" || input.message.type !== "raft" || !("region" in input.message))
      continue;
    const { from, to, message } = input.message;
    if (to !== after.config.id || message.term !== after.term || before.role !== after.role)
      continue;
    if (!isAlone && !(hasLastingEffect(message) && hasReachedRaft(peer, from))) {
      unjudged(step, "stalled work", SEVERAL_INPUTS);
      continue;
    }
    const judge = after.role === "leader" ? leaderProblem : followerProblem;
    const problem = judge(peer, from, message);
    verify(
      step,
      "stalled work",
      problem && `${problem} after a ${message.type} from peer ${from}`,
      region,
    );
  }
}

/** No other input of the step can undo what these must do. */
const hasLastingEffect = (message: RaftMessage): boolean =>
  message.type === "append_response"
    ? !message.rejected
    : message.type !== "timeout_now" &&
      message.type !== "snapshot" &&
      message.type !== "snapshot_request";

/** A store drops messages if its disk is full or has failed, and those of a removed peer. */
function hasReachedRaft({ step, region, before, after }: PeerStep, from: number): boolean {
  if (before.restoring !== after.restoring || before.dataLost !== after.dataLost) return false;
  return [step.before, step.after].every(
    (state) =>
      "replicas" in state &&
      state.disk.failure === undefined &&
      state.disk.freeBytes >= state.config.throttle.reserveBytes &&
      replicaIn(state, region)?.region.peers.some(({ id }) => id === from) === true,
  );
}

function followerProblem(
  { step, region, before, after }: PeerStep,
  from: number,
  message: RaftMessage,
): Problem {
  if (before.leader !== from) return undefined;
  switch (message.type) {
    case "timeout_now": {
      const isVoter = after.history.at(-1)!.configuration.voters.includes(after.config.id);
      const isFree =
        after.restoring === undefined && step.nowMs >= after.quietUntilMs + after.extraPromiseMs;
      return isVoter && isFree && message.sentAt >= before.heardSentAt
        ? "does not campaign"
        : undefined;
    }
    case "heartbeat_request":
      // A log that ends in an earlier term may be an older copy. The next append commits it.
      return before.log.lastTerm === message.term && after.commit < message.commit
        ? "does not advance its commit index"
        : undefined;
    case "append_request": {
      const { previousIndex, previousTerm, entries } = message;
      const waiting = entries.findIndex((entry) => lacksTables(step, region, entry));
      const last = entries[(waiting < 0 ? entries.length : waiting) - 1];
      if (last === undefined || last.index <= after.commit) return undefined;
      const matches =
        previousIndex <= before.commit || termAt(before.log, previousIndex) === previousTerm;
      if (matches && termAt(after.log, last.index) !== last.term)
        return "does not append matching entries";
      return step.inputs.length === 1 &&
        termAt(before.log, last.index) === last.term &&
        after.log !== before.log
        ? "rewrites matching entries"
        : undefined;
    }
    case "snapshot": {
      const { index } = message.metadata;
      const isNeeded = after.commit < index || (after.dataLost && index >= after.applied);
      return isNeeded && after.restoring === undefined
        ? "does not install a complete snapshot"
        : undefined;
    }
    case "read_index_response":
      return [before, after].every(({ reads }) =>
        reads.forwarded.some(({ number }) => number === message.ticket),
      )
        ? "keeps a read waiting"
        : undefined;
    default:
      return undefined;
  }
}

function leaderProblem(peer: PeerStep, from: number, message: RaftMessage): Problem {
  const { step, before, after } = peer;
  const old = before.peers.find((one) => one.peer === from);
  const progress = after.peers.find((one) => one.peer === from);
  if (old === undefined || progress === undefined) return undefined;
  if (message.type === "snapshot_request")
    return progress.dataLostMs < step.nowMs ? "does not note the loss of data" : undefined;
  if (message.type !== "append_response" && message.type !== "heartbeat_response") return undefined;
  if (progress.heardMs < step.nowMs) return "does not note the contact";
  if (progress.echoedMs < message.sentAt && message.sentAt <= step.nowMs)
    return "does not renew its lease";
  if (message.type === "append_response" && !message.rejected && progress.matched < message.index)
    return "does not raise its match index";
  if (step.inputs.length > 1) return undefined;
  if (message.type === "append_response") return responseProblem(peer, old, progress, message);
  const lags =
    old.state !== "snapshot" && old.matched < before.log.last && old.next > before.log.base;
  if (lags) return sends(step, from, "append_request") ? undefined : "does not probe a lagging log";
  const isCurrent = old.state === "replicate" && old.matched === after.log.last;
  return isCurrent && sends(step, from, "append_request") ? "probes a complete log" : undefined;
}

function responseProblem(
  peer: PeerStep,
  old: Progress,
  progress: Progress,
  { index, rejected, hintIndex }: Message<"append_response">,
): Problem {
  const { step, before, after } = peer;
  if (rejected) {
    const isCurrent =
      index > old.matched &&
      (old.state === "replicate" || (old.state === "probe" && index === old.next - 1));
    if (!isCurrent)
      return progress.next < old.next ? "lowers its next index for an old probe" : undefined;
    const limit = Math.max(old.matched + 1, Math.min(index, hintIndex + 1));
    return progress.next > limit && !after.dataLost ? "does not lower its next index" : undefined;
  }
  if (progress.state === "snapshot" && !needsSnapshot(peer, progress, index))
    return "still waits for a snapshot";
  const isReady = after.transfer?.to === old.peer && index === before.log.last;
  return isReady && !sends(step, old.peer, "timeout_now")
    ? "does not complete its transfer"
    : undefined;
}

/** At a heartbeat, a leader without data transfers to a live voter that has its own. */
function handOverProblem({ step: { nowMs }, before, after }: PeerStep): Problem {
  if (
    !before.dataLost ||
    before.heartbeatAtMs === after.heartbeatAtMs ||
    nowMs < before.heartbeatAtMs
  )
    return undefined;
  if ((before.transfer ?? after.transfer) !== undefined) return undefined;
  const { voters } = before.history.at(-1)!.configuration;
  const sinceMs = nowMs - after.config.electionMs;
  const successor = before.peers.find(
    ({ peer, heardMs, echoedMs, dataLostMs }) =>
      voters.includes(peer) && Math.min(heardMs, echoedMs) > sinceMs && dataLostMs < sinceMs,
  );
  return successor && `leads without data although peer ${successor.peer} could`;
}

const sends = ({ effects }: Step, to: number, type: RaftMessage["type"]): boolean =>
  effects.some(
    (effect) =>
      effect.type === "send" &&
      effect.message.type === "raft" &&
      effect.message.to === to &&
      effect.message.message.type === type,
  );

/** A log that ends at `index` lacks a truncated entry, or an ingestion whose tables are gone. */
function needsSnapshot(
  { step, region, after: { log, commit } }: PeerStep,
  { pendingSnapshot: needed }: Progress,
  index: number,
): boolean {
  if (index < log.base) return true;
  return index < needed && needed <= commit && lacksTables(step, region, entryAt(log, needed));
}

/** A follower appends an ingest entry only when it has staged the tables. */
function lacksTables({ world, before }: Step, region: number, entry: Entry): boolean {
  const tables = ingestionIn(region as RegionId, entry, world.wire);
  return (
    tables !== undefined &&
    !waitingTables(before.storage.tree).some((staged) => isSameIngestion(staged, tables))
  );
}
