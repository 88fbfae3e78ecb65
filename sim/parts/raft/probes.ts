/** Tries the worst next fault on a copy of the stores, and checks what a client would observe. */
import { type LogIndex, nextTerm, type PeerId, Ticket } from "../../../engine/base/ids.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { isVoter } from "../../../engine/raft/configuration.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import { configuration } from "../../../engine/raft/query.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { regionId } from "../../../engine/region/replica.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import {
  type Replica,
  step,
  type StoreInput,
  type StoreStep,
} from "../../../engine/store/index.ts";
import { shuffled } from "../../base/random.ts";
import { safeTsIn } from "../../checkers/published-resolved-ts.ts";
import { isQuorum, replicaIn } from "../../checkers/published-step.ts";
import { checkName } from "../../checkers/verdict.ts";
import { readClock, trueDelay } from "../../clock/clock.ts";
import { issueTimestamp } from "./placement.ts";
import type { Register, Request } from "./registers.ts";
import { type Node, replicasOf, type Stores, TICK_US } from "./stores.ts";
import { precondition } from "../../checkers/preconditions.ts";

const LEASES = checkName("possible leases");
const PROGRESS = checkName("progress of a quorum");
/** Longer than any promise on the slowest clock. */
const PAUSE_US = 2_500_000;
const PROGRESS_US = 40_000_000;
/** How long a region may hold an election slot. */
const SLOT_US = 20_000_000;
const FIRST_TICKET = 1e9;

/** A step whose result is thrown away. */
const tryStep = ({ machine }: Node, timeUs: number, inputs: readonly StoreInput[]): StoreStep =>
  step(machine.state!, readClock(machine.clock, timeUs), machine.tables, inputs);

/** Whatever a store would answer at once, under a lease or at its safe ts, is right. */
export function probeReads(stores: Stores, node: Node, registers: readonly Register[]): void {
  const reads: Request[] = [];
  for (const register of registers) {
    const replica = register.replicaOn(node);
    const safeTs = replica === undefined ? 0n : safeTsIn(node.machine.state!, replica);
    if (safeTs > 0n) reads.push(register.read(stores, node, safeTs, { staleRead: true }));
    if (replica?.raft.role === "leader")
      reads.push(register.read(stores, node, stores.pd.lastTs, {}));
  }
  const inputs = reads.map(([call], i): StoreInput => ({
    type: "request",
    ticket: Ticket(FIRST_TICKET + i),
    call,
  }));
  for (const effect of inputs.length === 0 ? [] : tryStep(node, stores.timeUs, inputs).effects)
    if (effect.type === "reply") reads[effect.ticket - FIRST_TICKET]?.[1](effect.reply);
}

/**
 * If the network failed now, no follower would vote up to the last moment at which its leader
 * counts it towards the lease. If it repeated recent responses, they would extend no lease.
 */
export function probeLeases(stores: Stores, node: Node): void {
  const { state, clock, id } = node.machine;
  const { timeUs } = stores;
  const nowMs = readClock(clock, timeUs).monotonicMs;
  const leaders = replicasOf(node).filter(({ raft }) => raft.role === "leader" && !raft.transfer);
  if (leaders.length === 0) return;
  const repeated = tryStep(node, timeUs, node.responses).state;
  for (const leader of leaders) {
    const { peers } = creditedRaft(state!.replicas.activity, leader, nowMs);
    for (const { peer, leaseUntilMs, supportEpoch } of peers) {
      const where = `peer ${peer} of region ${leader.region.id}`;
      const again = replicaIn(repeated, leader.region.id)?.raft.peers.find((p) => p.peer === peer);
      // A later keepalive may carry a shorter promise than the peer's own response.
      const ownMs = leader.raft.peers.find((p) => p.peer === peer)!.leaseUntilMs;
      const isSame =
        (again?.leaseUntilMs ?? 0) <= Math.max(leaseUntilMs, ownMs, nowMs) &&
        [0, supportEpoch].includes(again?.supportEpoch ?? 0);
      stores.verify(node, LEASES, isSame, `would count on ${where} after a repeated response`);
      if (leaseUntilMs <= nowMs + 1) continue;
      const endUs = timeUs + trueDelay(clock, (leaseUntilMs - nowMs - 1) * 1000);
      const votes = stores.nodes.some((other) => wouldVote(other, endUs, id, leader, peer));
      stores.verify(
        node,
        LEASES,
        !votes,
        `has a lease from ${where}, which would vote before its end`,
      );
    }
  }
}

