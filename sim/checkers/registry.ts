/**
 * The checkers of every run. Each subscribes to the events that it needs. If several fail at one
 * event, the first in this list is reported. A workload creates the checkers of its own history.
 */
import type { World } from "../kernel/world.ts";
import { watchDurableCopies } from "./durability/quorums.ts";
import { watchRedundancy } from "./durability/redundancy.ts";
import { watchFailures } from "./failures.ts";
import { watchReplicasOutOfService } from "./out-of-service.ts";
import { watchReadWork } from "./read-work.ts";
import { watchBulkRate } from "./bulk-rate.ts";
import { watchIoCounts } from "./io-counts.ts";
import { watchQueuedPieces } from "./queued-pieces.ts";
import { watchLogSize } from "./space.ts";
import { watchSafePoints } from "./safe-points.ts";
import { watchUnresolvedLocks } from "./unresolved-locks.ts";
import { watchRaftGroups } from "./groups.ts";
import { watchMembers } from "./members.ts";
import { watchHosts } from "./hosts.ts";
import { watchMerges } from "./merges.ts";
import { watchSurvivors } from "./survivors.ts";
import { watchFinalReplicas } from "./convergence.ts";
import { watchTables } from "./tables.ts";
import { watchReplicaData } from "./replicas.ts";
import { watchRecords } from "./record-audit.ts";
import { watchPublishedValues } from "./published/observe.ts";
import { watchTableBounds } from "./bounds/tables.ts";
import { watchReplicaBounds } from "./bounds/replicas.ts";
import { watchMaxTsSyncs } from "./bounds/max-ts.ts";
import { watchJobRetries } from "./resources/job-retries.ts";
import { watchRepeatedWork } from "./progress/repeated-work.ts";
import { watchStarvation } from "./progress/starvation.ts";
import { watchOperators } from "./scheduling.ts";
import { watchLeaderChoice } from "./leader-choice.ts";
import { watchBorders } from "./borders.ts";
import { watchRoutes } from "./routes.ts";
import { watchLoadSplits } from "./load-splits.ts";
import { watchFormats } from "./feature-level.ts";
import { watchAdmission } from "./overload/starts.ts";
import { watchRequestPath } from "./request-path.ts";
import { watchConnections } from "./connections.ts";
import { watchRemovedVoters } from "./removed-voters.ts";
import { watchEndedTransactions } from "./client/ended-transactions.ts";
import { watchAppliedEntries } from "./archiving.ts";
import { watchSafeTimestamps } from "./safe-timestamps.ts";
import { watchPastReads } from "./reads.ts";
import { watchCopies } from "./backups.ts";
import { watchMessageVariants } from "./variants/messages.ts";
import { watchStepVariants } from "./variants/steps.ts";
import { watchPassingFaults } from "./passing-faults.ts";
import { watchVerification } from "./verification.ts";

export const CHECKERS: readonly ((world: World) => void)[] = [
  watchFailures,
  watchReadWork,
  watchBulkRate,
  watchIoCounts,
  watchQueuedPieces,
  watchLogSize,
  watchSafePoints,
  watchUnresolvedLocks,
  watchRaftGroups,
  watchMembers,
  watchHosts,
  watchMerges,
  watchSurvivors,
  watchFinalReplicas,
  watchReplicasOutOfService,
  watchTables,
  watchPassingFaults,
  watchVerification,
  watchReplicaData,
  watchAppliedEntries,
  watchSafeTimestamps,
  watchPastReads,
  watchRecords,
  watchCopies,
  watchPublishedValues,
  watchTableBounds,
  watchReplicaBounds,
  watchMaxTsSyncs,
  watchJobRetries,
  watchRepeatedWork,
  watchStarvation,
  watchOperators,
  watchLeaderChoice,
  watchRoutes,
  watchBorders,
  watchLoadSplits,
  watchRemovedVoters,
  watchFormats,
  watchRequestPath,
  watchAdmission,
  watchConnections,
  watchEndedTransactions,
  watchDurableCopies,
  watchRedundancy,
  watchMessageVariants,
  watchStepVariants,
];
