import type { Scenario } from "../sim/runs/scenario.ts";
import { ANY_CLUSTER, LATE_TRANSACTION_CALLS, SERVER_CRASHES, WORKLOAD } from "./common.ts";

/** Everything that clients do in transactions is recorded, and judged by its isolation. */
export const isolation: Scenario = {
  name: "isolation",
  summary:
    "recorded transactions of fourteen workloads, checked for isolation while locks expire and leaders move",
  weight: 4,
  cluster: ANY_CLUSTER,
  workload: {
    ...WORKLOAD,
    registers: 0,
    replicaReads: 0,
    inserts: 0,
    recorded: 8,
    lockResolvers: 1,
    futureReaders: 1,
    thinkMs: 50,
    splits: 6,
  },
  faults: [
    LATE_TRANSACTION_CALLS,
    { type: "transfer_leader", chance: 600_000, every: [200, 2000], lasts: [1, 1] },
    SERVER_CRASHES,
    {
      type: "partition",
      shapes: ["isolate", "halves"],
      among: "servers",
      chance: 400_000,
      every: [1000, 5000],
      lasts: [200, 4000],
    },
    {
      type: "partition",
      shapes: ["isolate", "halves"],
      among: "everyone",
      chance: 300_000,
      every: [1000, 5000],
      lasts: [200, 3000],
    },
    { type: "pause", of: "stores", chance: 300_000, every: [1000, 5000], lasts: [100, 3000] },
    { type: "hold", chance: 300_000, every: [1000, 6000], lasts: [1000, 4000] },
    { type: "pause_client", chance: 500_000, every: [100, 2000], lasts: [100, 5000] },
  ],
  network: "any",
  safetyMs: 25_000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
};

export const directCalls: Scenario = {
  ...isolation,
  name: "direct-calls",
  summary: "recorded transactions with the direct timestamps and gets of an embedded database",
  weight: 17,
  cluster: { stores: [1], members: [1], replicas: [1] },
  workload: { ...isolation.workload, directCalls: true, thinkMs: 20, splits: 2 },
  faults: [
    SERVER_CRASHES,
    { type: "pause", of: "servers", chance: 800_000, every: [500, 2500], lasts: [1000, 4000] },
    {
      type: "slow_disk",
      of: "any",
      times: [5, 30],
      chance: 800_000,
      every: [200, 1000],
      lasts: [500, 2000],
    },
  ],
  network: "calm",
  safetyMs: 5000,
};
