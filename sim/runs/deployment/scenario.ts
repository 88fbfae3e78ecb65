/** What a deployment changes about a scenario. */
import { watchAppliedEntries } from "../../checkers/archiving.ts";
import { watchFinalReplicas } from "../../checkers/convergence.ts";
import { watchRedundancy } from "../../checkers/durability/redundancy.ts";
import { watchFailures } from "../../checkers/failures.ts";
import { watchRaftGroups } from "../../checkers/groups.ts";
import { watchMembers } from "../../checkers/members.ts";
import { watchMerges } from "../../checkers/merges.ts";
import { watchPublishedValues } from "../../checkers/published/observe.ts";
import { watchPastReads } from "../../checkers/reads.ts";
import { watchRecords } from "../../checkers/record-audit.ts";
import { watchReplicaData } from "../../checkers/replicas.ts";
import type { Deployment } from "../../cluster/deployment.ts";
import type { Scenario } from "../scenario.ts";
import { type CheckName, checkName } from "../../checkers/verdict.ts";

/**
 * The checks of Raft's safety, of the replicas' data and of what clients read. The others assume
 * the simulator's own settings and placement, or would make a long run slow.
 */
const CHECKERS: Scenario["checkers"] & {} = [
  watchFailures,
  watchRaftGroups,
  watchMembers,
  watchMerges,
  watchFinalReplicas,
  watchReplicaData,
  watchAppliedEntries,
  watchPastReads,
  watchRecords,
  watchPublishedValues,
  watchRedundancy,
];

/**
 * Workloads make these checks themselves. They bound the times of calls by the default settings,
 * one zone and clocks that never stand still, and a deployment has its own bounds instead.
 */
export const TIMED_CHECKS: readonly CheckName[] = [checkName("specification"), "heartbeats"];

export function withDeployment(scenario: Scenario, deployment: Deployment): Scenario {
  const { stores, members, store, placement } = deployment;
  return {
    ...scenario,
    deployment,
    cluster: {
      stores: [stores.length],
      members: [members.length],
      replicas: [placement.maxReplicas],
    },
    knobs: {
      ...scenario.knobs,
      productionTimers: true,
      tickMs: store.tickMs,
      electionMs: Math.max(store.region.raft.electionMs, placement.raft.electionMs),
    },
    checkers: CHECKERS,
    supports: { stores: false },
  };
}
