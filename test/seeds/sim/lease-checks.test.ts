/** What the checks of leases and of deadlines must reject. */
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { LogIndex, nextTerm, type PeerId } from "../../../engine/base/ids.ts";
import { graceMs, NO_DELAYS } from "../../../engine/raft/delays.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { RaftMessage } from "../../../engine/raft/types.ts";
import { noActivity } from "../../../engine/region/activity.ts";
import { type Replica, withRaft } from "../../../engine/region/replica.ts";
import { checkRaftPeer } from "../../../sim/checkers/groups.ts";
import { groupRecord, processRecord, responsesOf } from "../../../sim/checkers/published-state.ts";
import type { PeerStep } from "../../../sim/checkers/published-step.ts";
import { recordSupport } from "../../../sim/checkers/published/support.ts";
import { overdueOnStore } from "../../../sim/checkers/resources/deadlines.ts";
import { recordTicks } from "../../../sim/checkers/resources/grace.ts";
import { checkInputIsHandled } from "../../../sim/checkers/resources/ignored-input.ts";
import { checkMessageIsNeeded } from "../../../sim/checkers/resources/raft-work.ts";
import { readClock } from "../../../sim/clock/clock.ts";
import { type Placed, placedReplicas } from "../../../sim/cluster/replicas.ts";
import type { World } from "../../../sim/kernel/world.ts";
import { suite } from "../../harness.ts";
import { running, violation } from "../../rig/sim/running.ts";

const test = suite("sim/lease-checks");

function find(world: World, role: "leader" | "follower"): Placed {
  const [placed = []] = placedReplicas(world).values();
  return placed.find(({ replica }) => replica.raft.role === role)!;
}

/** Shows the checkers a state that the engine never made. */
function show(world: World, { machine, replica }: Placed, change: Partial<RaftState>): void {
  const { region, peer, raft } = replica;
  checkRaftPeer(world, machine, region.id, peer.id as PeerId, { ...raft, ...change });
}

test("a follower that has withdrawn its support may campaign only when its credit has ended", async () => {
  for (const [leftMs, expected] of [
    [100, /takes part in an election while .* still counts it towards the lease/],
    [0, /^none$/],
  ] as const) {
    const world = await running();
    const [leader, follower] = [find(world, "leader"), find(world, "follower")];
    const { config, peers } = leader.replica.raft;
    const leaseUntilMs = readClock(leader.machine.clock, world.timeUs).monotonicMs + leftMs;
    const withdrawn = peers.map((peer) => ({ ...peer, supportEpoch: 0, leaseUntilMs }));
    show(world, leader, { config: { ...config }, peers: withdrawn });
    show(world, follower, { campaigns: follower.replica.raft.campaigns + 1 });
    assert.match(violation(world), expected);
  }
});

test("a grace beyond half an election timeout needs late ticks, and never exceeds four", async () => {
  const world = await running();
  const { machine, replica } = find(world, "follower");
  const state = machine.state!;
  const { electionMs } = replica.raft.config;
  const record = processRecord(world, machine);
  const startMs = readClock(machine.clock, world.timeUs).monotonicMs;
  /** A tick at which the election timer is `late` timeouts overdue, and the engine would wait. */
  const isOverdue = (sinceMs: number, late: number, heardLater = 0): boolean => {
    const nowMs = startMs + sinceMs;
    const delays = { ...NO_DELAYS, peakMs: 60_000, peakAt: nowMs, overloadedUntil: Infinity };
    assert.is(graceMs(delays, nowMs, electionMs, undefined), 4 * electionMs);
    const electionAtMs = nowMs - late * electionMs;
    const heardMs = electionAtMs - replica.raft.timeoutMs + heardLater * electionMs;
    const raft = { ...replica.raft, electionAtMs, heardMs };
    const byId = idMap.set(idMap.empty<Replica>(), replica.region.id, withRaft(replica, raft));
    const replicas = { ...state.replicas, byId, activity: noActivity() };
    const after = { ...state, delays, replicas };
    const inputs = [{ type: "tick" }] as const;
    const step = { world, machine, record, nowMs, before: state, after, inputs, effects: [] };
    recordTicks(step, electionMs);
    return [...overdueOnStore(step)].some((item) => item.includes("election timeout"));
  };
  assert.equal([isOverdue(0, 0.4), isOverdue(0, 0.6)], [false, true]);
  assert.equal([isOverdue(0, 1.4, 1), isOverdue(0, 1.6, 1)], [false, true]);
  assert.ok(isOverdue(electionMs, 0.6), "one late tick is no overload");
  assert.equal([isOverdue(2 * electionMs, 3.9), isOverdue(2 * electionMs, 4.1)], [false, true]);
});

