import type { Scenario, Variant } from "../sim/runs/scenario.ts";
import type { RetriedOperation } from "../sim/faults/retries.ts";
import { ANY_CLUSTER, WORKLOAD } from "./common.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import { MOMENTS } from "../sim/faults/moments.ts";
import { COMMON_FEATURES, SWARM_FEATURES } from "../sim/runs/swarm-features.ts";
import { divided } from "../sim/runs/run-length.ts";
import { lostPlacement, unsafeRecovery } from "./disasters.ts";
import { DEVICE_FAULTS } from "../sim/disk/read-fault.ts";

/**
 * Each fault is part of about a third of the seeds. What a seed leaves out matters
 * more than how hard it strikes, as most faults hide what others would show.
 */
const chance = 300_000;

const retry = (operation: RetriedOperation, its: number): Fault => ({
  type: "retry",
  operation,
  chance: its,
  steady: true,
  every: [2000, 7000],
  // A merge is rolled back after three election timeouts.
  lasts: operation === "merge" ? [5000, 8000] : [3000, 7000],
});

/** Everything that there is. */
const EVERYTHING: readonly Fault[] = [
  {
    type: "partition",
    shapes: ["isolate", "halves", "bridge", "ring", "chain", "star", "one_way", "deaf", "mute"],
    among: "servers",
    chance,
    every: [500, 5000],
    lasts: [200, 5000],
  },
  {
    type: "partition",
    shapes: ["isolate", "halves", "bridge"],
    among: "everyone",
    chance,
    every: [1000, 6000],
    lasts: [200, 3000],
  },
  { type: "links", among: "servers", chance, every: [500, 4000], lasts: [200, 4000] },
  { type: "clog", among: "everyone", chance, every: [500, 4000], lasts: [100, 3000] },
  { type: "swizzle", among: "servers", chance, every: [1000, 5000], lasts: [300, 4000] },
  { type: "flap", among: "servers", chance, every: [1000, 5000], lasts: [500, 6000] },
  { type: "wrong_address", chance: chance / 2, every: [300, 3000], lasts: [200, 4000] },
  { type: "hold", chance, every: [500, 5000], lasts: [500, 6000] },
  {
    type: "crash",
    of: "servers",
    power: "sometimes",
    chance,
    every: [300, 4000],
    lasts: [20, 3000],
  },
  { type: "trap", of: "servers", chance, every: [300, 3000], lasts: [100, 3000] },
  { type: "rack", chance, every: [1000, 8000], lasts: [100, 3000] },
  { type: "blackout", chance, every: [2000, 10_000], lasts: [10, 1500] },
  { type: "reconfigure", of: "servers", chance, every: [500, 5000], lasts: [20, 1000] },
  { type: "wipe", regardless: false, chance, every: [2000, 10_000], lasts: [100, 2000] },
  { type: "log_rot", chance, every: [2000, 10_000], lasts: [100, 2000] },
  { type: "lose_server", chance: chance / 3, every: [8000, 30_000], lasts: [1, 1] },
  { type: "lose_in_transition", chance: 400_000, every: [1500, 9000], lasts: [100, 2000] },
  { type: "pause", of: "servers", chance, every: [500, 5000], lasts: [50, 4000] },
  { type: "long_pause", chance: 50_000, every: [200, 5000], lasts: [1, 1] },
  { type: "crash_loop", chance: 150_000, every: [2000, 10_000], lasts: [1000, 6000] },
  { type: "crash_client", chance, every: [50, 1000], lasts: [1, 1] },
  { type: "pause_client", chance, every: [300, 3000], lasts: [100, 4000] },
  ...MOMENTS.map((at): Fault => ({
    type: "ambush",
    at,
    triggerEffects: ["isolate", "mute", "deaf", "crash", "power", "pause"],
    chance,
    every: [0, 400],
    lasts: [20, 2500],
  })),
  { type: "detain", chance, every: [0, 100], lasts: [200, 3500] },
  { type: "betray", chance, every: [2000, 8000], lasts: [500, 3000] },
  { type: "transfer_leader", chance, every: [200, 3000], lasts: [1, 1] },
  { type: "rearrange_region", chance, every: [500, 5000], lasts: [1, 1] },
  { type: "merge_region", chance, every: [300, 3000], lasts: [1, 1] },
  { type: "drain_store", chance, every: [2000, 10_000], lasts: [1000, 8000] },
  { type: "clock_drift", chance, every: [200, 3000], lasts: [1, 1] },
  { type: "clock_step", chance, every: [500, 5000], lasts: [1, 1] },
  { type: "clock_freeze", chance, every: [1000, 6000], lasts: [500, 5000] },
  {
    type: "slow_disk",
    of: "any",
    times: [5, 30, 200],
    chance,
    every: [500, 5000],
    lasts: [200, 4000],
  },
  { type: "sticking_disk", of: "any", chance, every: [500, 5000], lasts: [200, 4000] },
  { type: "hung_disk", of: "any", chance, every: [1000, 8000], lasts: [500, 10_000] },
  { type: "failing_disk", of: "any", chance, every: [1000, 8000], lasts: [200, 2000] },
  { type: "full_disk", of: "any", chance, every: [1000, 8000], lasts: [200, 4000] },
  {
    type: "damage",
    kinds: ["rot", "bad_sector", "stray_write"],
    chance,
    every: [500, 5000],
    lasts: [1, 1],
  },
  { type: "lagging_leader", chance: 500_000, every: [500, 4000], lasts: [2000, 5000] },
  { type: "overload", chance, every: [2000, 10_000], lasts: [300, 3000] },
  { type: "slow_cpu", chance, every: [1000, 8000], lasts: [300, 4000] },
  retry("merge", chance),
  retry("split", chance / 2),
  retry("membership change", chance / 2),
  retry("snapshot", chance / 2),
  { type: "hold_window", chance, every: [500, 4000], lasts: [1000, 4000] },
  { type: "overlap", chance: chance / 2, every: [1000, 6000], lasts: [500, 4000] },
  { type: "slow_link", chance, every: [500, 4000], lasts: [1000, 6000] },
  { type: "bad_reads", chance, every: [1000, 6000], lasts: [50, 3000] },
];

