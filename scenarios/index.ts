/** All scenarios, in the order in which they are listed and run. */
import type { Scenario } from "../sim/runs/scenario.ts";
import { COMMON_FEATURES } from "../sim/runs/swarm-features.ts";
import { approvedChanges } from "./approved-changes.ts";
import { backups, br, logBackups, restoreInPlace } from "./backups.ts";
import { bank } from "./bank.ts";
import { bridgePartitions } from "./bridge-partitions.ts";
import { briefStays } from "./brief-stays.ts";
import { calm } from "./calm.ts";
import { changeFeed, feedRestarts, watchDelay } from "./change-feed.ts";
import { churn, churnTransactions } from "./churn.ts";
import { clockTrouble } from "./clock-trouble.ts";
import { collections } from "./collections.ts";
import { COST_SCENARIOS } from "./cost.ts";
import { crashStorm } from "./crash-storm.ts";
import { damagedExports } from "./damaged-exports.ts";
import { deposedLeaders } from "./deposed-leaders.ts";
import { dividedOracle } from "./divided-oracle.ts";
import { failover } from "./failover.ts";
import { flashbacks } from "./flashbacks.ts";
import { fullDisks } from "./full-disks.ts";
import { isolationClocks } from "./isolation-clocks.ts";
import { directCalls, isolation } from "./isolation.ts";
import { laggingFollowers } from "./lagging-followers.ts";
import { lastingLocks } from "./lasting-locks.ts";
import { lateAnswers } from "./late-answers.ts";
import { lateCalls } from "./late-calls.ts";
import { lateCollections } from "./late-collections.ts";
import { lateHandovers } from "./late-handovers.ts";
import { lateRemovals } from "./late-removals.ts";
import { lostServers } from "./lost-servers.ts";
import { sharedHosts } from "./shared-hosts.ts";
import { lostDisks } from "./lost-disks.ts";
import { lostMembers } from "./lost-members.ts";
import { lostQuorums } from "./lost-quorums.ts";
import { membershipChurn } from "./membership-churn.ts";
import { movingOracle } from "./moving-oracle.ts";
import { oneSlowDisk } from "./one-slow-disk.ts";
import { oneWayPartitions } from "./one-way-partitions.ts";
import { partitions } from "./partitions.ts";
import { powerLoss } from "./power-loss.ts";
import { rearrangements } from "./rearrangements.ts";
import { connections } from "./connections.ts";
import { badReads, failingDevices, latentDamage, rottingDisks } from "./rotting-disks.ts";
import { administration, balancing, dataCentres, loadSplits } from "./scheduling.ts";
import { slowDisks } from "./slow-disks.ts";
import { splits } from "./splits.ts";
import { struckSnapshots } from "./struck-snapshots.ts";
import { swarm, swarmTransactions, withForeignFaults } from "./swarm.ts";
import { swarmKeyspaces } from "./swarm-keyspaces.ts";
import { merges, mergesTransactions, missedMerges, overlaps } from "./merges.ts";
import { emptiedQueue } from "./emptied-queue.ts";
import { hibernation } from "./hibernation.ts";
import { leaseSupport } from "./lease-support.ts";
import { joiningMembers } from "./joining-members.ts";
import { mixedLevels, rollingUpgrade } from "./rolling-upgrade.ts";
import { etcdWatches } from "./etcd-watches.ts";
import { coprocessor } from "./coprocessor.ts";
import { ingestion, tableIngestion } from "./ingestion.ts";
import { applications, sharedKeys } from "./applications.ts";
import { extremeArguments, hotKeys, specification } from "./specification.ts";
import { serializable } from "./serializable.ts";
import { sharedLocks } from "./shared-locks.ts";
import { plugins } from "./plugins.ts";
import { keyspaces } from "./keyspaces.ts";
import { manyRegions, oneHour } from "./scale.ts";
import { steadyReads } from "./steady-reads.ts";
import { replicaRepair } from "./replica-repair.ts";
import { crashedWorkers, lockContention, mixedModes } from "./lock-contention.ts";
import { rangeCalls } from "./range-calls.ts";
import { lostPlacement, lostTimestamps, oldCopies, unsafeRecovery } from "./disasters.ts";
import { PROTOCOL_SCENARIOS } from "./protocol.ts";
import { permissions } from "./permissions.ts";
import { encryption } from "./encryption.ts";
import { defectiveClients, refusedJobs, requestPath, revokedStreams } from "./request-path.ts";
import { arrivalOrder, overload } from "./overload.ts";
import { outages } from "./outages.ts";
import { PART_SCENARIOS } from "./parts.ts";
import { transitions } from "./transitions.ts";

