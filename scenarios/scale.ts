/** The transactional swarm with hundreds of regions, and for a virtual hour. */
import type { Scenario } from "../sim/runs/scenario.ts";
import { swarmTransactions } from "./swarm.ts";
import type { Fault } from "../sim/faults/fault-event.ts";

/** The swarm's faults at `times` their intervals. A triggered fault would fire for every region. */
const rarerFaults = (times: number): readonly Fault[] =>
  swarmTransactions.faults
    .filter(({ type }) => type !== "ambush" && type !== "detain")
    .map((fault) => ({ ...fault, every: [fault.every[0] * times, fault.every[1] * times] }));

const { bursts: _, ...WITHOUT_BURSTS } = swarmTransactions;

/** Ticks and heartbeats are most of the events, so their intervals are longer than usual. */
const LARGE: Scenario = {
  ...WITHOUT_BURSTS,
  variants: undefined,
  verification: 0,
  cluster: { stores: [3], members: [1], replicas: [3] },
  features: ["GC", "stale reads", "follower reads", "merges", "balancing", "ingestion"],
  network: "calm",
  livenessMs: 180_000,
  settings: "usual",
  buggify: false,
  knobs: {
    tickMs: 250,
    heartbeatMs: 750,
    electionMs: 3000,
    regionHeartbeatMs: 10_000,
    resolveMs: 5000,
    storeLimit: 600,
    freezeLogBytes: 1 << 18,
    memtableBytes: 1 << 18,
    tableBytes: 1 << 16,
    levelBytes: 1 << 18,
    manifestBytes: 1 << 20,
  },
};

export const manyRegions: Scenario = {
  ...LARGE,
  name: "many-regions",
  summary: "recorded transactions on 200 regions under the swarm's faults",
  weight: 1,
  workload: {
    ...LARGE.workload,
    regions: 200,
    recorded: 4,
    appenders: 0,
    thinkMs: 200,
    splits: 0,
    lockResolvers: 0,
    timestamps: 0,
  },
  faults: rarerFaults(5),
  // PD's own merges would remove the regions as fast as they are made.
  knobs: { ...LARGE.knobs, mergeIntervalMs: 3_600_000 },
  safetyMs: 20_000,
};

export const oneHour: Scenario = {
  ...LARGE,
  name: "one-hour",
  summary: "a virtual hour of sparse transactions and faults, with GC's default life time",
  weight: 1,
  workload: {
    ...LARGE.workload,
    recorded: 3,
    thinkMs: 40_000,
    lifeTimesMs: [600_000],
    lockResolvers: 0,
    futureReaders: 0,
    timestamps: 0,
  },
  faults: rarerFaults(200),
  knobs: {
    ...LARGE.knobs,
    tickMs: 750,
    storeHeartbeatMs: 4000,
    windowMs: 10_000,
    pollMs: 10_000,
    resolveMs: 20_000,
    regionHeartbeatMs: 30_000,
    mergeIntervalMs: 1_800_000,
  },
  safetyMs: 3_600_000,
};