const FOREIGN: readonly Fault["type"][] = [
  "hold_window",
  "reconfigure",
  "lagging_leader",
  "clog",
  "trap",
  "pause_client",
  "full_disk",
];

/** A spike has transactions, whose audit would take the raw clients' keys for damaged records. */
const featuresBeside = ({ registers, inserts, recorded }: Scenario["workload"]): string[] => [
  ...COMMON_FEATURES.filter((feature) => feature !== "spikes" || !(registers || inserts)),
  ...(recorded ? ["direct calls"] : []),
];

/**
 * For the scenario of one feature: about every second seed has a fault that it does not list,
 * every second has small limits, and most have some of the common features.
 */
export const withForeignFaults = (scenario: Scenario): Scenario => ({
  ...scenario,
  hasSmallLimits: true,
  features: featuresBeside(scenario.workload),
  faults: [
    ...scenario.faults,
    ...EVERYTHING.filter(({ type }) => FOREIGN.includes(type)).map((fault) => ({
      ...fault,
      chance: 100_000,
    })),
  ],
});

/** Faults that destroy data or remove stores, assuming that the rest of the cluster survives. */
const UNFIT_FOR_DISASTERS: readonly Fault["type"][] = [
  "wipe",
  "log_rot",
  "lose_server",
  "lose_in_transition",
  "damage",
  "drain_store",
];

/** The disaster of a dedicated scenario, with its clients, under the swarm's faults and limits. */
const withDisasterOf = (
  { name, cluster, workload, disaster, livenessMs }: Scenario,
  unfit: readonly Fault["type"][],
): Variant => ({
  name,
  weight: 1,
  change: ({ scheduling: _, ...scenario }) => ({
    ...scenario,
    ...(disaster && { disaster }),
    cluster,
    workload,
    livenessMs,
    faults: scenario.faults.filter(
      ({ type }) => ![...UNFIT_FOR_DISASTERS, ...unfit].includes(type),
    ),
    features: ["planned stops"],
    lengths: [[1, "medium"]],
    restoresPlacement: false,
    testsRecoveryTime: false,
  }),
});

/**
 * Anything may happen at once, on any cluster with any settings. Nobody asks for fewer than three
 * replicas: damage that has not been met yet could then be all that is left.
 */
