/** Tries the worst next fault on a copy of the stores, and checks what a client would observe. */
import { type LogIndex, nextTerm, type PeerId, Ticket } from "../../../engine/base/ids.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { inForce } from "../../../engine/raft/configuration.ts";
import { leaseValid } from "../../../engine/raft/lease.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { containsKey, epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import { regionId } from "../../../engine/region/replica.ts";
import { creditedRaft } from "../../../engine/region/support.ts";
import * as engine from "../../../engine/store/index.ts";
import type { Replica, StoreInput, StoreStep } from "../../../engine/store/index.ts";
import { shuffled } from "../../base/random.ts";
import { safeTsIn } from "../../checkers/published/resolved-ts.ts";
import { isQuorum, replicaIn } from "../../checkers/published/step.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { readClock, trueDelay } from "../../clock/clock.ts";
import type { World } from "../../kernel/world.ts";
import { issueTimestamp } from "./placement.ts";
import { commitTsOf, type Read, readOf, type Register, writeCall } from "./registers.ts";
import { type Node, type Stores, TICK_US } from "./stores.ts";

const VOTES = checkName("possible votes");
const ISOLATED = checkName("isolated stores");
const PROGRESS = checkName("progress of a quorum");
/** Longer than any promise on the slowest clock. */
const PAUSE_US = 2_500_000;
/** In the longest election timeout of the stores. */
const PROGRESS_TIMEOUTS = 30;

export const replicasOf = ({ machine: { state } }: Node): readonly Replica[] =>
  state === undefined ? [] : engine.replicas(state);

export const holds = ({ region }: Replica, { stored }: Register): boolean =>
  isInitialized(region) && containsKey(region, stored);

/** The replica that leads `register` in the latest version and term. */
export function leaderOf(stores: Stores, register: Register): readonly [Node, Replica] | undefined {
  const age = ({ region, raft }: Replica): number => epochOf(region).version * 1e6 + raft.term;
  let best: readonly [Node, Replica] | undefined;
  for (const node of stores.nodes) {
    const found = replicasOf(node).find(
      (one) => one.raft.role === "leader" && holds(one, register),
    );
    if (found !== undefined && (best === undefined || age(found) > age(best[1])))
      best = [node, found];
  }
  return best;
}

/** A step whose result is thrown away. */
const tryStep = ({ machine }: Node, timeUs: number, inputs: readonly StoreInput[]): StoreStep =>
  engine.step(machine.state!, readClock(machine.clock, timeUs), machine.tables, inputs);

/** Whatever a store would answer at once, under a lease or at its safe ts, is right. */
export function probeReads(world: World, node: Node, registers: readonly Register[]): void {
  const reads: Read[] = [];
  for (const replica of replicasOf(node)) {
    const safeTs = safeTsIn(node.machine.state!, replica);
    for (const register of registers.filter((one) => holds(replica, one))) {
      if (replica.raft.role === "leader")
        reads.push(readOf(world, register, replica, MAX_TIMESTAMP, "leader"));
      if (safeTs > 0n) reads.push(readOf(world, register, replica, safeTs, "stale"));
    }
  }
  if (reads.length === 0) return;
  const inputs = reads.map(
    ({ call }, i) => ({ type: "request", ticket: Ticket(1e9 + i), call }) as const,
  );
  for (const effect of tryStep(node, world.timeUs, inputs).effects)
    if (effect.type === "reply") reads[effect.ticket - 1e9]?.check(effect.reply, node.machine.name);
}

/**
 * If the network failed now, no follower would grant a vote up to the last moment at which its
 * leader counts it towards the lease.
 */
export function probeVotes(world: World, { nodes }: Stores): void {
  for (const leader of nodes) {
    const { state, clock, name } = leader.machine;
    const nowMs = readClock(clock, world.timeUs).monotonicMs;
    for (const replica of replicasOf(leader)) {
      if (replica.raft.role !== "leader" || replica.raft.transfer !== undefined) continue;
      const raft = creditedRaft(state!.replicas.activity, replica, nowMs);
      for (const { peer, leaseUntilMs } of raft.peers) {
        if (leaseUntilMs <= nowMs + 1) continue;
        const endUs = world.timeUs + trueDelay(clock, (leaseUntilMs - nowMs - 1) * 1000);
        const voter = nodes.find((node) => wouldVote(node, endUs, leader, replica, peer));
        if (voter === undefined) continue;
        const text = `${voter.machine.name} would vote in region ${replica.region.id} while ${name} counts it towards the lease of term ${raft.term}`;
        violated(world, VOTES, text, {
          nodes: [name, voter.machine.name],
          group: replica.region.id,
        });
      }
      passed(world, VOTES);
    }
  }
}

