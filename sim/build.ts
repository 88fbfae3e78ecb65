/**
 * Makes a world: draws the settings of the seed, sets up servers with their disks and clocks, and
 * the clients of the scenario's workload.
 */
import type { PeerId, StoreId } from "../engine/base/ids.ts";
import { createWire } from "../engine/base/wire.ts";
import type { Member } from "../engine/placement/types.ts";
import { TableCache } from "../engine/storage/table/cache.ts";
import type {
  Client,
  Drain,
  Machine,
  PlacementMachine,
  Process,
  StoreMachine,
  World,
} from "./kernel/world.ts";
import type { Scenario } from "./runs/scenario.ts";
import { type OnLine, traceOf } from "./base/trace/trace.ts";
import { type Inserts, insertsOf } from "./workloads/inserts.ts";
import { type Clock, clockOf } from "./clock/clock.ts";
import { ownKnobs } from "./cluster/changeable-settings.ts";
import { placementConfig, storeConfig } from "./cluster/configs.ts";
import { decisionsOf, drawsOf, seededLater, seededDraws } from "./base/decisions/decisions.ts";
import { type EventLog, recordEvents } from "./runs/event-log.ts";
import { type Schedule, WHOLE } from "./base/decisions/schedule.ts";
import type { DecisionLog } from "./base/decisions/decision-log.ts";
import { SimulatedDisk } from "./disk/disk.ts";
import { diskRandomnessOf } from "./disk/randomness.ts";
import { emptyQueue } from "./kernel/event-queue.ts";
import { type Recorder, recordTimeline } from "./runs/timeline/recorder.ts";
import { drawSites, liveSites } from "./kernel/buggify.ts";
import { drawKnobs, drawProfile } from "./runs/knobs.ts";
import { networkOf } from "./network/network.ts";
import { nameOf } from "./kernel/names.ts";
import { lanesOf } from "./network/lanes.ts";
import { below, between } from "./base/random.ts";
import { withDrawnLength } from "./runs/run-length.ts";
import { deployMember } from "./kernel/machines/first-start.ts";
import { addClients, clientCount, type Workloads } from "./runs/workload-clients.ts";
import { drawTiming } from "./kernel/timing.ts";
import { installPlugins } from "./kernel/machines/plugins.ts";
import { drawFeatures, withFeatures } from "./runs/swarm-features.ts";
import type { CheckName } from "./checkers/verdict.ts";
import { EncryptedDisk } from "./disk/encrypted-disk.ts";
import { encryptionChecker } from "./checkers/encryption.ts";
import { faultLimits } from "./cluster/fault-limits.ts";
import { CHECKERS } from "./checkers/registry.ts";
import { countCoverage } from "./checkers/search/count-coverage.ts";
import { installFaults } from "./faults/fault-event.ts";
import { countStates } from "./checkers/search/novelty.ts";
import { on } from "./kernel/run-state.ts";
import { REQUEST_SENT } from "./kernel/events.ts";
import { drawRequestPath } from "./cluster/service/request-path.ts";
import { withDrawnVariant } from "./runs/variants.ts";
import { proberNames } from "./cluster/deployment.ts";
import { deploy } from "./runs/deployment/servers.ts";
import { TIMED_CHECKS } from "./runs/deployment/scenario.ts";

