/** The series that the alert rules of TiKV and PD v8.5.8 select, where they have a meaning here. */

export const STORE_SERIES: readonly string[] = [
  "process_cpu_seconds_total",
  "process_resident_memory_bytes",
  "process_start_time_seconds",
  "tikv_channel_full_total",
  'tikv_coprocessor_request_wait_seconds_bucket{type="all"}',
  "tikv_critical_error_total",
  "tikv_engine_write_stall",
  'tikv_pd_heartbeat_tick_total{type="leader"}',
  "tikv_raftstore_append_log_duration_seconds_bucket",
  "tikv_raftstore_apply_log_duration_seconds_bucket",
  "tikv_raftstore_log_lag_bucket",
  'tikv_raftstore_raft_process_duration_secs_bucket{type="ready"}',
  'tikv_raftstore_raft_process_duration_secs_bucket{type="tick"}',
  "tikv_raftstore_region_size_bucket",
  "tikv_scheduler_command_duration_seconds_bucket",
  "tikv_scheduler_contex_total",
  "tikv_scheduler_latch_wait_duration_seconds_bucket",
  "tikv_server_cpu_cores_quota",
  "tikv_server_memory_quota_bytes",
  'tikv_server_report_failure_msg_total{type="unreachable"}',
  'tikv_storage_engine_async_request_duration_seconds_bucket{type="snapshot"}',
  'tikv_storage_engine_async_request_duration_seconds_bucket{type="write"}',
  'tikv_store_size_bytes{type="available"}',
  'tikv_store_size_bytes{type="capacity"}',
  "tikv_worker_pending_task_total",
];

const CLUSTER_STATUS = [
  "store_disconnected_count",
  "store_down_count",
  "store_low_space_count",
  "store_slow_count",
  "store_unhealth_count",
  "storage_capacity",
  "storage_size",
];

export const MEMBER_SERIES: readonly string[] = [
  "etcd_disk_wal_fsync_duration_seconds_bucket",
  "etcd_server_is_leader",
  ...CLUSTER_STATUS.map((type) => `pd_cluster_status{type="${type}"}`),
  'pd_regions_status{type="down-peer-region-count"}',
  'pd_regions_status{type="pending-peer-region-count"}',
  "pd_service_maxprocs",
  "pd_service_memory_quota_bytes",
  'pd_tso_events{type="save"}',
  'pd_tso_events{type="system_time_slow"}',
  "process_cpu_seconds_total",
  "process_resident_memory_bytes",
  "process_start_time_seconds",
];
