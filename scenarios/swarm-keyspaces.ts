import type { Scenario } from "../sim/runs/scenario.ts";
import { keyspaces } from "./keyspaces.ts";
import { swarmTransactions } from "./swarm.ts";
import { NO_WORKLOAD } from "../sim/workloads/spec.ts";

/**
 * The keyspaces' own clients always split, read from any replica, delete ranges and collect
 * garbage. The drawn workloads use TiDB's keys, which need no keyspace. Backups and watches are of
 * keyspaces.
 */
export const swarmKeyspaces: Scenario = {
  ...swarmTransactions,
  name: "swarm-keyspaces",
  summary: "any faults and features at once on a cluster with API version 2",
  weight: 8,
  workload: { ...NO_WORKLOAD, keyspaces: true, collectors: 1, lifeTimesMs: [1000], thinkMs: 250 },
  features: [
    "snapshots",
    "merges",
    "balancing",
    "ingestion",
    "backup",
    "log backup",
    "mixed versions",
    "coprocessor",
    "flashback",
    "shared locks",
    "etcd",
    "GC barriers",
    "client GC in a keyspace",
    "rare reads",
    "change feed",
    "permissions",
    "encryption",
    "verification",
    "planned stops",
  ],
  variants: undefined,
  safetyMs: 20_000,
  deviations: { ...keyspaces.deviations },
};