/** A step in which a follower receives `message` from its leader, and does not change. */
function receiving(
  world: World,
  { machine, replica }: Placed,
  raft: RaftState,
  nowMs: number,
  message: RaftMessage,
): PeerStep {
  world.checks.violation = undefined;
  const region = replica.region.id;
  const envelope = { type: "raft", region, from: raft.leader, to: raft.config.id, message };
  const step = { world, machine, nowMs, inputs: [{ type: "received", message: envelope }] };
  return { step, region, before: raft, after: raft } as unknown as PeerStep;
}

test("a longer promise excuses a rejected vote and an ignored transfer only while it lasts", async () => {
  const world = await running();
  const follower = find(world, "follower");
  const { term, log, heardMs, heardSentAt: sentAt, config, leader } = follower.replica.raft;
  const endMs = heardMs + config.electionMs;
  const request = {
    type: "vote_request",
    term: nextTerm(term),
    lastTerm: log.lastTerm,
    lastIndex: LogIndex(log.last),
    priority: 0,
  } as RaftMessage;
  const rejection = { type: "vote_response", term, granted: false } as RaftMessage;
  for (const [extraPromiseMs, lateMs, isExcused] of [
    [0, -1, true],
    [0, 0, false],
    [700, 699, true],
    [700, 700, false],
  ] as const) {
    const raft = { ...follower.replica.raft, extraPromiseMs, quietUntilMs: endMs };
    const nowMs = endMs + lateMs;
    checkMessageIsNeeded(receiving(world, follower, raft, nowMs, request), leader, rejection);
    assert.match(violation(world), isExcused ? /^none$/ : /rejects an eligible candidate/);
    const transfer = { type: "timeout_now", term, sentAt } as RaftMessage;
    checkInputIsHandled(receiving(world, follower, raft, nowMs, transfer));
    assert.match(violation(world), isExcused ? /^none$/ : /does not campaign/);
  }
});

test("a longer promise delays an election by no more than its extra length", async () => {
  const world = await running();
  const { machine, replica } = find(world, "follower");
  const state = machine.state!;
  const record = processRecord(world, machine);
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  const extraPromiseMs = 2 * replica.raft.config.electionMs;
  const isOverdue = (lateMs: number): boolean => {
    const electionAtMs = nowMs - lateMs;
    const heardMs = electionAtMs - replica.raft.timeoutMs;
    const raft = { ...replica.raft, extraPromiseMs, electionAtMs, heardMs };
    const byId = idMap.set(idMap.empty<Replica>(), replica.region.id, withRaft(replica, raft));
    const after = { ...state, replicas: { ...state.replicas, byId, activity: noActivity() } };
    const inputs = [{ type: "tick" }] as const;
    const step = { world, machine, record, nowMs, before: state, after, inputs, effects: [] };
    return [...overdueOnStore(step)].some((item) => item.includes("election timeout"));
  };
  assert.equal([isOverdue(extraPromiseMs - 1), isOverdue(extraPromiseMs + 1)], [false, true]);
});

test("support within one step counts only after the acceptance, and until the withdrawal", async () => {
  const world = await running();
  const { machine, replica } = find(world, "follower");
  const [region, { term }] = [replica.region.id, replica.raft];
  const awake = { replicas: { ...machine.state!.replicas, activity: noActivity() } };
  const responses = [{}, { regions: [{ region, term }] }, {}, { rejected: [region] }].map(
    (fields, at) => ({
      type: "hibernate_response",
      regions: [],
      rejected: [],
      support: { sentAt: 1e12 + at },
      ...fields,
    }),
  );
  const effects = responses.map((message) => ({ type: "send", to: 99, message }));
  const step = { world, before: awake, after: awake, effects };
  const counted = responses.map((response, at) => {
    recordSupport(step as never, 99, response as never);
    return responsesOf(groupRecord(world, region), replica.peer.id, term).sentAt === 1e12 + at;
  });
  assert.equal(counted, [false, true, true, false]);
});

test.run();
