/** Runs a group without faults, to check that a healthy quorum commits a new entry. */
import type { PeerId } from "../../../../engine/base/ids.ts";
import { isVoter } from "../../../../engine/raft/configuration.ts";
import { configuration, isLeader, termAt } from "../../../../engine/raft/query.ts";
import type { Configuration } from "../../../../engine/raft/types.ts";
import { Violation } from "../search.ts";
import {
  type Delivery,
  ELECTION_MS,
  HEARTBEAT_MS,
  type Input,
  type Peer,
  stepPeer,
} from "./peer.ts";
import { checkLease, checkStep, type History, isQuorum } from "./safety.ts";

const LIMIT_MS = 30 * ELECTION_MS;
/** More deliveries than this after one input are a livelock. */
const MAX_DELIVERIES = 1000;
const WRITE: Input = { type: "propose", commands: [Uint8Array.of(0)] };

/** Mutable. The peers outside `healthy` take no step. */
export interface CalmRun {
  readonly peers: Peer[];
  readonly healthy: readonly PeerId[];
  history: History;
  timeMs: number;
}

/** Delivers an input and all that follows from it, under the checks of safety. */
export function deliverAll(run: CalmRun, first: Delivery): void {
  const { peers, healthy, timeMs } = run;
  const queue = [first];
  for (const { to, input } of queue) {
    if (queue.length > MAX_DELIVERIES) throw new Violation("progress", "messages never end");
    if (!healthy.includes(to)) continue;
    const before = peers[to - 1]!;
    peers[to - 1] = stepPeer(before, timeMs, input, queue);
    const history = checkStep(run.history, before.raft, peers);
    if (history !== run.history) for (const peer of peers) checkLease(history, peer, timeMs);
    run.history = history;
  }
}

/**
 * True if the healthy peers are a quorum of the last committed configuration, and of each
 * uncommitted one in their own logs.
 */
export function isHealthyQuorum({ peers, healthy, history }: CalmRun): boolean {
  const needed: Configuration[] = [];
  let last = peers[0]!.raft.history[0]!;
  for (const { raft } of peers) {
    for (const placed of raft.history.slice(1)) {
      if (history.committed[placed.index - 1]?.[0] === termAt(raft, placed.index)) {
        if (placed.index > last.index) last = placed;
      } else if (healthy.includes(raft.config.id)) needed.push(placed.configuration);
    }
  }
  return [last.configuration, ...needed].every((one) =>
    isQuorum(one, (id) => healthy.includes(id)),
  );
}

/** In time, a voter leads outside a joint configuration and applies a new entry. */
export function checkProgress(run: CalmRun): void {
  const { peers, healthy } = run;
  for (const to of healthy) {
    const ticket = peers[to - 1]!.writes.at(-1)?.ticket;
    if (ticket !== undefined) deliverAll(run, { to, input: { type: "persisted", ticket } });
  }
  for (const endMs = run.timeMs + LIMIT_MS; run.timeMs < endMs; run.timeMs += HEARTBEAT_MS) {
    for (const to of healthy) {
      deliverAll(run, { to, input: { type: "tick" } });
      const { raft } = peers[to - 1]!;
      const current = configuration(raft);
      if (!isLeader(raft) || !isVoter(current, to) || current.outgoing.length > 0) continue;
      // A write must not be what repairs the group.
      if (raft.applied < raft.log.last) continue;
      deliverAll(run, { to, input: WRITE });
      const after = peers[to - 1]!.raft;
      if (after.term === raft.term && after.applied > raft.log.last) return;
    }
  }
  throw new Violation("progress", `peers ${healthy.join(", ")} commit nothing in ${LIMIT_MS} ms`);
}
