/** The keys that a store implements. A topic with a file of its own adds its schema here. */
import { BR_SCHEMA } from "./br.ts";
import type { Values } from "./file.ts";
import { LOG_SCHEMA } from "./log.ts";
import { LSM_SCHEMA } from "./lsm.ts";
import { SPLIT_SCHEMA } from "./split.ts";
import { LOAD_SCHEMA } from "./load.ts";
import { PLUGIN_SCHEMA } from "./plugins.ts";
import { PERMISSIONS_SCHEMA } from "./permissions.ts";
import { ENCRYPTION_SCHEMA } from "./encryption.ts";

const STORE_SCHEMA = {
  "server.addr": "address",
  "server.advertise-addr": "address",
  "server.status-addr": "address",
  "server.advertise-status-addr": "address",
  "server.labels": "labels",
  "storage.data-dir": "text",
  "storage.api-version": "count",
  "storage.enable-ttl": "flag",
  "storage.max-key-size": "size",
  "storage.block-cache.capacity": "size",
  "storage.reserve-space": "size",
  "storage.flow-control.l0-files-threshold": "count",
  "storage.flow-control.soft-pending-compaction-bytes-limit": "size",
  "storage.flow-control.hard-pending-compaction-bytes-limit": "size",
  "storage.max-ts.action-on-invalid-update": "action",
  "storage.max-ts.cache-sync-interval": "duration",
  "storage.max-ts.max-drift": "duration",
  "memory-usage-limit": "size",
  "rocksdb.defaultcf.write-buffer-size": "size",
  "gc.batch-keys": "count",
  "gc.enable-compaction-filter": "flag",
  "pd.endpoints": "texts",
  "raftstore.capacity": "size",
  "raftstore.raft-base-tick-interval": "duration",
  "raftstore.raft-heartbeat-ticks": "count",
  "raftstore.raft-election-timeout-ticks": "count",
  "raftstore.raft-store-max-leader-lease": "duration",
  "raftstore.raft-max-size-per-msg": "size",
  "raftstore.raft-max-inflight-msgs": "count",
  "raftstore.raft-entry-max-size": "size",
  "raftstore.raft-log-gc-count-limit": "count",
  "raftstore.pd-heartbeat-tick-interval": "duration",
  "raftstore.pd-store-heartbeat-tick-interval": "duration",
  "raftstore.hibernate-regions": "flag",
  "raftstore.max-peer-down-duration": "duration",
  "pessimistic-txn.in-memory": "flag",
  "pessimistic-txn.in-memory-peer-size-limit": "size",
  "pessimistic-txn.in-memory-instance-size-limit": "size",
  "pessimistic-txn.pipelined": "flag",
  "pessimistic-txn.wait-for-lock-timeout": "duration",
  "pessimistic-txn.wake-up-delay-duration": "duration",
  "cdc.min-ts-interval": "duration",
  "cdc.sink-memory-quota": "size",
  "resolved-ts.enable": "flag",
  "resolved-ts.advance-ts-interval": "duration",
  "raftstore.region-compact-check-interval": "duration",
  "raft-engine.target-file-size": "size",
  "raft-engine.purge-threshold": "size",
  "security.ca-path": "text",
  "security.cert-path": "text",
  "security.key-path": "text",
  "security.cert-allowed-cn": "texts",
  "security.cert-allowed-san": "texts",
} as const;

export const TIKV_SCHEMA: typeof STORE_SCHEMA &
  typeof BR_SCHEMA &
  typeof LOAD_SCHEMA &
  typeof LOG_SCHEMA &
  typeof LSM_SCHEMA &
  typeof PERMISSIONS_SCHEMA &
  typeof ENCRYPTION_SCHEMA &
  typeof PLUGIN_SCHEMA &
  typeof SPLIT_SCHEMA = {
  ...STORE_SCHEMA,
  ...BR_SCHEMA,
  ...LOAD_SCHEMA,
  ...LOG_SCHEMA,
  ...LSM_SCHEMA,
  ...PERMISSIONS_SCHEMA,
  ...ENCRYPTION_SCHEMA,
  ...PLUGIN_SCHEMA,
  ...SPLIT_SCHEMA,
};

/** The values of the configuration file. */
export type TikvFile = Values<typeof TIKV_SCHEMA>;