export interface Options {
  /** Told each line of the story as it comes. */
  readonly onLine: OnLine | undefined;
  /** Called when nothing more happens, and the checks of what was seen begin. */
  readonly onChecks: (() => void) | undefined;
  /** Gets every request and stream message that a node sends to a server. */
  readonly onCall?: (call: unknown) => void;
  /** Shown the world as it is at the end of the run. */
  readonly inspect: ((world: World) => void) | undefined;
  /** Keeps the hash after every event, for comparing runs. */
  readonly recorded: boolean;
  /** Which decisions are explicit and which are drawn. `WHOLE` draws all of them. */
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
  /** Checks whose violations do not end the run. */
  readonly ignoredChecks?: readonly CheckName[];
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
export interface Built extends Workloads {
  readonly world: World;
  /** The features that are on, and the scenario as they change it. */
  readonly features: readonly string[];
  readonly scenario: Scenario;
  readonly inserts: Inserts;
}

export function build(written: Scenario, seed: string, drain: Drain, options: Options): Built {
  const { schedule, decisionLog } = options;
  const decisions = decisionsOf(
    `${written.seedName ?? written.name}/${seed}`,
    schedule,
    decisionLog,
  );
  const variant = withDrawnVariant(decisions, written);
  const features = drawFeatures(decisions, variant);
  const featured = withFeatures(variant, features);
  const { deployment } = written;
  const drawn = drawKnobs(decisions, featured, schedule.byReference === true);
  // A schedule cannot change the size of a deployment.
  const knobs =
    deployment === undefined
      ? drawn
      : { ...drawn, stores: deployment.stores.length, members: deployment.members.length };
  const scenario = withDrawnLength(decisions, featured);
  const profile = drawProfile(decisions, scenario);
  const probers = deployment === undefined ? 0 : proberNames(deployment).length;
  const nodes = knobs.stores + knobs.members + clientCount(scenario) + options.guests + probers;
  const ignored = [...(options.ignoredChecks ?? []), ...(deployment ? TIMED_CHECKS : [])];
  const stores: StoreMachine[] = [];
  const members: PlacementMachine[] = [];
  const clients: Client[] = [];
  const world: World = {
    seed,
    knobs,
    timing: scenario.timing ?? drawTiming(decisions, scenario.settings === "usual"),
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
    authorize: undefined,
    checks: { violation: undefined, ignored: new Set(ignored), counts: new Map() },
    moduleStates: new Map(),
    nextCall: 1,
    phase: "safety",
    pausedClients: new Map(),
    needsDrain: false,
    drain,
    breakpoint: options.eventLog,
  };
  installModules(world, scenario, options);
  for (let i = 0; i < knobs.stores; i++) stores.push(storeMachine(world, i, scenario));
  for (const store of stores) installPlugins(store, scenario.plugins ?? new Map());
  for (let i = 0; i < knobs.members; i++) members.push(placementMachine(world, i, scenario));
  (world.servers as Machine[]).push(...stores, ...members);
  if (deployment !== undefined) deploy(world, deployment);
  return { world, features, scenario, inserts: insertsOf(world), ...addClients(world, scenario) };
}

/** Sets up everything that listens to the kernel. */
function installModules(world: World, scenario: Scenario, options: Options): void {
  const { faults } = scenario;
  for (const [site, live] of drawSites(world.decisions, scenario)) liveSites(world).set(site, live);
  faultLimits(world).losesGroups = faults.some(
    (fault) => "regardless" in fault && fault.regardless,
  );
  // The request path would change the timing of a user's program.
  if (scenario.driver === undefined) drawRequestPath(world, scenario.requestPath ?? 0);
  for (const watch of scenario.checkers ?? [...CHECKERS, countCoverage]) watch(world);
  installFaults(world);
  const { novelty, timeline, eventLog, onCall } = options;
  if (novelty) countStates(world);
  if (timeline !== undefined) recordTimeline(world, timeline);
  if (eventLog !== undefined) recordEvents(world, eventLog);
  if (onCall !== undefined) on(world, REQUEST_SENT, (_, request) => onCall(request));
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

function diskFor(world: World, name: string, { encrypted }: Scenario): SimulatedDisk {
  const disk =
    encrypted === true
      ? new EncryptedDisk(
          seededLater(world.decisions, `encryption/${name}`),
          encryptionChecker(world, name),
        )
      : new SimulatedDisk();
  if (disk instanceof EncryptedDisk) disk.changesMethod = world.knobs.changesEncryption;
  disk.staleCaching = 0.75;
  return disk;
}

/** What stores and placement members have in common at time 0. */
const processOf = (world: World, node: number, name: string, scenario: Scenario): Process => ({
  node,
  name,
  clock: clockFor(world, name),
  disk: diskFor(world, name, scenario),
  diskRandomness: diskRandomnessOf(world.decisions, name),
  status: "down",
  losses: [],
  tickMs: world.knobs.tickMs,
  incarnation: 0,
  starts: 0,
  startedUs: 0,
  hasStoppedItself: false,
  turnDue: false,
  busyUntilUs: 0,
  busyUs: 0,
  outputAtUs: 0,
  cpuSlowdown: 1,
  logStalls: undefined,
  nextTicket: 1,
  serving: new Map(),
  streams: new Map(),
});

function storeMachine(world: World, i: number, scenario: Scenario): StoreMachine {
  const common = processOf(world, i, `store ${i + 1}`, scenario);
  const { name, disk } = common;
  const knobs = ownKnobs(world.decisions, world.knobs, name);
  return {
    kind: "store",
    ...common,
    tables: new TableCache(disk, 0),
    watched: new TableCache(disk.observer(), 0),
    regionScale: 1,
    jobs: new Map(),
    id: 0 as StoreId,
    config: { ...storeConfig(knobs, i, seedOf(world, name)), maxLevel: world.knobs.firstLevel },
    state: undefined,
    inbox: [],
    seen: new Map(),
    seenReplicas: undefined,
  };
}

function placementMachine(world: World, i: number, scenario: Scenario): PlacementMachine {
  const name = `pd ${i + 1}`;
  const knobs = ownKnobs(world.decisions, world.knobs, name);
  const members = Array.from({ length: knobs.members }, (_, at) => memberOf(at));
  return {
    kind: "placement",
    ...processOf(world, knobs.stores + i, name, scenario),
    id: (i + 1) as PeerId,
    config: deployMember(knobs, placementConfig(knobs, members, i, seedOf(world, name))),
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
