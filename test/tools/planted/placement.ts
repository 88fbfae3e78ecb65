/** The planted bugs of the placement driver's oracle and scheduling. */
import type { PlantedBug } from "./bug.ts";

export const PLACEMENT_BUGS: readonly PlantedBug[] = [
  {
    id: "P01",
    name: "the oracle follows the clock beyond the window that is stored",
    source: "PD #4884, #4885",
    tier: 2,
    edits: [
      {
        file: "engine/placement/oracle/allocator.ts",
        find: "if (physical >= limit) return undefined;",
        replace: "if (limit === 0) return undefined;",
      },
    ],
    scenarios: ["moving-oracle"],
  },
  {
    id: "P02",
    name: "a re-elected member continues from the timestamps of its previous term",
    source: "PD 9fa4852, #3423, #3424",
    tier: 1,
    edits: [
      {
        file: "engine/placement/state.ts",
        find: "  readonly leadership: Leadership | undefined;\n",
        replace:
          '  readonly leadership: Leadership | undefined;\n  readonly oracle?: Leadership["oracle"] | undefined;\n',
      },
      {
        file: "engine/placement/turn.ts",
        find: "    leadership: state.leadership,\n",
        replace: "    leadership: state.leadership,\n    oracle: state.oracle,\n",
      },
      {
        file: "engine/placement/leader.ts",
        find: "  turn.draft.leadership = undefined;\n",
        replace: "  turn.draft.leadership = undefined;\n  turn.draft.oracle = leadership.oracle;\n",
      },
      {
        file: "engine/placement/clock.ts",
        find: "  const waitMs = heldMs(",
        replace:
          "  draft.leadership = withOracle(draft.leadership, draft.oracle ?? draft.leadership.oracle);\n  const waitMs = heldMs(",
      },
    ],
    scenarios: ["moving-oracle"],
  },
  {
    id: "P20",
    name: "the oracle grants old timestamps while its next window is being stored",
    source: "Rutile 0.4.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/oracle/oracle.ts",
        find: "advance(allocator, estimate.timeMs)",
        replace: "advance(allocator, Math.min(allocator.limit - 1, estimate.timeMs))",
      },
    ],
    scenarios: ["direct-calls"],
  },
  {
    id: "P04",
    name: "a leader grants timestamps without asking whether it still leads",
    source: "PD #9051, #9157, #9171",
    tier: 2,
    edits: [
      {
        file: "engine/placement/leader.ts",
        find: "const readIndex = leaseReadIndex(raft, leaseTime(now, raft.config));",
        replace:
          "const readIndex = leaseReadIndex(raft, leaseTime(now, raft.config)) ?? raft.commit;",
      },
    ],
    scenarios: ["divided-oracle"],
  },
  {
    id: "P05",
    name: "a placement member that has lost its disk votes like a new member",
    source: 'what etcd prevents by "has already been bootstrapped" (#11410)',
    tier: 2,
    edits: [
      {
        file: "engine/placement/open.ts",
        find: "const isAlone = config.members.length === 1;",
        replace: "const isAlone = config.members.length > 0;",
      },
    ],
    scenarios: ["lost-members"],
  },
  {
    id: "P21",
    name: "a new leader takes a long window for a clock that was set back",
    source: "Rutile 0.5.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/oracle/time-estimate.ts",
        find: "const savedAtMs = windowEnd - windowLengthMs;",
        replace: "const savedAtMs = windowEnd - Math.min(windowLengthMs, 3000);",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P22",
    name: "PD follows the earlier of two clocks, although it is known to be slow",
    source: "Rutile 0.5.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/oracle/time-estimate.ts",
        find: "? [timeBy(laterMs, clockOffsetMs)]",
        replace: "? [timeBy(earlierMs, clockOffsetMs)]",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P23",
    name: "the last member that stores know is removed at once",
    source: "Rutile 0.5.0",
    tier: 3,
    edits: [
      {
        file: "engine/placement/new-members.ts",
        find: "others.length > 0 &&",
        replace: "others.length < 0 &&",
      },
    ],
    scenarios: ["joining-members"],
  },
  {
    id: "HR1",
    name: "a store with time to spare splits a region by load",
    source: "docs/design/placement.md#scheduling",
    tier: 1,
    edits: [
      {
        file: "engine/store/load/flow.ts",
        find: "utilization >= least &&",
        replace: "100 * utilization >= least &&",
      },
    ],
    scenarios: ["load-splits"],
  },
  {
    id: "HR2",
    name: "split keys are judged by the samples that they come from, so ascending keys are split",
    source: "docs/design/placement.md#scheduling",
    tier: 1,
    edits: [
      {
        file: "engine/store/load/histogram.ts",
        find: "all.slice(oldest.length)",
        replace: "all.slice(0, oldest.length)",
      },
    ],
    scenarios: ["store-load"],
  },
  {
    id: "P30",
    name: "balancing moves a replica into the zone of another",
    source: "PD's location safeguard",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/cluster/store-pool.ts",
        find: "isolationOf(pool, to, others) >= isolationOf(pool, from, others)",
        replace: "2 * isolationOf(pool, to, others) >= isolationOf(pool, from, others)",
      },
    ],
    scenarios: ["scheduler"],
  },
  {
    id: "P31",
    name: "an operator counts voters that wait for a snapshot towards the next quorum",
    source: "docs/design/placement.md#scheduling",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/operators/progress.ts",
        find: "live.filter((store) => !lags(store)).length * 2",
        replace: "live.length * 2",
      },
    ],
    scenarios: ["scheduler"],
  },
  {
    id: "P32",
    name: "a request to bootstrap may lack its region",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/placement/calls/cluster.ts",
        find: "if (store === undefined || region === undefined) {",
        replace: "if (store === undefined || region!.id < 0 || region === undefined) {",
      },
    ],
    scenarios: ["calm"],
  },
  {
    id: "P40",
    name: "a new PD leader gives routes without a leader",
    source: "Rutile 0.11.0; client-rust #479",
    tier: 1,
    edits: [
      {
        file: "engine/placement/calls/region.ts",
        find: "leader: likelyLeader(leadership, info),",
        replace: "leader: info.leader && likelyLeader(leadership, info),",
      },
    ],
    scenarios: ["moving-oracle"],
  },
  {
    id: "P41",
    name: "a member lists the members without a leader during an election",
    source: "Rutile 0.11.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/calls/cluster.ts",
        find: 'reply("GetMembers", withoutLeader(response))',
        replace: 'reply("GetMembers", response)',
      },
    ],
    scenarios: ["moving-oracle"],
  },
  {
    id: "P42",
    name: "a lookup does not wait for the new region of a split",
    source: "Rutile 0.11.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/waiting-lookups.ts",
        find: "sinceMs + config.holdMs / 2",
        replace: "sinceMs",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "P43",
    name: "a split by size takes the shortened keys of size estimates",
    source: "Rutile 0.11.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/split/split-keys.ts",
        find: "splitKeys(data.region, whole)",
        replace: "splitKeys(data.region, whole.length > 0 ? chosen : whole)",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
  {
    id: "P44",
    name: "a sole voter's learner may be promoted before it has the configuration that demoted it",
    source: "Rutile 0.11.0",
    tier: 2,
    edits: [
      {
        file: "engine/store/heartbeats/send.ts",
        find: "voters.length < 3 && matched < index",
        replace: "voters.length < 1 && matched < index",
      },
    ],
    scenarios: ["rearrangements"],
  },
  {
    id: "H11",
    name: "only one store of a node with a slow disk loses its leaders",
    source: "Rutile 0.15.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/schedulers/evict.ts",
        find: "evicted.stores.filter((store)",
        replace: "evicted.stores.slice(0, 1).filter((store)",
      },
    ],
    scenarios: ["scheduler"],
  },
  {
    id: "H12",
    name: "a store that stops is told to prefer a follower to a voter",
    source: "Rutile 0.15.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/leader-ranks.ts",
        find: "voters!(store) ? 1 : 2",
        replace: "voters!(store) ? 2 : 1",
      },
    ],
    scenarios: ["scheduler"],
  },
  {
    id: "H13",
    name: "a store that stops ignores which stores should lead",
    source: "Rutile 0.15.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/drain/transfers.ts",
        find: "attempt === 0 ? bestSuccessors",
        replace: "attempt < 0 ? bestSuccessors",
      },
    ],
    scenarios: ["administration"],
  },
  {
    id: "H14",
    name: "PD's leader hands over to a member of the same priority",
    source: "the guarantees of leader priorities",
    tier: 1,
    edits: [
      {
        file: "engine/placement/leader-priority.ts",
        find: "priorityOf(peer) > priorityOf(config.id)",
        replace: "priorityOf(peer) >= priorityOf(config.id)",
      },
    ],
    scenarios: ["administration"],
  },
  {
    id: "H01",
    name: "a learner is promoted before the voter on its node is demoted",
    source: "the guarantees of nodes with several stores",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/operators/progress.ts",
        find: "if (replaced.length === 0) return",
        replace: "if (replaced.length <= 1) return",
      },
    ],
    scenarios: ["shared-hosts"],
  },
];
