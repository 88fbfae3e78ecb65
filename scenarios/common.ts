/** What the scenarios share: usual clusters, workloads and faults. */
import type { ClusterShape } from "../sim/runs/scenario.ts";
import type { Workload } from "../sim/workloads/spec.ts";
import type { Fault } from "../sim/faults/fault-event.ts";

export const CHANCE = 1_000_000;

/** Three stores mostly, and the shapes where majorities are something else. */
export const ANY_CLUSTER: ClusterShape = {
  stores: [3, 3, 3, 4, 5],
  members: [1, 3, 3],
  replicas: [3, 3, 3, 5, 1],
};

export const WORKLOAD: Workload & Required<Pick<Workload, "mix" | "replicaReads" | "splits">> = {
  registers: 5,
  mix: [
    [30, "put"],
    [40, "get"],
    [5, "delete"],
    [12, "swap"],
    [4, "batch_put"],
    [4, "batch_get"],
    [5, "scan"],
  ],
  replicaReads: 250_000,
  inserts: 1,
  timestamps: 1,
  lifeTimesMs: [200, 1000, 4000],
  thinkMs: 25,
  splits: 2,
};

/** Any server crashes, sometimes with a loss of power. */
export const SERVER_CRASHES: Fault = {
  type: "crash",
  of: "servers",
  power: "sometimes",
  chance: 500_000,
  every: [500, 5000],
  lasts: [50, 2000],
};

/** Servers are cut off from each other; clients still reach them. */
export const SERVER_PARTITIONS: Fault = {
  type: "partition",
  shapes: ["isolate", "halves"],
  among: "servers",
  chance: 400_000,
  every: [2000, 8000],
  lasts: [200, 3000],
};

/** A store is isolated or muted. */
export const STORE_PARTITIONS: Fault = {
  type: "partition",
  shapes: ["isolate", "mute"],
  among: "stores",
  chance: 300_000,
  every: [1000, 5000],
  lasts: [500, 3000],
};

/** Transactional calls are delayed until their locks may have expired. */
export const LATE_TRANSACTION_CALLS: Fault = {
  type: "hold_transactions",
  chance: 700_000,
  every: [500, 4000],
  lasts: [500, 4000],
};

/** Responses to Raft heartbeats arrive after an election timeout. */
export const LATE_HEARTBEAT_RESPONSES: Fault = {
  type: "hold",
  types: ["heartbeat_response"],
  chance: CHANCE,
  every: [100, 800],
  lasts: [1000, 4000],
};
