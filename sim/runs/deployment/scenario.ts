/** What a deployment changes about a scenario. */
import { watchAppliedEntries } from "../../checkers/archiving.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { knownRawKeys, rawKeysOf } from "../../checkers/authors.ts";
import { REQUEST_SENT } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { watchFinalReplicas } from "../../checkers/convergence.ts";
import { watchRedundancy } from "../../checkers/durability/redundancy.ts";
import { watchFailures } from "../../checkers/failures.ts";
import { watchRaftGroups } from "../../checkers/groups.ts";
import { watchMembers } from "../../checkers/members.ts";
import { watchMerges } from "../../checkers/merges.ts";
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
  watchRawKeys,
  watchRedundancy,
];

/**
 * Workloads make these checks themselves. They bound the times of calls by the default settings,
 * one zone and clocks that never stand still, and a deployment has its own bounds instead.
 */
export const TIMED_CHECKS: readonly CheckName[] = [checkName("specification"), "heartbeats"];

/** The probes are transactions, so their records lie beside the keys of a raw workload. */
function watchRawKeys(world: World): void {
  on(world, REQUEST_SENT, (_, request) => {
    for (const key of rawKeysOf(request as TikvCall)) knownRawKeys(world).add(key);
  });
}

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
      byReference: true,
      tickMs: store.tickMs,
      electionMs: Math.max(store.region.raft.electionMs, placement.raft.electionMs),
    },
    checkers: CHECKERS,
    supports: { stores: false },
  };
}
