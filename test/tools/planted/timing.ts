/** Planted bugs that show only when a leader's disk lags, or in how fast a cluster recovers. */
import type { PlantedBug } from "./bug.ts";

export const TIMING_BUGS: readonly PlantedBug[] = [
  {
    id: "D01",
    name: "a leader resolves a timestamp under its lease before it has applied a committed split",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/resolved-ts/rounds.ts",
        find: "if (replica.applied < scan.index) {",
        replace: "if (scan.index < 0) {",
      },
    ],
    scenarios: ["raft-groups", "swarm"],
  },
  {
    id: "D02",
    name: "PD answers a read under its lease before it has applied what followers have sent to watches",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/leader.ts",
        find: "!FROM_MEMORY.has(call.method) && applied(raft) <",
        replace: "FROM_MEMORY.size === 0 && applied(raft) <",
      },
    ],
    scenarios: ["etcd-watches", "swarm"],
  },
  {
    id: "D03",
    name: "hibernating followers notice a failed leader twenty times too late",
    source: "the guarantees of hibernation",
    tier: 1,
    edits: [
      {
        file: "engine/region/wake.ts",
        find: "replica.raft.leader) >=\n    turn.regionConfig.raft.electionMs;",
        replace: "replica.raft.leader) >= 20 * turn.regionConfig.raft.electionMs;",
      },
    ],
    scenarios: ["raft-groups", "swarm"],
  },
  {
    id: "D04",
    name: "flow control keeps a low rate after a write stall has ended",
    source: "the guarantees of flow control",
    tier: 1,
    edits: [
      {
        file: "engine/store/flow/control.ts",
        find: "  return (turn.throttling ??= decideThrottling(usageOf(turn), turn.storeConfig.throttle));",
        replace: `  turn.throttling ??= decideThrottling(usageOf(turn), turn.storeConfig.throttle);
  const wasSlowed = turn.throttling.type === "open" && turn.flow.bucket.bytes !== 0;
  return wasSlowed ? { type: "slow", bytesPerSecond: 400 } : turn.throttling;`,
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "D05",
    name: "after a restart all regions campaign at once, and the stores never catch up",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/leases/wake-queue.ts",
        find: "return queued.size > 0 || awake.size + hibernating.size > limitOf(turn);",
        replace: "return queued.size + awake.size + hibernating.size < 0;",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "D06",
    name: "a follower that wakes still counts towards its leader's lease",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/region/wake.ts",
        find: "    withdrawSupport(turn, replica);",
        replace: "    if (turn.level < 0) withdrawSupport(turn, replica);",
      },
    ],
    scenarios: ["raft-groups", "lease-support"],
  },
  {
    id: "D07",
    name: "a leader keeps the support of a store that has restarted",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/store/leases/support-exchange.ts",
        find: "id: old?.incarnation === start && old.epoch === epoch ? old.id : nextSerial(turn),",
        replace: "id: old?.id ?? nextSerial(turn),",
      },
    ],
    scenarios: ["raft-groups", "lease-support"],
  },
  {
    id: "D08",
    name: "a follower that wakes forgets the keepalives by which it has renewed the lease",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/raft/quiescence.ts",
        find: "    draft.heardMs = Math.max(state.heardMs, contactMs(state.leader));",
        replace: "",
      },
    ],
    scenarios: ["raft-groups", "lease-support"],
  },
  {
    id: "LS1",
    name: "a store keeps its epoch of support after a message from another start of the leader's store",
    source: "docs/design/raft.md#hibernation",
    tier: 3,
    edits: [
      {
        file: "engine/region/support.ts",
        find: "epoch: newEpoch(),",
        replace: "epoch: contact.given.epoch || newEpoch(),",
      },
    ],
    scenarios: ["lease-support"],
  },
  {
    id: "LS2",
    name: "a follower forgets its promise after a message from another start of the leader's store",
    source: "docs/design/raft.md#hibernation",
    tier: 3,
    edits: [
      {
        file: "engine/region/support.ts",
        find: "earlierSeenAt: seenAt }",
        replace: "earlierSeenAt: NEVER_MS }",
      },
    ],
    scenarios: ["lease-support"],
  },
  {
    id: "D09",
    name: "a leader keeps the support of its followers through a transfer",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/raft/transfer.ts",
        find: "  for (let at = 0; at < draft.peers.length; at++) editPeer(turn, at).supportEpoch = 0;",
        replace: "  for (let at = 0; at < draft.peers.length; at++) editPeer(turn, at);",
      },
    ],
    scenarios: ["raft-groups", "lease-support"],
  },
  {
    id: "D20",
    name: "a leader counts on its own election timeout instead of its followers' promises",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/raft/promise.ts",
        find: "sentAt + Math.min(leaseMs,",
        replace: "sentAt + Math.max(leaseMs,",
      },
    ],
    scenarios: ["raft-groups", "swarm"],
  },
  {
    id: "D21",
    name: "a store that restarts with a shorter election timeout forgets its longer promises",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/raft/promise.ts",
        find: "extraMs: Math.max(0, storedMs - electionMs),",
        replace: "extraMs: Math.max(0, DEFAULT_PROMISE_MS - electionMs),",
      },
    ],
    scenarios: ["raft-groups", "swarm"],
  },
  {
    id: "D10",
    name: "a hibernating leader does not wake for writes that make no progress",
    source: "the guarantees of leader leases",
    tier: 1,
    edits: [
      {
        file: "engine/store/leases/replication.ts",
        find: "of stalled) wake(",
        replace: "of stalled.slice(0, 0)) wake(",
      },
    ],
    scenarios: ["raft-groups", "lease-support"],
  },
  {
    id: "D11",
    name: "a region that is written keeps the resolved ts of the unchanged regions",
    source: "the guarantees of stale reads",
    tier: 1,
    edits: [
      {
        file: "engine/region/worklists.ts",
        find: "log.last !== before.raft.log.last",
        replace: "log.last < before.raft.log.last",
      },
    ],
    scenarios: ["raft-groups", "hibernation"],
  },
  {
    id: "D12",
    name: "after a delay, a store waits for its leaders beyond the limit of the grace",
    source: "the bound on failover",
    tier: 1,
    edits: [
      {
        file: "engine/store/leases/grace.ts",
        find: "? 0 : graceForStore(",
        replace: "? 0 : 100 * graceForStore(",
      },
    ],
    scenarios: ["raft-groups", "hibernation"],
  },
  {
    id: "D13",
    name: "a store that has missed an update of a shared resolved ts applies the next one",
    source: "the guarantees of stale reads",
    tier: 1,
    edits: [
      {
        file: "engine/store/resolved-ts/shared.ts",
        find: "if (number > expected)",
        replace: "if (number > expected + 1)",
      },
    ],
    scenarios: ["raft-groups", "hibernation"],
  },
  {
    id: "D14",
    name: "a region that has left a shared resolved ts does not hold back the store's minimum",
    source: "the guarantees of stale reads",
    tier: 1,
    edits: [
      {
        file: "engine/store/resolved-ts/safe-ts.ts",
        find: "markUnshared(turn, regions);",
        replace: "",
      },
    ],
    scenarios: ["raft-groups", "hibernation"],
  },
];
