/**
 * Makes a world: draws the settings of the seed, sets up servers with their disks and clocks, and
 * the clients of the scenario's workload.
 */
import type { Key } from "../engine/base/bytes.ts";
import type { PeerId, StoreId } from "../engine/base/ids.ts";
import { createWire } from "../engine/base/wire.ts";
import type { Member } from "../engine/placement/types.ts";
import { TableCache } from "../engine/storage/table/cache.ts";
import type { Client, Drain, Machine, PlacementMachine, StoreMachine, World } from "./model.ts";
import type { Scenario } from "./scenario.ts";
import type { Line } from "./trace/trace.ts";
import type { Inserts } from "./workloads/inserts.ts";
import type { Registers } from "./workloads/registers.ts";
import { checksOf } from "./checkers/checks.ts";
import { type Clock, clockOf } from "./clock/clock.ts";
import { placementConfig, storeConfig } from "./configs.ts";
import { decisionsOf, drawsOf, seededDraws } from "./decisions/decisions.ts";
import type { EventLog } from "./debug/event-log.ts";
import { type Schedule, WHOLE } from "./decisions/schedule.ts";
import type { DecisionLog } from "./decisions/decision-log.ts";
import { SimulatedDisk } from "./disk/disk.ts";
import { diskRandomnessOf } from "./disk/randomness.ts";
import { emptyQueue } from "./event-queue.ts";
import type { Recorder } from "./timeline/recorder.ts";
import { drawSites } from "./faults/buggify.ts";
import { drawKnobs, drawProfile } from "./knobs.ts";
import { EVERYBODY } from "./liveness/core.ts";
import { networkOf } from "./network/network.ts";
import { nameOf } from "./names.ts";
import { lanesOf } from "./network/lanes.ts";
import { below, between, type Random } from "./random.ts";
import { traceOf } from "./trace/trace.ts";
import { auditOf } from "./workloads/audit.ts";
import type { Audit } from "./workloads/audit.ts";
import { bankAudit } from "./workloads/bank-audit.ts";
import { type Bank, bankBorder, bankClient, bankOf } from "./workloads/bank.ts";
import { lockResolverClient } from "./workloads/lock-resolver.ts";
import { collectorClient } from "./workloads/collector.ts";
import { resurrectionClient } from "./workloads/resurrection.ts";
import { insertClient } from "./workloads/inserts.ts";
import { recordedAudit } from "./workloads/isolation/audit.ts";
import { recordedClient } from "./workloads/isolation/client.ts";
import {
  type WorkloadState,
  workloadStateBorder,
  workloadStateOf,
} from "./workloads/isolation/state.ts";
import { membershipClient } from "./workloads/membership.ts";
import { registerClient } from "./workloads/registers.ts";
import { flashbackClient } from "./workloads/flashback.ts";
import { splitClient } from "./workloads/splitter.ts";
import { strayClient } from "./workloads/future-reads.ts";
import { timestampClient } from "./workloads/timestamps.ts";
import { transactionalSplitter } from "./workloads/transactional-splitter.ts";
import { churnClient } from "./workloads/churn.ts";
import { queueClient } from "./workloads/queue.ts";
import { deployMember, firstLevel } from "./machines/first-start.ts";
import { ETCD_CLIENTS, EtcdWorkload } from "./workloads/etcd/workload.ts";
import { tableBorder, tableClient } from "./workloads/table/client.ts";
import { ingestionClient } from "./workloads/ingestion.ts";
import { sharedLockClient } from "./workloads/shared-locks.ts";

