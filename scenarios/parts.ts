/** The parts: components of the engine that are simulated alone. */
import { EXAMPLES } from "../sim/parts/functions/examples.ts";
import { functionsPart } from "../sim/parts/functions/functions.ts";
import { admissionPart } from "../sim/parts/admission/admission.ts";
import { clientErrors } from "../sim/parts/client/operations.ts";
import { gcRounds } from "../sim/parts/gc/rounds.ts";
import type { Part } from "../sim/parts/part.ts";
import { raftGroups } from "../sim/parts/raft/groups.ts";
import { rawWriteBursts } from "../sim/parts/raw-writes/bursts.ts";
import { schedulerPart } from "../sim/parts/scheduler/scheduler.ts";
import { rareSequences } from "../sim/parts/sequences/sequences.ts";
import { servicePart } from "../sim/parts/service/service.ts";
import { rareStates, STATE_CHECKERS } from "../sim/parts/states/states.ts";
import { storageLife } from "../sim/parts/storage/life.ts";
import { loadTrials } from "../sim/parts/store-load/trials.ts";
import { transactionStories } from "../sim/parts/transactions/stories.ts";
import type { Scenario } from "../sim/runs/scenario.ts";
import { MAX_STORES } from "../sim/runs/supported-options.ts";
import { SCHEDULER_EVENTS } from "./scheduler.ts";

export const partScenario = (
  name: string,
  weight: number,
  summary: string,
  part: Part,
): Scenario => ({
  name,
  weight,
  summary,
  part,
  cluster: { stores: [0], members: [0], replicas: [0] },
  workload: { thinkMs: 1 },
  faults: [],
  network: "calm",
  safetyMs: 0,
  livenessMs: 0,
  settings: "usual",
  extreme: [],
});

const raftGroupsScenario: Scenario = {
  ...partScenario(
    "raft-groups",
    63,
    "Raft groups, leases and resolved ts, without PD or clients",
    raftGroups,
  ),
  cluster: { stores: [3, 3, 3, 4, 5], members: [0], replicas: [3, 3, 5] },
  settings: "drawn",
  hasSmallLimits: true,
  knobs: { tickMs: 200, heartbeatMs: 170, regionEntries: 1_000_000 },
};

const transactionStoriesScenario: Scenario = {
  ...partScenario(
    "transaction-stories",
    6,
    "short contention of stalling clients, with reads and faults between any two steps of a store",
    transactionStories,
  ),
  // The member of PD only lends its address to the stand-in.
  cluster: { stores: [1, 3, 3], members: [1], replicas: [3] },
  settings: "drawn",
  knobs: { ...raftGroupsScenario.knobs, regionHeartbeatMs: 100 },
};

export const PART_SCENARIOS: readonly Scenario[] = [
  raftGroupsScenario,
  partScenario(
    "service",
    10,
    "the request path alone, with full batches, changing grants, cancellation and exhausted limits",
    servicePart,
  ),
  {
    ...partScenario(
      "mvcc-storage",
      70,
      "MVCC and raw keys on the storage engine, with GC, snapshots, encryption and power loss",
      storageLife,
    ),
    supports: { debugger: false },
  },
  {
    ...partScenario(
      "scheduler",
      51,
      "PD's checkers, schedulers and operators, with hundreds of regions on models of stores",
      (world) => schedulerPart(world, SCHEDULER_EVENTS),
    ),
    cluster: { stores: [0], members: [1], replicas: [3] },
  },
  partScenario(
    "gc-rounds",
    11,
    "parallel and continued rounds of GC, with hundreds of regions on models of stores",
    gcRounds,
  ),
  transactionStoriesScenario,
  {
    ...partScenario(
      "sql-functions",
      6,
      "the coprocessor's scalar functions, against definitions and examples of MySQL's rules",
      (world) => functionsPart(world, EXAMPLES),
    ),
    supports: { debugger: false },
  },
  {
    ...partScenario(
      "client-errors",
      9,
      "operations of the client and the backup tool, with errors at any of their calls",
      clientErrors,
    ),
    cluster: { stores: [1], members: [1], replicas: [1] },
    knobs: { ...transactionStoriesScenario.knobs },
  },
  {
    ...partScenario(
      "rare-states",
      131,
      "short runs of stores from pending merges, snapshots and other rare states, in any order",
      rareStates,
    ),
    cluster: { stores: [3, 3, 4], members: [0], replicas: [3] },
    settings: "drawn",
    hasSmallLimits: true,
    knobs: {
      ...raftGroupsScenario.knobs,
      regionHeartbeatMs: 10,
      storeHeartbeatMs: 400,
      memtableBytes: 6000,
      freezeLogBytes: 32_768,
      freezesEagerly: false,
    },
    checkers: STATE_CHECKERS,
    supports: { debugger: false },
  },
  {
    ...partScenario(
      "admission",
      19,
      "bursts, stalls and spikes before a model of a store's thread",
      admissionPart,
    ),
    supports: { debugger: false },
  },
  partScenario(
    "raw-writes",
    11,
    "bursts of raw writes that a model of a region refuses, delays, loses or does not get",
    rawWriteBursts,
  ),
  {
    ...partScenario(
      "store-load",
      17,
      "a store's reports and splits under loads of several shapes",
      loadTrials,
    ),
    cluster: { stores: [1], members: [0], replicas: [1] },
    knobs: { ...raftGroupsScenario.knobs },
    supports: { debugger: false },
  },
  {
    ...partScenario(
      "rare-sequences",
      16,
      "lost answers, large deletions and backup chains, in sequences that chance hardly makes",
      rareSequences,
    ),
    cluster: { stores: [3], members: [1], replicas: [3] },
    knobs: { ...transactionStoriesScenario.knobs, memtableBytes: 20_000 },
    checkers: STATE_CHECKERS,
    supports: { stores: [3, MAX_STORES] },
  },
];
