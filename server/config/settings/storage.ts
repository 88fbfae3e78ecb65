/** The settings of a store's memory, disk and storage engine. */

export const STORAGE_SETTINGS = {
  "memory-usage-limit": {
    kind: "size",
    bounds: ["16MiB"],
    field: "throttle.memoryBytes",
    defaultText: "[up to 3/4](#the-memory-budget) of the machine's memory",
    isBlankInSample: true,
    meaning: [
      "the [budget](#the-memory-budget) of a store. Writes are refused when its data reaches",
      "7/8 of it, or more beside a larger cache. The process takes [more](../operate/sizing.md#memory)",
    ],
  },
  "storage.api-version": {
    kind: "count",
    bounds: [1, 2],
    default: 1,
    meaning: [
      "`2` enables [keyspaces](../operate/keyspaces.md) and implies `storage.enable-ttl`. It is",
      "fixed at the first start, and must be [the same on all",
      "stores](#settings-that-differ-between-nodes)",
    ],
  },
  "storage.enable-ttl": {
    kind: "flag",
    field: "region.raw.ttlEnabled",
    meaning: [
      "whether raw values can expire. With API version 1, `true` disables transactions. It",
      "changes how values are stored, so it too is fixed at the first start",
    ],
  },
  "storage.max-key-size": {
    kind: "size",
    field: "region.maxKeyBytes",
    meaning: [
      "longer keys are refused. Encoding makes a transactional key an eighth longer, so the",
      "default allows about 7 KiB",
    ],
  },
  "storage.block-cache.capacity": {
    kind: "size",
    field: "cacheBytes",
    defaultText: "3/8 of the limit; [less](#the-memory-budget) below 640 MiB",
    isBlankInSample: true,
    meaning: "memory for blocks, indexes and filters of tables",
  },
  "storage.verify-interval": {
    kind: "duration",
    field: "verifyMs",
    meaning:
      "the period in which a store [verifies all its tables](../operate/operations.md#verifying-tables); 0 turns that off",
  },
  "storage.reserve-space": {
    kind: "size",
    field: "throttle.reserveBytes",
    meaning: "free space on the disk below which writes get `DiskFull`",
  },
} as const;

export const CAPACITY_SETTINGS = {
  "raftstore.capacity": {
    kind: "size",
    default: 0,
    isBlankInSample: true,
    meaning: [
      "the disk size that the store reports to the placement driver for scheduling. 0 selects",
      "the current size of the file system, which is also the maximum. A file system that",
      "reports no size, or more than 4 PiB, counts as 4 PiB. The store reports its tables and",
      "log as used, and the rest as available if the disk has that much free. Unlike TiKV, it",
      "accepts writes beyond the capacity, and then reports 1 byte as available",
    ],
  },
} as const;

/** With sizes beyond these bounds, compaction never catches up. */
export const ENGINE_SETTINGS = {
  "storage.flow-control.l0-files-threshold": {
    kind: "count",
    bounds: [1],
    field: "throttle.softTables",
    meaning: [
      "number of overlapping flushed memtables at which writes are slowed down. At three times",
      "as many, writes are refused",
    ],
  },
  "storage.flow-control.soft-pending-compaction-bytes-limit": {
    kind: "size",
    field: "throttle.softDebtBytes",
    meaning: "backlog of compaction at which writes are slowed down",
  },
  "storage.flow-control.hard-pending-compaction-bytes-limit": {
    kind: "size",
    field: "throttle.hardDebtBytes",
    meaning: "backlog of compaction at which writes are refused",
  },
  "rocksdb.max-background-jobs": {
    kind: "count",
    bounds: [1, 16],
    field: "storage.lsm.compactions",
    meaning: "concurrent compactions, on one worker thread",
  },
  "rocksdb.rate-bytes-per-sec": {
    kind: "size",
    field: "storage.lsm.bytesPerSecond",
    meaning:
      "write rate of a compaction that is not behind; it rises with the backlog. 0: no limit",
  },
  "rocksdb.max-manifest-file-size": {
    kind: "size",
    bounds: ["64KiB", "1GiB"],
    field: "storage.lsm.manifestBytes",
    meaning: "size at which the manifest is rewritten",
  },
  "rocksdb.defaultcf.write-buffer-size": {
    kind: "size",
    bounds: ["64KiB"],
    field: "memtableBytes",
    defaultText: "128MiB, at most 1/16 of the memory limit; [less](#the-memory-budget) below 1 GiB",
    isBlankInSample: true,
    meaning: "size at which a memtable is flushed; up to five may exist",
  },
  "rocksdb.defaultcf.block-size": {
    kind: "size",
    bounds: ["1KiB", "1MiB"],
    field: "storage.lsm.table.blockBytes",
    meaning: "size of a table's blocks before compression. With zstd they grow to 8KiB or 16KiB",
  },
  "rocksdb.defaultcf.bloom-filter-bits-per-key": {
    kind: "count",
    bounds: [0, 32],
    field: "storage.lsm.table.filterBits",
    meaning: "0 disables filters",
  },
  "rocksdb.defaultcf.compression-per-level": {
    kind: "texts",
    defaultText: "none in levels 0 to 2, then the last level's codec",
    meaning: [
      "seven values `no`, `lz4` or `zstd`. `snappy` and `lz4hc` select LZ4, and `zlib` and `bz2`",
      "zstd. Level 0 is compressed on the store's own thread",
    ],
  },
  "rocksdb.defaultcf.bottommost-level-compression": {
    kind: "text",
    defaultText: "the list's last value if you set it, else `zstd`",
    meaning: [
      "the codec of the last level. With `disable`, the list decides, and without a list nothing",
      "is compressed. LZ4 stands in for zstd until [all nodes are",
      "upgraded](../operate/upgrading.md), and in blocks above 4 MiB",
    ],
  },
  "rocksdb.defaultcf.target-file-size-base": {
    kind: "size",
    bounds: ["1MiB", "1GiB"],
    field: "storage.lsm.tableBytes",
    meaning: "size of a table",
  },
  "rocksdb.defaultcf.level0-file-num-compaction-trigger": {
    kind: "count",
    bounds: [1, 64],
    field: "storage.lsm.levelZeroTables",
    meaning: "number of overlapping flushed memtables in level 0 that starts a compaction",
  },
  "rocksdb.defaultcf.max-bytes-for-level-base": {
    kind: "size",
    bounds: ["1MiB", "1TiB"],
    field: "storage.lsm.levelBytes",
    defaultText: "that number times `write-buffer-size`, 512MiB",
    isBlankInSample: true,
    meaning: "bytes of level 0 that start a compaction, and the target size of level 1",
  },
  "rocksdb.defaultcf.max-bytes-for-level-multiplier": {
    kind: "count",
    bounds: [2, 100],
    field: "storage.lsm.levelGrowth",
    meaning: [
      "ratio of the last level to everything between it and level 0. A higher value saves space",
      "and costs writes",
    ],
  },
  // A store reads whole log segments when it starts, so their size has an upper bound.
  "raft-engine.target-file-size": {
    kind: "size",
    bounds: ["64KiB", "1GiB"],
    field: "storage.segmentBytes",
    defaultText: "32 MiB, at most 1/32 of the memory limit",
    isBlankInSample: true,
    meaning: "size of a log file",
  },
  "raft-engine.purge-threshold": {
    kind: "size",
    bounds: ["1MiB"],
    field: "freezeLogBytes",
    meaning: [
      "log size at which memtables are flushed, so that the log can be shortened. Also the most",
      "log that is kept for followers, up to 1/8 of the memory limit",
    ],
  },
} as const;