export interface Options {
  /** Told each line of the story as it comes. */
  readonly onLine: ((line: Line) => void) | undefined;
  /** Called when nothing more happens, and the checks of what was seen begin. */
  readonly onChecks: (() => void) | undefined;
  /** Shown the world as it is at the end of the run. */
  readonly inspect: ((world: World) => void) | undefined;
  /** Keeps the hash after every event, for comparing runs. */
  readonly recorded: boolean;
  /** What is laid down and what is drawn; all is drawn by `WHOLE`. */
  readonly schedule: Schedule;
  /** The run is broken off at this virtual time. */
  readonly untilUs: number | undefined;
  /** Written to: what was decided. */
  readonly decisionLog: DecisionLog | undefined;
  /** Records the timeline. */
  readonly timeline: Recorder | undefined;
  /** Keeps every event of the run, and may hold it. */
  readonly eventLog: EventLog | undefined;
  /** Counts abstract states (`search/novelty.ts`). */
  readonly novelty: boolean;
  /** Nodes that are kept for clients from outside (`join` in `workloads/async-client.ts`). */
  readonly guests: number;
}

export const DEFAULT_OPTIONS: Options = {
  onLine: undefined,
  onChecks: undefined,
  inspect: undefined,
  recorded: false,
  schedule: WHOLE,
  untilUs: undefined,
  decisionLog: undefined,
  timeline: undefined,
  eventLog: undefined,
  novelty: false,
  guests: 0,
};

/** A world at time 0, and what the run needs of it later. */
export interface Built {
  readonly world: World;
  readonly inserts: Inserts;
  readonly audit: Audit;
  readonly etcd: EtcdWorkload | undefined;
}

export function build(scenario: Scenario, seed: string, drain: Drain, options: Options): Built {
  const { schedule, decisionLog } = options;
  const decisions = decisionsOf(
    `${scenario.seedName ?? scenario.name}/${seed}`,
    schedule,
    decisionLog,
  );
  const knobs = drawKnobs(decisions, scenario, schedule.byReference === true);
  const profile = drawProfile(decisions, scenario);
  const nodes = knobs.stores + knobs.members + clientCount(scenario) + options.guests;
  const stores: StoreMachine[] = [];
  const members: PlacementMachine[] = [];
  const clients: Client[] = [];
  const world: World = {
    seed,
    knobs,
    sites: drawSites(decisions, scenario),
    decisions,
    queue: emptyQueue(),
    due: { time: 0, sequence: 0, event: { type: "action", name: "none", run: () => undefined } },
    timeUs: 0,
    events: 0,
    network: networkOf(
      nodes,
      profile,
      lanesOf(decisions, (node) => nameOf(world, node)),
    ),
    wire: createWire(),
    trace: traceOf(options.onLine, options.recorded),
    servers: [],
    stores,
    members,
    clients,
    watchers: [],
    successorWatchers: [],
    checks: checksOf(),
    coverage: new Map(),
    novelty: options.novelty ? new Map() : undefined,
    nextCall: 1,
    nextOrder: 0,
    phase: "safety",
    leftOut: EVERYBODY,
    fewestReplicas: Math.min(knobs.replicas, ...scenario.workload.replicaCounts),
    losesGroups: scenario.faults.some((fault) => "regardless" in fault && fault.regardless),
    operationsInFlight: 0,
    clientsActive: true,
    still: new Map(),
    stirred: false,
    drain,
    timeline: options.timeline,
    eventLog: options.eventLog,
  };
  for (let i = 0; i < knobs.stores; i++) stores.push(storeMachine(world, i));
  const all = Array.from({ length: knobs.members }, (_, i) => memberOf(i));
  for (let i = 0; i < knobs.members; i++) {
    members.push(placementMachine(world, knobs.stores + i, all, i));
  }
  (world.servers as Machine[]).push(...stores, ...members);
  const inserts: Inserts = {
    valueBytes: knobs.valueBytes,
    thinkUs: scenario.workload.thinkMs * 1000,
    acknowledged: new Map(),
    unknown: new Map(),
  };
  const bank = scenario.workload.bank > 0 ? bankOf(world) : undefined;
  const workloadState = scenario.workload.recorded > 0 ? workloadStateOf(world) : undefined;
  addClients(world, scenario, inserts, bank, workloadState);
  const etcd = scenario.workload.etcd === true ? new EtcdWorkload(world) : undefined;
  return { world, inserts, etcd, audit: auditFor(world, nodes - 1, bank, workloadState) };
}