export const swarm: Scenario = {
  name: "swarm",
  summary: "any faults at once: each seed has a random subset",
  weight: 27,
  cluster: { ...ANY_CLUSTER, hosts: [0, 3] },
  workload: { ...WORKLOAD, splits: 5, replicaCounts: [3, 3, 4, 5] },
  faults: [
    ...EVERYTHING,
    {
      type: "bad_reads",
      kinds: DEVICE_FAULTS,
      chance: chance / 3,
      every: [2000, 10_000],
      lasts: [200, 5000],
    },
  ],
  network: "any",
  safetyMs: 30_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: ["hibernateMs"],
  buggify: true,
  requestPath: 200_000,
  verification: 150_000,
  features: featuresBeside(WORKLOAD),
  testsRecoveryTime: true,
  bursts: { maxEvents: 22_000 },
  lengths: [
    [7, "short"],
    [2, "medium"],
    [1, "long"],
  ],
  scheduling: "balance",
  restoresPlacement: true,
  hasSmallLimits: true,
  variants: [
    { name: "", weight: 8, change: (scenario) => scenario },
    // The operator gives up whatever is unreadable during the recovery.
    withDisasterOf(unsafeRecovery, ["bad_reads"]),
    // Only the clocks bound timestamps that no store has seen. A new client takes any cluster.
    withDisasterOf(lostPlacement, ["clock_step", "clock_freeze", "crash_client"]),
  ],
};

/**
 * A long run spends most of its events on ticks and retries while a fault lasts. This one has short
 * timeouts, brief faults and few features, so that its events are transactions and transitions.
 */
const DENSE: Variant = {
  name: "dense",
  weight: 2,
  change: (scenario) => ({
    ...scenario,
    cluster: { stores: [3, 3, 4], members: [1, 1, 3], replicas: [3] },
    workload: {
      ...scenario.workload,
      recorded: 16,
      appenders: 0,
      timestamps: 0,
      thinkMs: 20,
      isDense: true,
    },
    featureRarity: 5,
    faults: scenario.faults.map((fault) => ({
      ...fault,
      every: divided(fault.every, 5),
      lasts: divided(fault.lasts, 60),
    })),
    knobs: {
      ...scenario.knobs,
      storeHeartbeatMs: 300,
      regionHeartbeatMs: 300,
      mergeIntervalMs: 1000,
      tickMs: 40,
      heartbeatMs: 80,
      electionMs: 320,
      turnUs: 20,
      turnDelayUs: 20,
    },
    network: "calm",
    safetyMs: 4000,
    bursts: { maxEvents: 16_000 },
    length: "short",
    testsRecoveryTime: false,
  }),
};

/**
 * A dense run under load: many transactions are in flight at each fault, and steps, log entries and
 * messages carry batches. Its settings are the usual ones, with tables as large as the load needs.
 */
const BUSY: Variant = {
  name: "busy",
  weight: 4,
  change(scenario) {
    const dense = DENSE.change(scenario);
    return {
      ...dense,
      workload: { ...dense.workload, recorded: 3, appenders: 4, thinkMs: 30 },
      settings: "usual",
      knobs: {
        ...dense.knobs,
        turnDelayUs: 500,
        memtableBytes: 1 << 18,
        freezeLogBytes: 1 << 18,
        blockBytes: 1 << 12,
        tableBytes: 1 << 16,
        levelBytes: 1 << 17,
        debtBytes: 1 << 19,
      },
      safetyMs: 6000,
      bursts: { maxEvents: 36_000, lengthsMs: [100, 200, 400], operations: 60 },
    };
  },
};

/** The same around transactions, whose isolation is judged. */
export const swarmTransactions: Scenario = {
  ...swarm,
  name: "swarm-transactions",
  summary: "any faults and features at once around recorded transactions, checked for isolation",
  weight: 8,
  features: SWARM_FEATURES.filter((feature) => !feature.includes("keyspace")),
  // The features of this scenario need the whole time to meet each other.
  lengths: undefined,
  variants: [{ name: "", weight: 1, change: (scenario) => scenario }, DENSE, BUSY],
  // A restore forgets barriers and etcd keys, and raises the safe point past running transactions.
  restoresPlacement: false,
  workload: {
    ...WORKLOAD,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    recorded: 6,
    appenders: 1,
    lockResolvers: 1,
    futureReaders: 1,
    thinkMs: 50,
    splits: 5,
  },
  faults: [
    ...EVERYTHING,
    retry("flashback", chance),
    retry("ingestion", chance),
    { type: "hold_transactions", chance, every: [500, 4000], lasts: [500, 4000] },
    { type: "hung_storage", chance: chance / 2, every: [2000, 10_000], lasts: [500, 4000] },
  ],
};
