/** Requests as other clients send them, with every reply compared with a model. */
import { DEFAULT_SETTINGS } from "../engine/placement/policy/settings.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import type { Fault } from "../sim/faults/fault-event.ts";
import { keyspaces } from "./keyspaces.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";

/**
 * No fault duplicates calls: the workloads do that themselves, so that the history has each copy.
 */
const FAULTS: readonly Fault[] = [
  { type: "transfer_leader", chance: 800_000, every: [100, 1000], lasts: [1, 1], steady: true },
  { type: "merge_region", chance: 500_000, every: [300, 2000], lasts: [1, 1], steady: true },
  { type: "rearrange_region", chance: 200_000, every: [1000, 5000], lasts: [1, 1] },
  {
    type: "crash",
    of: "servers",
    power: "sometimes",
    chance: 600_000,
    every: [2000, 6000],
    lasts: [50, 1000],
  },
  {
    type: "partition",
    shapes: ["isolate", "mute", "deaf"],
    among: "servers",
    chance: 400_000,
    every: [2000, 6000],
    lasts: [200, 2500],
  },
  { type: "pause", of: "stores", chance: 300_000, every: [2000, 6000], lasts: [100, 2500] },
  {
    type: "slow_disk",
    of: "any",
    times: [10, 100],
    chance: 400_000,
    every: [500, 3000],
    lasts: [500, 3000],
  },
  {
    type: "hold",
    types: ["call ", "append_request", "read_index_response"],
    chance: 300_000,
    every: [2000, 6000],
    lasts: [50, 500],
  },
];

/** Rounds without faults expect every request to succeed, so PD must not merge during the run. */
const NO_MERGES = { mergeIntervalMs: DEFAULT_SETTINGS["split-merge-interval"] };

const protocolTransactions: Scenario = {
  name: "protocol-transactions",
  summary:
    "every transactional RPC and option on one store, with late duplicates, compared with a model",
  weight: 10,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...NO_WORKLOAD, protocol: "transactions", thinkMs: 10, splits: 6 },
  faults: [],
  network: "calm",
  safetyMs: 5000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
  knobs: NO_MERGES,
};

const protocolFaults: Scenario = {
  ...protocolTransactions,
  name: "protocol-faults",
  summary: "the same under crashes, partitions, splits, merges and leader changes",
  weight: 1,
  cluster: { stores: [3, 3, 4], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, protocol: "contention", thinkMs: 10, splits: 6 },
  faults: FAULTS,
  knobs: {},
  safetyMs: 10_000,
};

const protocolScheduler: Scenario = {
  ...protocolTransactions,
  name: "protocol-scheduler",
  summary:
    "the order and timing of lock waits, deadlocks, lock handovers, safe timestamps and rejections",
  weight: 7,
  cluster: { stores: [3], members: [1], replicas: [3, 3, 1] },
  workload: { ...NO_WORKLOAD, protocol: "scheduler", thinkMs: 10, splits: 5 },
  safetyMs: 15_000,
  settings: "usual",
  knobs: { ...NO_MERGES, regionHeartbeatMs: 200, resolveMs: 200, schedulers: false },
  deviations: { "placement.schedulers": "the rounds place the leaders, and time the replies" },
  // Rounds move leaders to another store.
  supports: { stores: [2, MAX_STORES] },
};

const withoutFaults = (scenario: Scenario): Scenario => ({
  ...scenario,
  cluster: protocolTransactions.cluster,
  faults: [],
  knobs: NO_MERGES,
});

/** PD creates it at its start, so it must not be among `CREATED_KEYSPACES`, whose ids differ. */
const inKeyspace = (scenario: Scenario): Scenario => ({
  ...scenario,
  workload: { ...scenario.workload, protocolKeyspace: "first" },
});

const protocolFeatures: Scenario = {
  ...protocolFaults,
  name: "protocol-features",
  summary: "every transactional RPC under watches, backups and log backups, also in a keyspace",
  weight: 5,
  workload: { ...protocolFaults.workload, protocol: "features" },
  variants: [
    { name: "", weight: 1, change: (scenario) => scenario },
    { name: "keyspace", weight: 1, change: inKeyspace },
    { name: "calm", weight: 1, change: withoutFaults },
    { name: "calm keyspace", weight: 1, change: (scenario) => inKeyspace(withoutFaults(scenario)) },
  ],
  deviations: { ...keyspaces.deviations },
};

const protocolRaw: Scenario = {
  ...protocolFaults,
  name: "protocol-raw",
  summary: "every raw RPC and the raw client, with TTLs and range deletes, under faults",
  weight: 1,
  workload: { ...NO_WORKLOAD, protocol: "raw", thinkMs: 10, splits: 8 },
  knobs: { spaceCheckMs: 0 },
  deviations: {
    "store.region.raw.ttlEnabled": "the workload writes values that expire",
    "store.space.checkMs": "a store may remove a value that is live by the next leader's clock",
  },
};

const protocolPlacement: Scenario = {
  ...protocolFaults,
  name: "protocol-placement",
  summary: "GC barriers, etcd transactions, region lookups and resource groups while PD fails over",
  weight: 6,
  cluster: { stores: [1, 2], members: [3], replicas: [1] },
  workload: { ...NO_WORKLOAD, protocol: "placement", thinkMs: 10 },
  faults: FAULTS.filter(({ type }) => type !== "merge_region" && type !== "rearrange_region"),
  variants: [
    { name: "", weight: 1, change: (scenario) => scenario },
    { name: "keyspace", weight: 2, change: inKeyspace },
  ],
  deviations: { ...keyspaces.deviations },
};

export const PROTOCOL_SCENARIOS: readonly Scenario[] = [
  protocolTransactions,
  protocolFaults,
  protocolScheduler,
  protocolFeatures,
  protocolRaw,
  protocolPlacement,
];