function auditFor(
  world: World,
  node: number,
  bank: Bank | undefined,
  workloadState: WorkloadState | undefined,
): Audit {
  if (bank !== undefined) return bankAudit(world, node, bank);
  if (workloadState !== undefined) return recordedAudit(world, node, workloadState);
  return auditOf(world, node, seededDraws(world.decisions, "auditor"));
}

/** All clients of the workload, and the auditor. */
function clientCount({ workload }: Scenario): number {
  const single = (workload.splits > 0 ? 1 : 0) + (workload.replicaCounts.length > 0 ? 1 : 0);
  return (
    workload.registers +
    workload.inserts +
    workload.timestamps +
    workload.bank +
    workload.recorded +
    workload.collectors +
    workload.lockResolvers +
    workload.deleters +
    (workload.etcd === true ? ETCD_CLIENTS : 0) +
    (workload.queue === true ? 1 : 0) +
    (workload.churn === undefined ? 0 : 1) +
    (workload.importers ?? 0) +
    (workload.sharedLockers ?? 0) +
    workload.futureReaders +
    (workload.tableUsers === undefined ? 0 : workload.tableUsers + 1) +
    workload.flashbackUsers +
    single +
    1
  );
}

function addClients(
  world: World,
  { workload, safetyMs }: Scenario,
  inserts: Inserts,
  bank: Bank | undefined,
  workloadState: WorkloadState | undefined,
): void {
  const { knobs } = world;
  const clients = world.clients;
  const add = (make: (node: number, name: string) => Client): void => {
    clients.push(make(world.servers.length + clients.length, `client${clients.length + 1}`));
  };
  const thinkUs = workload.thinkMs * 1000;
  const registers: Registers = {
    slots: knobs.slots,
    mix: workload.mix,
    replicaReads: workload.replicaReads,
    valueBytes: knobs.valueBytes,
    thinkUs,
    used: Array.from({ length: knobs.slots }, () => 0),
  };
  for (let i = 0; i < workload.registers; i++) {
    add((node, name) => registerClient(world, node, name, registers));
  }
  for (let i = 0; i < workload.inserts; i++) {
    add((node, name) => insertClient(world, node, name, inserts));
  }
  for (let i = 0; i < workload.timestamps; i++) {
    add((node, name) => timestampClient(world, node, name, thinkUs));
  }
  if (bank !== undefined) {
    for (let i = 0; i < workload.bank; i++) {
      add((node, name) => bankClient(world, node, name, bank, thinkUs));
    }
  } else if (workloadState !== undefined) {
    for (let i = 0; i < workload.recorded; i++) {
      add((node, name) => recordedClient(node, name, workloadState, thinkUs));
    }
  }
  const border = borderOf(bank, workloadState);
  if (border !== undefined && workload.splits > 0) {
    add((node, name) => transactionalSplitter(world, node, name, workload.splits, border));
  } else if (workload.splits > 0) {
    const options = { slots: knobs.slots, most: workload.splits, thinkUs: 1_500_000 };
    add((node, name) => splitClient(world, node, name, options));
  }
  for (let i = 0; i < workload.collectors; i++) {
    add((node, name) => collectorClient(world, node, name, workload.lifeTimesMs));
  }
  for (let i = 0; i < workload.lockResolvers; i++) {
    add((node, name) => lockResolverClient(world, node, name));
  }
  for (let i = 0; i < workload.deleters; i++) {
    add((node, name) => resurrectionClient(world, node, name, thinkUs));
  }
  if (workload.queue === true) add((node, name) => queueClient(world, node, name));
  if (workload.tableUsers !== undefined) {
    for (let i = 0; i < workload.tableUsers; i++)
      add((node, name) => tableClient(world, node, name, thinkUs));
    add((node, name) => transactionalSplitter(world, node, name, workload.splits, tableBorder));
  }
  for (let i = 0; i < (workload.importers ?? 0); i++) {
    add((node, name) => ingestionClient(world, node, name, thinkUs));
  }
  for (let i = 0; i < (workload.sharedLockers ?? 0); i++) {
    add((node, name) => sharedLockClient(world, node, name, thinkUs));
  }
  const { churn } = workload;
  if (churn !== undefined) {
    add((node, name) => churnClient(world, node, name, churn, (safetyMs / 2) * 1000));
  }
  for (let i = 0; i < workload.flashbackUsers; i++) {
    add((node, name) => flashbackClient(world, node, name, thinkUs));
  }
  if (border !== undefined) {
    for (let i = 0; i < workload.futureReaders; i++) {
      add((node, name) => strayClient(world, node, name, border));
    }
  }
  if (workload.replicaCounts.length > 0) {
    const counts = workload.replicaCounts.filter((count) => count <= knobs.stores);
    const options = { counts, thinkUs: 3_000_000 };
    add((node, name) => membershipClient(world, node, name, options));
  }
}

