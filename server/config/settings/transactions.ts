/** The settings of a store's transactions, timestamps, change feed and garbage collection. */

export const TRANSACTION_SETTINGS = {
  "cdc.min-ts-interval": {
    kind: "duration",
    bounds: ["10ms"],
    field: "feed.resolveMs",
    meaning: [
      "the interval of the [change feed](../build/watch.md#the-change-feed)'s resolved",
      "timestamps. A watch that waits for one requests it sooner",
    ],
  },
  "cdc.sink-memory-quota": {
    kind: "size",
    bounds: ["1MiB"],
    field: "feed.quotaBytes",
    defaultText: "1/8 of the memory limit, at most `512MiB`",
    meaning: "memory for the feed's unsent rows and tracked locks",
  },
  "gc.batch-keys": {
    kind: "count",
    field: "collection.sweepRecords",
    meaning: [
      "records that the sweep for old versions checks per tick (50 ms), 8 times as many when",
      "the store is idle, full or behind; 0 disables the sweep",
    ],
  },
  "gc.enable-compaction-filter": {
    kind: "flag",
    field: "collection.inCompactions",
    meaning: "whether compactions drop old versions",
  },
  "pessimistic-txn.pipelined": {
    kind: "flag",
    field: "pessimistic.pipelined",
    meaning: [
      "whether a pessimistic lock is acknowledged before it is replicated. It can then be lost",
      "when the leader changes; the commit fails in that case",
    ],
  },
  "pessimistic-txn.in-memory": {
    kind: "flag",
    field: "pessimistic.inMemory",
    meaning: [
      "whether pessimistic locks stay in the leader's memory, while there is room; only with",
      "`pipelined`",
    ],
  },
  "pessimistic-txn.in-memory-peer-size-limit": {
    kind: "size",
    field: "pessimistic.regionBytes",
    meaning: "room for such locks per region",
  },
  "pessimistic-txn.in-memory-instance-size-limit": {
    kind: "size",
    field: "pessimistic.storeBytes",
    meaning: "room for such locks per store",
  },
  "pessimistic-txn.wait-for-lock-timeout": {
    kind: "duration",
    field: "pessimistic.waitMs",
    meaning: "longest wait for a lock",
  },
  "pessimistic-txn.wake-up-delay-duration": {
    kind: "duration",
    field: "pessimistic.wakeDelayMs",
    meaning: [
      "when a lock is released, the first waiting request wakes at once, and the others after",
      "this delay",
    ],
  },
  "resolved-ts.enable": {
    kind: "flag",
    default: true,
    meaning: [
      "whether replicas serve [stale reads](../build/connections.md#replica-and-stale-reads)",
      "without asking their leader, and stores finish expired asynchronous commits that no client meets",
    ],
  },
  "resolved-ts.advance-ts-interval": {
    kind: "duration",
    field: "resolveMs",
    meaning: "roughly how old a timestamp must be for such a read",
  },
  "storage.max-ts.action-on-invalid-update": {
    kind: "action",
    field: "maxTs.action",
    meaning: [
      "what happens to a request whose timestamp is ahead of the oracle: `error` refuses it,",
      "and `log` serves it. `panic` refuses it, and stops the store if it is beyond `max-drift`",
    ],
  },
  "storage.max-ts.cache-sync-interval": {
    kind: "duration",
    field: "maxTs.syncMs",
    meaning:
      "longest time between a store's requests for a timestamp. It must be less than `max-drift`",
  },
  "storage.max-ts.max-drift": {
    kind: "duration",
    field: "maxTs.driftMs",
    meaning: [
      "a request whose timestamp is further ahead of the oracle than this is logged as an",
      "error. Requests are [refused](../operate/operations.md#timestamp-checks) much sooner, at",
      "100 ms ahead",
    ],
  },
} as const;