function wouldVote(node: Node, timeUs: number, leader: Node, led: Replica, to: PeerId): boolean {
  const region = regionId(led);
  const { state } = node.machine;
  const raft = state && replicaIn(state, region)?.raft;
  if (raft?.config.id !== to || raft.term !== led.raft.term) return false;
  const term = nextTerm(raft.term);
  const log = { lastTerm: raft.term, lastIndex: (raft.log.last + 1) as LogIndex };
  const message = {
    type: "vote_request",
    term,
    pre: false,
    ...log,
    transfer: undefined,
    priority: 0,
  } as const;
  const { startKey, endKey } = led.region;
  const { confVer, version } = epochOf(led.region);
  const from = led.raft.config.id;
  const envelope = {
    type: "raft",
    region,
    from,
    to,
    confVer,
    version,
    startKey,
    endKey,
    message,
  } as const;
  const input = { type: "received", from: leader.machine.id, message: envelope } as const;
  return replicaIn(tryStep(node, timeUs, [input]).state, region)?.raft.term === term;
}

/**
 * After a pause in which the others could elect leaders, a store that reaches only PD has no lease
 * and resolves no new timestamp.
 */
export function probeIsolation(world: World, stores: Stores, paused: Node): void {
  const copy = stores.copy([paused]);
  const node = copy.nodes[paused.machine.node]!;
  const { name, clock } = node.machine;
  const electedTs = issueTimestamp(copy.pd, stores.timeUs + PAUSE_US);
  for (let tick = 0; tick < 3; tick++) {
    copy.tick(stores.timeUs + PAUSE_US + tick * TICK_US);
    const nowMs = readClock(clock, copy.timeUs).monotonicMs;
    const state = node.machine.state!;
    for (const replica of replicasOf(node)) {
      const { raft, region } = replica;
      if (isQuorum(inForce(raft.history).configuration, (peer) => peer === raft.config.id))
        continue;
      const hasLease = leaseValid(creditedRaft(state.replicas.activity, replica, nowMs), nowMs);
      if (!hasLease && safeTsIn(state, replica) < electedTs) continue;
      const text = `after a pause without its peers, ${name} would serve ${hasLease ? "lease" : "stale"} reads of region ${region.id} that miss a new leader's commits`;
      violated(world, ISOLATED, text, { nodes: [name], group: region.id });
    }
  }
  passed(world, ISOLATED);
}

/**
 * With a calm network among a quorum only, also after a power loss of all, every key is soon read
 * with its acknowledged value and written. Requests go only to leaders, so none starts an election.
 */
export function probeProgress(
  world: World,
  stores: Stores,
  registers: readonly Register[],
  losesPower: boolean,
): void {
  let kept = stores.nodes;
  for (const node of shuffled(stores.random, kept)) {
    const others = kept.filter((other) => other !== node);
    if (isQuorumOfAll(stores, others)) kept = others;
  }
  const copy = stores.copy(kept);
  if (losesPower) for (const node of copy.nodes) copy.crash(node, "power", 0);
  const timeouts = kept.flatMap(({ machine }) => [
    machine.config,
    machine.state?.config ?? machine.config,
  ]);
  const electionMs = Math.max(1000, ...timeouts.map(({ region }) => region.raft.electionMs));
  const untilUs = stores.timeUs + PROGRESS_TIMEOUTS * electionMs * 1000;
  const [unread, unwritten] = [new Set(registers), new Set(registers)];
  for (let tick = 0; unwritten.size > 0 && copy.timeUs < untilUs; tick++) {
    for (const register of tick % 2 === 0 ? unwritten : []) {
      const [node, replica] = leaderOf(copy, register) ?? [];
      if (node === undefined || replica === undefined) continue;
      const write = (): void =>
        copy.request(
          node,
          writeCall(register, replica, issueTimestamp(copy.pd, copy.timeUs)),
          (reply) => {
            if (commitTsOf(reply) > 0n) unwritten.delete(register);
          },
        );
      const { call, check } = readOf(world, register, replica, MAX_TIMESTAMP, "leader");
      if (!unread.has(register)) write();
      else
        copy.request(node, call, (reply) => {
          if (check(reply, node.machine.name) && unread.delete(register)) write();
        });
    }
    copy.tick(copy.timeUs + TICK_US);
  }
  const [stuck] = unwritten;
  if (stuck === undefined) return passed(world, PROGRESS);
  const nodes = kept.map(({ machine }) => machine.name);
  const text = `${losesPower ? "after a power loss of all, " : ""}${nodes.join(" and ")} would not serve ${stuck.key} within ${PROGRESS_TIMEOUTS} election timeouts`;
  violated(world, PROGRESS, text, { nodes });
}

/** True if `nodes` hold a quorum of every configuration that some replica may still go by. */
function isQuorumOfAll(stores: Stores, nodes: readonly Node[]): boolean {
  const seen = (some: readonly Node[]): readonly RaftState[] =>
    some.flatMap(({ machine }) => Array.from(machine.seen.values(), ({ raft }) => raft));
  const present = new Set(
    seen(nodes).flatMap(({ config, applied }) => (applied > 0 ? config.id : [])),
  );
  return seen(stores.nodes).every(
    ({ history, applied }) =>
      applied === 0 ||
      history.every(
        ({ configuration }, i) =>
          (history[i + 1]?.index ?? Infinity) <= applied ||
          isQuorum(configuration, (peer) => present.has(peer)),
      ),
  );
}
