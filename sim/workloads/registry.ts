/**
 * All workloads. The type `Workload` is derived from this list. Clients are created and named in
 * the order of the numbers, so a new workload takes the next one.
 */
export { SPECIFICATION as W00 } from "./specification.ts";
export { REGISTERS as W01 } from "./registers.ts";
export { INSERTS as W02 } from "./inserts.ts";
export { TIMESTAMPS as W03 } from "./timestamps.ts";
export { BANK as W04 } from "./bank.ts";
export { RECORDED as W05 } from "./recorded/client.ts";
export { PRESPLIT as W06 } from "./presplit.ts";
export { SPLITS as W07 } from "./splitter.ts";
export { COLLECTORS as W08 } from "./collector.ts";
export { LOCK_RESOLVERS as W09 } from "./lock-resolver.ts";
export { DELETERS as W10 } from "./resurrection.ts";
export { QUEUE as W11 } from "./queue.ts";
export { LIMITS as W12 } from "./limits.ts";
export { TABLES as W13 } from "./typed-table/client.ts";
export { PLUGINS as W14 } from "./plugin-calls.ts";
export { INGESTION as W15 } from "./ingestion.ts";
export { SHARED_LOCKS as W16 } from "./shared-locks.ts";
export { BACKUPS as W17 } from "./backup/client.ts";
export { LOG_BACKUPS as W18 } from "./backup/log-client.ts";
export { RANGE_DELETES as W19 } from "./raw-calls.ts";
export { GC_BARRIERS as W20 } from "./counters.ts";
export { RARE_READS as W21 } from "./counters.ts";
export { RESTORES_IN_PLACE as W22 } from "./backup/replace-client.ts";
export { PERMISSIONS as W23 } from "./permissions.ts";
export { BR as W24 } from "./br/client.ts";
export { CHURN as W25 } from "./churn.ts";
export { FLASHBACK as W26 } from "./flashback-client.ts";
export { FUTURE_READS as W27 } from "./future-reads.ts";
export { APPLICATIONS as W28 } from "./applications.ts";
export { MEMBERSHIP as W29 } from "./membership.ts";
export { PROTOCOL as W30 } from "./protocol/workload.ts";
export { ETCD as W31 } from "./etcd/workload.ts";
export { CHANGE_FEED as W32 } from "./feed/workload.ts";
export { TENANTS as W33 } from "./keyspaces/workload.ts";
export { RAW_CALLS as W34 } from "./raw-calls.ts";
export { CONTENDERS as W35 } from "./contenders.ts";
export { DEAD_CLIENTS as W36 } from "./dead-clients.ts";
export { GC_CLIENTS as W37 } from "./client-gc.ts";
export { KEYSPACE_GC_CLIENTS as W38 } from "./keyspaces/client-gc.ts";
export { RAW_REGISTERS as W39 } from "./raw-registers.ts";
export { MOVED_KEYS as W40 } from "./moved-keys.ts";
export { TIMED_WATCHES as W41 } from "./feed/timed-watch.ts";
export { BURSTS as W42 } from "./bursts.ts";
export { SPIKES as W43 } from "./spikes/workload.ts";