export const SCENARIOS: readonly Scenario[] = [
  calm,
  failover,
  partitions,
  oneWayPartitions,
  bridgePartitions,
  crashStorm,
  deposedLeaders,
  powerLoss,
  clockTrouble,
  movingOracle,
  dividedOracle,
  etcdWatches,
  requestPath,
  revokedStreams,
  refusedJobs,
  overload,
  arrivalOrder,
  slowDisks,
  oneSlowDisk,
  fullDisks,
  emptiedQueue,
  steadyReads,
  hibernation,
  leaseSupport,
  churn,
  churnTransactions,
  rottingDisks,
  badReads,
  failingDevices,
  latentDamage,
  replicaRepair,
  lostDisks,
  lostMembers,
  lostServers,
  joiningMembers,
  rollingUpgrade,
  mixedLevels,
  lostQuorums,
  lostPlacement,
  oldCopies,
  lostTimestamps,
  unsafeRecovery,
  laggingFollowers,
  struckSnapshots,
  membershipChurn,
  rearrangements,
  briefStays,
  splits,
  merges,
  mergesTransactions,
  missedMerges,
  overlaps,
  bank,
  withForeignFaults(coprocessor),
  flashbacks,
  ingestion,
  withForeignFaults(changeFeed),
  feedRestarts,
  watchDelay,
  tableIngestion,
  keyspaces,
  withForeignFaults(permissions),
  withForeignFaults(encryption),
  withForeignFaults(backups),
  withForeignFaults(logBackups),
  restoreInPlace,
  withForeignFaults(br),
  sharedLocks,
  lockContention,
  mixedModes,
  crashedWorkers,
  rangeCalls,
  defectiveClients,
  plugins,
  isolation,
  directCalls,
  isolationClocks,
  withForeignFaults(serializable),
  specification,
  extremeArguments,
  outages,
  { ...applications, features: COMMON_FEATURES },
  hotKeys,
  sharedKeys,
  collections,
  lastingLocks,
  lateAnswers,
  lateCalls,
  lateCollections,
  lateHandovers,
  lateRemovals,
  ...PROTOCOL_SCENARIOS,
  balancing,
  loadSplits,
  dataCentres,
  damagedExports,
  sharedHosts,
  administration,
  approvedChanges,
  manyRegions,
  oneHour,
  transitions,
  connections,
  swarm,
  swarmTransactions,
  swarmKeyspaces,
  ...PART_SCENARIOS,
];

/** All scenarios, including those that run only by name. */
export const NAMED_SCENARIOS: readonly Scenario[] = [...SCENARIOS, ...COST_SCENARIOS];

/**
 * What `rutile sim list` shows: the scenarios that answer a user's question, the simplest first.
 */
export const FOR_USERS: readonly string[] = [
  calm,
  failover,
  partitions,
  crashStorm,
  powerLoss,
  clockTrouble,
  fullDisks,
  lostDisks,
  bank,
  isolation,
  dataCentres,
  rollingUpgrade,
  backups,
  swarmTransactions,
].map(({ name }) => name);

/** The scenarios that run the most engine code that the swarms and parts leave out. */
const FEATURES = [
  "coprocessor",
  "protocol-placement",
  "protocol-scheduler",
  "protocol-transactions",
  "etcd-watches",
  "log-backups",
  "br",
  "administration",
];

/**
 * What `rutile sim` runs when it is given no scenario. A time limit adds all others.
 * Short runs come first, so that a gross fault is reported early.
 */
export const DEFAULT_BATCH: readonly Scenario[] = [
  swarm,
  ...PART_SCENARIOS.filter(({ name }) => name !== "rare-sequences"),
  lostServers,
  hotKeys,
  extremeArguments,
  overload,
  arrivalOrder,
  ...SCENARIOS.filter(({ name }) => FEATURES.includes(name)),
  badReads,
  failingDevices,
  latentDamage,
  damagedExports,
  loadSplits,
  crashedWorkers,
  rangeCalls,
  defectiveClients,
  lostTimestamps,
  directCalls,
  collections,
  outages,
  connections,
  specification,
  swarmTransactions,
  swarmKeyspaces,
];
