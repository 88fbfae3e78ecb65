/**
 * Many states of a peer last only for a moment, so a run rarely has a given input in them. When a
 * kind of state first occurs, copies of it get reads, and inputs that are late or invalid.
 */
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import { termAt } from "../../../engine/raft/log.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { type Step, step } from "../../../engine/raft/step.ts";
import type { RaftInput } from "../../../engine/raft/types.ts";
import { isQuorum, type Problem } from "../published-step.ts";

type Judge = (what: string, run: () => Problem) => void;

/** No peer, index or ticket has this number. */
const FAR = 2 ** 30;
const NO_INPUT = { type: "unreachable", peer: FAR };

export function kindOfPeer(raft: RaftState): string {
  const { index, configuration } = raft.history.at(-1)!;
  const traits = [raft.restoring, raft.dataLost, raft.transfer, raft.commit < raft.termStart];
  traits.push(index > raft.commit, configuration.outgoing.length > 0, raft.peers.length > 1);
  return raft.role + traits.reduce((bits, trait) => 2 * bits + (trait ? 1 : 0), 0);
}

const run = (state: RaftState, nowMs: number, inputs: readonly object[]): Step =>
  inputs.reduce<Step>(
    (last, input) => {
      const next = step(last.state, nowMs, input as RaftInput);
      return { state: next.state, effects: [...last.effects, ...next.effects] };
    },
    { state, effects: [] },
  );

const received = ({ term }: RaftState, from: number, fields: object): object => ({
  type: "received",
  from,
  message: { term, ...fields },
});

const summary = ({ state, effects }: Step): string =>
  JSON.stringify([
    [state.role, state.term, state.log.base, state.log.last, state.commit, state.applied],
    [state.durableTicket, state.transfer, state.restoring],
    state.peers.map((peer) => [peer.state, peer.matched, peer.next]),
    effects.filter(({ type }) => type === "send_snapshot"),
  ]);

export function tryRaftInputs(given: RaftState, nowMs: number, judge: Judge): void {
  let raft = given;
  // Any input also does the work that is due.
  judge("the loss of a stranger", () => void (raft = run(given, nowMs, [NO_INPUT]).state));
  for (const [what, input] of Object.entries(ignoredInputs(raft))) {
    if (!input) continue;
    judge(what, () => {
      const [found, expected] = [input, NO_INPUT].map((one) => summary(run(raft, nowMs, [one])));
      return found === expected ? undefined : `have the Raft state ${found}, not ${expected}`;
    });
  }
  const [follower] = raft.peers;
  if (raft.role !== "leader" || follower === undefined) return;
  const read = { type: "read", ticket: FAR, note: EMPTY_BYTES };
  const forwarded = received(raft, follower.peer, { ...read, type: "read_index_request" });
  for (const input of [read, forwarded])
    for (const waitMs of [0, FAR]) judge("a read", () => readProblem(raft, nowMs, waitMs, input));
}

/** Falsy ones do not apply. */
function ignoredInputs(raft: RaftState): Record<string, object | false | undefined> {
  const { term, log, commit, applied, leader, restoring, config, role } = raft;
  const { configuration } = raft.history.at(-1)!;
  const { voters, outgoing, learners } = configuration;
  const snapshot = (index: number, itsTerm = termAt(log, index as never) ?? term): object => ({
    type: "snapshot_received",
    metadata: { index, term: itsTerm, configuration },
  });
  const offer = (input: object): object | false =>
    role === "follower" && leader !== 0 && received(raft, leader, { ...input, type: "snapshot" });
  const change = (type: string, ...peers: number[]): object => ({
    type: "propose_change",
    change: { changes: peers.map((peer) => ({ type, peer })), context: EMPTY_BYTES },
  });
  const transfer = (to: number): object => ({ type: "transfer_leader", to });
  const sent = (peer: number): object => ({ type: "snapshot_sent", peer, index: 0, ok: false });
  const streamed = raft.peers.find(({ state }) => state === "replicate");
  const [other, committedTerm] = [voters.find((id) => id !== config.id), termAt(log, commit)!];
  return {
    "a late report of applying": applied > 0 && { type: "applied", index: applied - 1 },
    "a late report of a write": { type: "persisted", ticket: 0 },
    "a late report of a snapshot": streamed && sent(streamed.peer),
    "the report of a stranger's snapshot": sent(FAR),
    "a late compaction": { type: "compact", index: 0 },
    "a compaction during a restore": restoring && { type: "compact", index: FAR },
    "an old snapshot": applied > 1 && snapshot(applied - 1),
    "the offer of an old snapshot": applied > 1 && offer(snapshot(applied - 1)),
    "a snapshot during a restore": restoring && snapshot(FAR),
    "an offer during a restore": restoring && offer(snapshot(FAR)),
    "a snapshot without the committed term": committedTerm > 0 && snapshot(FAR, 0 as never),
    "the offer of a future term": offer(snapshot(FAR, FAR as never)),
    "a stranger's request for data": received(raft, FAR, { type: "snapshot_request", index: 0 }),
    "a transfer to itself": raft.transfer === undefined && transfer(config.id),
    "a transfer to a stranger": transfer(FAR),
    "a transfer to a learner": learners.length > 0 && transfer(learners[0]!),
    "a repeated transfer": raft.transfer && transfer(raft.transfer.to),
    "a transfer without leadership": role !== "leader" && other !== undefined && transfer(other),
    "a leader's campaign": role === "leader" && { type: "campaign" },
    "an empty change": outgoing.length === 0 && change("remove"),
    "a change during a joint one": outgoing.length > 0 && change("add_learner", FAR),
    "a change of peer 0": change("add_learner", 0),
    "two changes of a peer": change("add_learner", FAR, FAR),
    "a change without effect": change("remove", FAR),
    "the removal of all voters": voters.length > 0 && change("remove", ...voters),
  };
}

/**
 * All followers renew the lease, and another read begins a round. `read` comes `waitMs` later,
 * before the responses to that round, which cannot confirm it.
 */
function readProblem(raft: RaftState, sentAt: number, waitMs: number, read: object): Problem {
  const responses = ({ reads: { round } }: RaftState): object[] =>
    raft.peers.map(({ peer }) =>
      received(raft, peer, { type: "heartbeat_response", sentAt, round }),
    );
  const { state } = run(raft, sentAt, [...responses(raft), { type: "read", ticket: FAR + 1 }]);
  const isAlone = ({ history }: RaftState): boolean =>
    isQuorum(history.at(-1)!.configuration, (id) => id === raft.config.id);
  const after = run(state, sentAt + waitMs, [read, ...responses(state)]);
  for (const effect of after.effects) {
    const answer = effect.type === "send" ? effect.message : effect;
    if (answer.type !== "read_ready" && answer.type !== "read_index_response") continue;
    if (answer.ticket !== FAR || answer.index === 0) continue;
    if (answer.index < Math.max(raft.commit, raft.termStart))
      return `give read index ${answer.index}, which may lack committed entries`;
    if (waitMs > 0 && !isAlone(state) && !isAlone(after.state))
      return "confirm it by heartbeats that were sent before it";
  }
  return undefined;
}
