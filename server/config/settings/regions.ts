/** The settings of a store's regions: Raft, splits and load. */

export const RAFT_SETTINGS = {
  "raftstore.raft-base-tick-interval": {
    kind: "duration",
    bounds: ["10ms", "10s"],
    default: "100ms",
    meaning: "length of a tick, the unit of the next two settings",
  },
  "raftstore.raft-heartbeat-ticks": {
    kind: "count",
    bounds: [1, 500],
    meaning: "time between heartbeats of a leader",
  },
  "raftstore.raft-election-timeout-ticks": {
    kind: "count",
    bounds: [2, 1000],
    meaning: [
      "election timeout. A follower that hears no leader for one to two timeouts starts an",
      "election",
    ],
  },
  "raftstore.raft-store-max-leader-lease": {
    kind: "duration",
    field: "region.raft.leaseMs",
    defaultText: "80 % of the election timeout",
    isBlankInSample: true,
    meaning: "how long a leader may serve reads without asking its followers; 80 % at most",
  },
  "raftstore.raft-max-size-per-msg": {
    kind: "size",
    bounds: ["1KiB", "32MiB"],
    field: "region.raft.maxAppendBytes",
    meaning: "entries per message",
  },
  "raftstore.raft-max-inflight-msgs": {
    kind: "count",
    bounds: [1, 16384],
    field: "region.raft.maxInflightMessages",
    meaning: "messages to a follower that are not acknowledged yet",
  },
  // An entry is at most half as long as a frame between stores.
  "raftstore.raft-entry-max-size": {
    kind: "size",
    bounds: ["1MiB", "32MiB"],
    field: "region.maxEntryBytes",
    meaning: "larger writes are refused",
  },
  "raftstore.raft-log-gc-count-limit": {
    kind: "count",
    field: "region.retainedEntries",
    meaning:
      "entries that are kept for a replica that is behind; one further behind gets a snapshot",
  },
  "raftstore.pd-heartbeat-tick-interval": {
    kind: "duration",
    field: "regionHeartbeatMs",
    meaning: "time between reports of a region to the placement driver",
  },
  "raftstore.pd-store-heartbeat-tick-interval": {
    kind: "duration",
    field: "storeHeartbeatMs",
    meaning: "time between reports of the store",
  },
  "raftstore.region-compact-check-interval": {
    kind: "duration",
    bounds: ["100ms"],
    field: "space.checkMs",
    meaning: "how often the store looks for deleted and expired data to reclaim",
  },
  "raftstore.hibernate-regions": {
    kind: "flag",
    default: true,
    meaning: [
      "regions with a healthy leader send no Raft heartbeats; keepalives between stores renew",
      "their leases",
    ],
  },
  "raftstore.max-peer-down-duration": {
    kind: "duration",
    bounds: ["10s"],
    field: "region.downAfterMs",
    meaning: "silence after which a replica is reported as down",
  },
} as const;

export const SPLIT_SETTINGS = {
  "raftstore.split-region-check-tick-interval": {
    kind: "duration",
    field: "split.checkMs",
    meaning: "how often sizes are checked; 0s: never",
  },
  "coprocessor.region-split-size": {
    kind: "size",
    field: "split.bytes.target",
    meaning: "size of the regions that a split makes",
  },
  "coprocessor.region-max-size": {
    kind: "size",
    field: "split.bytes.max",
    defaultText: "3/2 of `region-split-size`",
    isBlankInSample: true,
    meaning: "size at which a region is split",
  },
  "coprocessor.region-split-keys": {
    kind: "count",
    field: "split.keys.target",
    defaultText: "10000 per MiB of `region-split-size`",
    isBlankInSample: true,
    meaning: "number of keys in such a region; each version counts",
  },
  "coprocessor.region-max-keys": {
    kind: "count",
    field: "split.keys.max",
    defaultText: "3/2 of `region-split-keys`",
    isBlankInSample: true,
    meaning: "number of keys at which a region is split",
  },
  "coprocessor.batch-split-limit": {
    kind: "count",
    field: "split.atOnce",
    meaning: "most new regions of one split",
  },
  "coprocessor.raw-borders": {
    kind: "flag",
    default: false,
    isReportedOnlyIfSet: true,
    meaning: [
      "whether regions are split exactly at raw keys. Use it only in clusters without",
      "transactions, because transactional clients cannot decode such boundaries",
    ],
  },
} as const;

export const LOAD_SETTINGS = {
  "split.qps-threshold": {
    kind: "count",
    field: "load.splitQps",
    meaning: [
      "reads a second at which a region is [split by",
      "load](../operate/scheduling.md#hot-regions); 0: no splits by their number,",
      "nor of saturated stores",
    ],
  },
  "split.byte-threshold": {
    kind: "size",
    field: "load.splitBytesPerSecond",
    meaning: "the same for bytes read a second",
  },
  "split.detect-times": {
    kind: "count",
    bounds: [1],
    meaning: "seconds for which the load must last",
  },
  "split.split-balance-score": {
    kind: "ratio",
    bounds: [0, 1],
    field: "load.splitBalance",
    meaning:
      "how much the reads on the two sides of a split key may differ, as a fraction of all reads",
  },
  "raftstore.inspect-interval": {
    kind: "duration",
    bounds: ["1ms"],
    field: "load.inspectMs",
    meaning: [
      "a log write that takes longer raises the [slow",
      "score](../operate/scheduling.md#slow-stores)",
    ],
  },
  "server.snap-io-max-bytes-per-sec": {
    kind: "size",
    field: "load.bulkBytesPerSecond",
    meaning: [
      "the rate at which a store reads for snapshots and backups while it serves clients. The",
      "rate falls to as little as a sixth while the store is busy. 0: no limit",
    ],
  },
} as const;
