/**
 * Three simulated stores and placement members with production's timers, in which one node gets a
 * lasting fault. Calls wait as long as their callers allow.
 */
import { setImmediate as drain } from "node:timers/promises";
import type { Ports } from "../../../../client/core/ports.ts";
import { isLeader } from "../../../../engine/raft/query.ts";
import { replicas } from "../../../../engine/store/index.ts";
import { calm } from "../../../../scenarios/calm.ts";
import { build } from "../../../../sim/build.ts";
import { clientState } from "../../../../sim/cluster/client-state.ts";
import type { DiskModel } from "../../../../sim/disk/model.ts";
import { EFFECT_STARTING } from "../../../../sim/kernel/events.ts";
import { runUntil } from "../../../../sim/kernel/loop.ts";
import { pause, startLater } from "../../../../sim/kernel/machines/process.ts";
import { on } from "../../../../sim/kernel/run-state.ts";
import type { Machine, StoreMachine, World } from "../../../../sim/kernel/world.ts";
import { cut } from "../../../../sim/network/network.ts";
import type { Scenario } from "../../../../sim/runs/scenario.ts";
import { asyncClient } from "../../../../sim/workloads/async-client.ts";
import { QUICK } from "../../sim/running.ts";

const STEP_US = 100_000;
const RUN_US = 120_000_000;

/** Runs `body` as a client, under the simulator's checkers. */
export async function inCluster(
  seed: string,
  body: (world: World, ports: Ports) => Promise<void>,
  otherKnobs: Scenario["knobs"] = {},
  runUs: number = RUN_US,
): Promise<void> {
  const workload = { ...calm.workload, registers: 0, inserts: 0, timestamps: 0, splits: 0 };
  const knobs = {
    productionTimers: true,
    regionEntries: 100_000,
    memtableBytes: 4096,
    reserveBytes: 1 << 20,
    ...otherKnobs,
  };
  const { world } = build({ ...calm, workload, knobs }, seed, drain, QUICK);
  Object.assign(world.timing, { pageCachePercent: 0 });
  clientState(world).silenceMs = RUN_US / 1000;
  for (const machine of world.servers) startLater(world, machine, 1000);
  let outcome: Promise<void> | undefined;
  asyncClient(world, world.servers.length, "test", async (ports) => {
    const running = body(world, ports);
    await running.catch(() => undefined);
    outcome = running;
  }).start();
  while (world.timeUs < runUs) {
    await runUntil(world, world.timeUs + STEP_US);
    const { violation } = world.checks;
    if (violation !== undefined) throw new Error(`${violation.check}: ${violation.text}`);
    if (outcome !== undefined) return outcome;
    cancelRestarts(world);
  }
  throw new Error("the calls do not end");
}

/** The simulator's operator would restart a store with a failed disk within seconds. */
function cancelRestarts({ queue: { events } }: World): void {
  for (const [i, event] of events.entries()) {
    if (event.type === "action" && event.name === "operator")
      events[i] = { ...event, run: () => undefined };
  }
}

/** The store that leads the last region, which holds a key of every call. */
export function leadingStore({ stores }: World): StoreMachine {
  const found = stores.find(({ state }) => {
    const all = state === undefined ? [] : replicas(state);
    const raft = all.find(({ region }) => region.endKey === "")?.raft;
    return raft !== undefined && isLeader(raft) && raft.peers.length === 2;
  });
  if (found === undefined) throw new Error("no store leads three replicas");
  return found;
}

export const leadingMember = ({ members }: World): Machine =>
  members.find(({ state }) => state !== undefined && isLeader(state.raft))!;

const HUNG = { sticking: 1, stuckUs: RUN_US };

const changeDisk = ({ disk }: Machine, change: Partial<DiskModel>): void =>
  disk.become({ ...disk.model, ...change });

/** With an empty block cache, so that reads need the disk. */
function hangDisk(store: StoreMachine): void {
  changeDisk(store, HUNG);
  store.tables.clear();
  const { latency } = store.tables.reads;
  while (!latency.isSlow) latency.observeBlocking(1000, 0);
}

function hangReads(world: World, store: StoreMachine): void {
  hangDisk(store);
  on(world, EFFECT_STARTING, (_, machine, { type }) => {
    if (machine === store) changeDisk(store, { sticking: type === "read" ? 1 : 0 });
  });
}

function cutOff(world: World, { node }: Machine, others: readonly Machine[]): void {
  for (const other of others) {
    cut(world.network, [
      [node, other.node],
      [other.node, node],
    ]);
  }
}

const peersOf = ({ stores }: World, store: Machine): Machine[] =>
  stores.filter((other) => other !== store);

export interface Fault {
  readonly name: string;
  /** Within which a call must succeed. */
  readonly boundMs: number;
  /** Whether the store still answers, as client-go needs. */
  readonly answers: boolean;
  readonly inject: (world: World, leader: StoreMachine) => void;
}

const fault = (name: string, inject: Fault["inject"], answers: boolean = true): Fault => ({
  name,
  boundMs: name.includes("hung") ? 15_000 : 10_000,
  answers,
  inject,
});

export const FAULTS: readonly Fault[] = [
  fault("a failed disk", (_, store) => changeDisk(store, { syncFailure: 1 })),
  fault("a disk below its reserve", (_, store) =>
    changeDisk(store, { capacityBytes: store.disk.usedBytes + (900 << 10) }),
  ),
  fault("a disk without a free byte", (_, store) =>
    changeDisk(store, { capacityBytes: store.disk.usedBytes }),
  ),
  fault("a disk over its quota", (_, store) => changeDisk(store, { spaceFailure: 1 })),
  fault("a hung disk", (_, store) => hangDisk(store)),
  fault("hung reads", hangReads),
  ...[0, 1].map((peer) =>
    fault(`a hung disk and a cut link to follower ${peer + 1}`, (world, store) => {
      hangDisk(store);
      cutOff(world, store, [peersOf(world, store)[peer]!]);
    }),
  ),
  fault("a leader cut off from its peers", (world, store) =>
    cutOff(world, store, peersOf(world, store)),
  ),
  fault("a leader cut off from its peers and PD", (world, store) =>
    cutOff(world, store, [...peersOf(world, store), ...world.members]),
  ),
  fault("a frozen store", (_, store) => pause(store), false),
  fault("a frozen PD leader", (world) => pause(leadingMember(world)), false),
  fault("a PD leader with a hung disk", (world) => changeDisk(leadingMember(world), HUNG), false),
  fault(
    "a frozen store and PD leader",
    (world, store) => [store, leadingMember(world)].forEach(pause),
    false,
  ),
];
