/** Short scenarios in which every seed has the request path (`sim/cluster/service/`). */
import type { Scenario } from "../sim/runs/scenario.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";
import { CHANCE, SERVER_CRASHES, SERVER_PARTITIONS, WORKLOAD } from "./common.ts";

export const requestPath: Scenario = {
  name: "request-path",
  summary: "calls are queued, batched, forwarded and sent again while servers restart",
  weight: 2,
  cluster: { stores: [3], members: [3], replicas: [3] },
  workload: { ...WORKLOAD, registers: 4, thinkMs: 50, pluginUsers: 1, etcd: true },
  faults: [
    { ...SERVER_CRASHES, chance: CHANCE, every: [1000, 3000], lasts: [50, 800] },
    SERVER_PARTITIONS,
    { type: "transfer_leader", chance: 600_000, every: [300, 2000], lasts: [1, 1] },
  ],
  network: "any",
  safetyMs: 7000,
  livenessMs: 60_000,
  settings: "drawn",
  extreme: [],
  requestPath: CHANCE,
};

export const revokedStreams: Scenario = {
  ...requestPath,
  name: "revoked-streams",
  summary: "users batch their calls and watch keys while their grants change",
  weight: 2,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, bank: 1, users: true, thinkMs: 200, splits: 2 },
  faults: [SERVER_CRASHES, SERVER_PARTITIONS],
  network: "calm",
  safetyMs: 10_000,
};

export const refusedJobs: Scenario = {
  ...revokedStreams,
  name: "refused-jobs",
  summary: "stores refuse requests of their own imports, backups and restores",
  weight: 2,
  workload: {
    ...NO_WORKLOAD,
    bank: 1,
    importers: 2,
    backups: 1,
    brUsers: 1,
    thinkMs: 150,
    splits: 2,
  },
  safetyMs: 7000,
};

export const defectiveClients: Scenario = {
  ...requestPath,
  name: "defective-clients",
  summary: "stores protect clients that have the defects of those for Rust, Python and Java",
  weight: 11,
  cluster: { stores: [3, 3, 4], members: [1], replicas: [3] },
  workload: { ...NO_WORKLOAD, defectiveClients: 6, thinkMs: 60 },
  network: "calm",
  safetyMs: 5000,
};