function wouldVote(
  node: Node,
  timeUs: number,
  store: Node["machine"]["id"],
  leader: Replica,
  to: PeerId,
): boolean {
  const [region, { state }] = [regionId(leader), node.machine];
  const raft = state && replicaIn(state, region)?.raft;
  if (raft?.config.id !== to || raft.term !== leader.raft.term) return false;
  const term = nextTerm(raft.term);
  const log = { lastTerm: raft.term, lastIndex: (raft.log.last + 1) as LogIndex, priority: 0 };
  const vote = { type: "vote_request", term, pre: false, transfer: undefined, ...log } as const;
  const route = { ...leader.region, ...epochOf(leader.region), region, from: raft.leader, to };
  const message = { ...route, type: "raft", from: leader.raft.config.id, message: vote } as const;
  const after = tryStep(node, timeUs, [{ type: "received", from: store, message }]).state;
  return replicaIn(after, region)?.raft.term === term;
}

/**
 * After a pause in which the others could elect leaders, a store that reaches only PD has no lease
 * and resolves no new timestamp. Each of its voters campaigns again and again.
 */
export function probeIsolation(stores: Stores, paused: Node): void {
  const copy = stores.copy([paused]);
  const node = copy.nodes[paused.machine.node]!;
  const electedTs = issueTimestamp(copy.pd, stores.timeUs + PAUSE_US);
  const dependent = (): readonly Replica[] =>
    replicasOf(node).filter(
      ({ raft, peer }) => !isQuorum(configuration(raft), (id) => id === peer.id),
    );
  const isSilent = ({ raft }: Replica): boolean =>
    raft.campaigns < 2 && isVoter(configuration(raft), raft.config.id);
  copy.timeUs += PAUSE_US;
  do {
    copy.tick(copy.timeUs + TICK_US);
    const { state, clock } = node.machine;
    const nowMs = readClock(clock, copy.timeUs).monotonicMs;
    for (const replica of dependent()) {
      const hasLease = leaseValid(creditedRaft(state!.replicas.activity, replica, nowMs), nowMs);
      const problem = `would serve new reads of region ${replica.region.id} after a pause, alone`;
      copy.verify(node, LEASES, !hasLease && safeTsIn(state!, replica) < electedTs, problem);
    }
  } while (dependent().some(isSilent) && copy.timeUs < stores.timeUs + 2 * PROGRESS_US);
  copy.verify(node, PROGRESS, !dependent().some(isSilent), "would stop campaigning when alone");
}

/**
 * With a calm network among a quorum only, also after a power loss of all, every key is soon read
 * with its acknowledged value, and written. Only leaders get requests, so none starts an election.
 */
export function probeProgress(
  stores: Stores,
  keys: readonly Register[],
  losesPower: boolean,
): void {
  // Such a change may need another quorum, so the probe then keeps all stores.
  const mayLoseStores = precondition(
    stores.world,
    "bare quorum",
    "no change of members is in flight",
    !stores.hasChangeInFlight,
  );
  let kept = stores.nodes;
  for (const node of shuffled(stores.random, kept)) {
    const others = kept.filter((other) => other !== node);
    if (mayLoseStores && isQuorumOfAll(stores, others)) kept = others;
  }
  const copy = stores.copy(kept);
  if (losesPower) for (const node of copy.nodes) copy.crash(node, "power", 0);
  const left = new Set(keys);
  let limitUs = PROGRESS_US;
  while (left.size > 0 && copy.timeUs < stores.timeUs + limitUs) {
    for (const register of left) {
      const node = register.leaderIn(copy);
      if (node === undefined) continue;
      const write = (): void => register.write(copy, node, () => left.delete(register));
      copy.request(node, ...register.read(copy, node, MAX_TIMESTAMP, {}, write));
    }
    copy.tick(copy.timeUs + TICK_US);
    if (limitUs < PROGRESS_US + keys.length * SLOT_US && copy.nodes.some(awaitsSlot))
      limitUs += TICK_US;
  }
  const quorum = kept.map(({ machine }) => machine.name).join(", ");
  const problem = `would not serve ${[...left][0]?.key} within ${limitUs / 1e6} s with ${quorum}`;
  copy.verify(kept[0]!, PROGRESS, left.size === 0, problem + (losesPower ? ", restarted" : ""));
}

/** Whether a replica waits for an election slot, and none is free. That time does not count. */
export const awaitsSlot = ({ machine: { state } }: Node): boolean =>
  state !== undefined &&
  state.replicas.activity.queued.size > 0 &&
  state.leases.slots.size >= (state.config.maxElections ?? Infinity);

/** True if `nodes` hold a quorum of every configuration that some replica may still go by. */
function isQuorumOfAll(stores: Stores, nodes: readonly Node[]): boolean {
  const peersOn = (some: readonly Node[]): readonly RaftState[] =>
    some
      .flatMap(({ machine }) => [...machine.seen.values()].map(({ raft }) => raft))
      .filter(({ applied }) => applied > 0);
  const present = new Set(peersOn(nodes).map(({ config }) => config.id));
  return peersOn(stores.nodes)
    .flatMap(({ history, applied }) =>
      history.filter((_, i) => (history[i + 1]?.index ?? Infinity) > applied),
    )
    .every((placed) => isQuorum(placed.configuration, (peer) => present.has(peer)));
}
