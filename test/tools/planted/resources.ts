/** Planted bugs that stall a region, exceed a bound or leak a resource. */
import type { PlantedBug } from "./bug.ts";

export const RESOURCE_BUGS: readonly PlantedBug[] = [
  {
    id: "L01",
    name: "steady reads postpone the abort of a failed leader transfer",
    source: "Rutile 0.1.0",
    tier: 1,
    edits: [
      {
        file: "engine/raft/transfer.ts",
        find: "return transfer !== undefined || dataLost ||",
        replace: "return (transfer === undefined && dataLost) ||",
      },
    ],
    scenarios: ["steady-reads"],
  },
  {
    id: "L20",
    name: "the receiver of a snapshot asks for the same piece again and again",
    source: "docs/design/regions.md#bulk-data",
    tier: 1,
    edits: [
      {
        file: "engine/region/snapshot/receive.ts",
        find: "if (chunk.sequence < incoming.wanted) {",
        replace: "if (chunk.sequence <= incoming.wanted) {",
      },
    ],
    scenarios: ["failover", "calm"],
  },
  {
    id: "L21",
    name: "a round of the split checker measures only its first region",
    source: "docs/design/regions.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/split/checker.ts",
        find: "if (next === undefined) return endRound(turn);",
        replace: "if (next === undefined || turn.sizes.done !== 0) return endRound(turn);",
      },
    ],
    scenarios: ["raft-groups", "splits"],
  },
  {
    id: "L02",
    name: "a page of a scan is bounded in pairs but not in bytes",
    source: "SurrealDB #3457",
    tier: 1,
    edits: [
      {
        file: "engine/store/reads/task.ts",
        find: "return request.pageBytes > 0 &&",
        replace: "return request.pageBytes < 0 &&",
      },
    ],
    scenarios: ["steady-reads"],
  },
  {
    id: "L03",
    name: "PD accepts a safe point from a client whose clock is ahead",
    source: "JuiceFS #6217",
    tier: 1,
    edits: [
      {
        file: "engine/placement/calls/timestamp-check.ts",
        find: "if (given <= next) return undefined;",
        replace: "if (given >= 0n) return undefined;",
      },
    ],
    scenarios: ["steady-reads"],
  },
  {
    id: "L04",
    name: "an idle store does not flush its deletes and range deletes, so their space stays in use",
    source: "TiKV #11575",
    tier: 1,
    edits: [
      {
        file: "engine/store/space/reclaim.ts",
        find: "if (hasUnflushed(turn)) turn.wantsFreeze = true;",
        replace: "if (hasUnflushed(turn) && isDiskFull(turn)) turn.wantsFreeze = true;",
      },
    ],
    scenarios: ["churn"],
  },
  {
    id: "L05",
    name: "a deposed leader keeps waiting for entries that its successor has replaced",
    source: "Rutile",
    tier: 1,
    edits: [
      { file: "engine/region/propose.ts", find: " && proposal.term >= applied.term", replace: "" },
    ],
    scenarios: ["deposed-leaders"],
  },
  {
    id: "L06",
    name: "all transactional writes of a step become one log entry",
    source: "Rutile",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/batch.ts",
        find: " || entry.bytes + bytes > turn.regionConfig.batchBytes",
        replace: "",
      },
    ],
    scenarios: ["lock-contention"],
  },
  {
    id: "L07",
    name: "requests in progress get no answer when the disk fails",
    source: "Rutile",
    tier: 1,
    edits: [
      {
        file: "engine/store/disk-failure.ts",
        find: "of turn.replicas.all()) abandon(",
        replace: "of turn.replicas.all().slice(0, 0)) abandon(",
      },
    ],
    scenarios: ["slow-disks"],
  },
  {
    id: "L08",
    name: "a destroyed replica leaves its max_ts sync behind",
    source: "Rutile",
    tier: 1,
    edits: [
      {
        file: "engine/region/destroy.ts",
        find: '  turn.events.push({ type: "removed", region });',
        replace: '  if (mergedInto !== undefined) turn.events.push({ type: "removed", region });',
      },
    ],
    scenarios: ["late-removals"],
  },
  {
    id: "L09",
    name: "a leader keeps the snapshot request of a removed peer",
    source: "Rutile 0.1.0",
    tier: 1,
    edits: [
      {
        file: "engine/region/snapshot/send.ts",
        find: "if (isRemoved(replica, to) ||",
        replace: "if ((sending !== undefined && isRemoved(replica, to)) ||",
      },
    ],
    scenarios: ["late-removals"],
  },
  {
    id: "L10",
    name: "an idle store skips the tick at which its keepalives are due",
    source: "Rutile",
    tier: 1,
    edits: [
      {
        file: "engine/store/leases/tick.ts",
        find: "leases.keepaliveAt + heartbeatMs,",
        replace: "leases.keepaliveAt + 10 * heartbeatMs,",
      },
    ],
    scenarios: ["hibernation"],
  },
];