/** Keys of the transactional workload, as a splitter wants them; undefined where there is none. */
function borderOf(
  bank: Bank | undefined,
  workloadState: WorkloadState | undefined,
): ((random: Random) => Key) | undefined {
  if (bank !== undefined) return (random) => bankBorder(bank, random);
  return workloadState === undefined
    ? undefined
    : (random) => workloadStateBorder(workloadState, random);
}

/** Even good clocks are a little off, and every machine has been up for a while. */
function clockFor(world: World, name: string): Clock {
  const random = drawsOf(world.decisions, `clock/${name}`);
  return clockOf(
    between(random, 1, 1_000_000_000),
    between(random, -50, 50),
    between(random, -100_000, 100_000),
  );
}

/** Here and below field by field: machines of one kind then have one shape in every run. */
function storeMachine(world: World, i: number): StoreMachine {
  const name = `store ${i + 1}`;
  const disk = new SimulatedDisk();
  return {
    kind: "store",
    node: i,
    name,
    clock: clockFor(world, name),
    disk,
    diskRandomness: diskRandomnessOf(world.decisions, name),
    status: "down",
    trap: undefined,
    losses: [],
    tickMs: world.knobs.tickMs,
    incarnation: 0,
    starts: 0,
    turnDue: false,
    busyUntilUs: 0,
    nextTicket: 1,
    serving: new Map(),
    streams: new Map(),
    tables: new TableCache(disk, 0),
    watched: new TableCache(disk.observer(), 0),
    jobs: new Map(),
    id: 0 as StoreId,
    config: {
      ...storeConfig(world.knobs, i, seedOf(world, name)),
      maxLevel: firstLevel(world.knobs),
    },
    state: undefined,
    inbox: [],
    leader: i,
    seen: new Map(),
    seenReplicas: undefined,
  };
}

function placementMachine(
  world: World,
  node: number,
  members: readonly Member[],
  i: number,
): PlacementMachine {
  const name = `pd ${i + 1}`;
  return {
    kind: "placement",
    node,
    name,
    clock: clockFor(world, name),
    disk: new SimulatedDisk(),
    diskRandomness: diskRandomnessOf(world.decisions, name),
    status: "down",
    trap: undefined,
    losses: [],
    tickMs: world.knobs.tickMs,
    incarnation: 0,
    starts: 0,
    turnDue: false,
    busyUntilUs: 0,
    nextTicket: 1,
    serving: new Map(),
    streams: new Map(),
    id: (i + 1) as PeerId,
    config: deployMember(
      world.knobs,
      placementConfig(world.knobs, members, i, seedOf(world, name)),
    ),
    state: undefined,
    inbox: [],
  };
}

const memberOf = (i: number): Member => ({
  id: (i + 1) as PeerId,
  name: `pd${i + 1}`,
  peerUrls: [`http://pd${i + 1}:2380`],
  clientUrls: [`http://pd${i + 1}:2379`],
});

const seedOf = (world: World, name: string): number =>
  below(seededDraws(world.decisions, `engine/${name}`), 0x7fffffff);
