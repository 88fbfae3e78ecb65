/** What the checks of leases and of deadlines must reject. */
import * as assert from "uvu/assert";
import * as idMap from "../../engine/base/id-map.ts";
import type { PeerId } from "../../engine/base/ids.ts";
import { graceMs, NO_DELAYS } from "../../engine/raft/delays.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import { noActivity } from "../../engine/region/activity.ts";
import { type Replica, withRaft } from "../../engine/region/replica.ts";
import { checkRaftPeer } from "../../sim/checkers/groups.ts";
import { processRecord } from "../../sim/checkers/published/state.ts";
import type { StoreStep } from "../../sim/checkers/published/step.ts";
import { overdueOnStore } from "../../sim/checkers/resources/deadlines.ts";
import { recordTicks } from "../../sim/checkers/resources/grace.ts";
import { readClock } from "../../sim/clock/clock.ts";
import { type Placed, placedReplicas } from "../../sim/cluster/replicas.ts";
import type { World } from "../../sim/kernel/world.ts";
import { suite } from "../harness.ts";
import { running, violation } from "./running.ts";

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
    recordTicks(step as StoreStep, electionMs);
    return [...overdueOnStore(step as StoreStep)].some((item) => item.includes("election timeout"));
  };
  assert.equal([isOverdue(0, 0.4), isOverdue(0, 0.6)], [false, true]);
  assert.equal([isOverdue(0, 1.4, 1), isOverdue(0, 1.6, 1)], [false, true]);
  assert.ok(isOverdue(electionMs, 0.6), "one late tick is no overload");
  assert.equal([isOverdue(2 * electionMs, 3.9), isOverdue(2 * electionMs, 4.1)], [false, true]);
});

test.run();
