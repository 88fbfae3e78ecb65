# For `promtool test rules`: a cluster is healthy for 30 minutes, then has every problem.
rule_files: [../../../../deploy/prometheus/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="rutile-store"}', values: 1x30 0x30 }
      - { series: tikv_node_store_up, values: 1x30 0x30 }
      - { series: pd_server_is_leader, values: 1x30 0x30 }
      - { series: 'pd_store_unavailable{store="1",address="a"}', values: 0x30 1x30 }
      - { series: 'pd_member_unavailable{member="pd1"}', values: 0x30 1x30 }
      - { series: 'pd_regions_status{type="miss-peer-region-count"}', values: 0x30 1x30 }
      - { series: 'pd_survives_loss{level="zone"}', values: 1x30 0x30 }
      - { series: 'pd_failure_domains{level="zone"}', values: 3x60 }
      - { series: 'pd_survives_loss{level="region"}', values: 0x60 }
      - { series: 'pd_failure_domains{level="region"}', values: 1x60 }
      - { series: pd_stores_without_label, values: 0x30 1x30 }
      - { series: tikv_engine_disk_hung, values: 0x30 1x30 }
      - { series: tikv_store_disk_trouble, values: 0x30 1x30 }
      - { series: 'tikv_store_size_bytes{type="capacity"}', values: 100x60 }
      - { series: 'tikv_store_size_bytes{type="reserved"}', values: 5x60 }
      - { series: 'tikv_store_size_bytes{type="available"}', values: 21x30 4x30 }
      - { series: tikv_store_damaged_regions, values: 0x30 1x30 }
      - { series: tikv_store_writes_waiting, values: 0x30 1x30 }
      - series: tikv_grpc_msg_duration_seconds_bucket{type="KvGet",le="0.1"}
        values: 0+10x30 300x30
      - { series: 'tikv_grpc_msg_duration_seconds_bucket{type="KvGet",le="1"}', values: 0+10x60 }
      - series: tikv_grpc_msg_duration_seconds_bucket{type="KvGet",le="+Inf"}
        values: 0+10x60
      - { series: tikv_raftstore_busy_seconds_total, values: 0+30x30 955+55x30 }
      - { series: 'process_start_time_seconds{job="rutile-pd"}', values: 0x30 1800+60x30 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 30m, exp_samples: [] }
      - expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        eval_time: 60m
        exp_samples: [{ labels: "{}", value: 17 }]
  - interval: 1m
    input_series:
      # The timestamp of one hour after the epoch.
      - { series: tikv_gcworker_autogc_safe_point, values: 943718400000x1560 }
    promql_expr_test:
      - { expr: 'ALERTS{alertname="RutileGcStalled"}', eval_time: 25h, exp_samples: [] }
      - expr: count(ALERTS{alertname="RutileGcStalled",alertstate="firing"})
        eval_time: 26h
        exp_samples: [{ labels: "{}", value: 1 }]
  # Of three stores, one refuses requests, one delays them, and one does little of both.
  - interval: 1m
    input_series:
      - { series: 'tikv_admission_admitted_total{instance="refuses"}', values: 0+1000x10 }
      - series: tikv_admission_refused_total{instance="refuses",reason="overload"}
        values: 0+50x10
      - { series: 'tikv_admission_admitted_total{instance="delays"}', values: 0+1000x10 }
      - { series: 'tikv_admission_wait_seconds_total{instance="delays"}', values: 0+200x10 }
      - { series: 'tikv_admission_admitted_total{instance="calm"}', values: 0+1000x10 }
      - { series: 'tikv_admission_wait_seconds_total{instance="calm"}', values: 0+20x10 }
      - series: tikv_admission_refused_total{instance="calm",reason="cancelled"}
        values: 0+5x10
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RutileStoreOverloaded",alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{instance="refuses"}', value: 1 }
          - { labels: '{instance="delays"}', value: 1 }
  # Log backups that are healthy for an hour. Then each has one problem.
  - interval: 1m
    input_series:
      - { series: 'rutile_log_backup_flush_interval_seconds{instance="stalled"}', values: 10x480 }
      - series: rutile_log_backup_lag_seconds{instance="stalled",clock="oracle"}
        values: 12x60 72+60x420
      - { series: 'rutile_log_backup_flush_interval_seconds{instance="behind"}', values: 3600x480 }
      - {
          series: 'rutile_log_backup_lag_seconds{instance="behind",clock="oracle"}',
          values: 3602x480,
        }
      - series: rutile_log_backup_lag_seconds{instance="behind",clock="wall"}
        values: 3602x60 7200x420
      - {
          series: 'rutile_log_backup_lag_seconds{instance="ahead",clock="wall"}',
          values: -1x60 -600x420,
        }
      - { series: 'rutile_log_backup_inexact_ranges{instance="import"}', values: 1x10 0x49 1x420 }
      - { series: 'rutile_log_backup_lacks{instance="raw"}', values: 0x90 1x390 }
      - { series: 'rutile_log_backup_following{instance="new"}', values: 0x480 }
      - { series: 'rutile_log_backup_following{instance="stalled"}', values: 1x480 }
      - { series: 'up{job="rutile-log-backup",instance="ended"}', values: 1x60 0x420 }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing",alertname=~"Rutile(LogBackup.*|NodeDown)"}
        eval_time: 1h
        exp_samples: []
      - expr: count by (alertname, instance, clock) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 7h
        exp_samples:
          - {
              labels: '{alertname="RutileLogBackupLagging",instance="stalled",clock="oracle"}',
              value: 1,
            }
          - {
              labels: '{alertname="RutileLogBackupLagging",instance="behind",clock="wall"}',
              value: 1,
            }
          - {
              labels: '{alertname="RutileLogBackupAheadOfClock",instance="ahead",clock="wall"}',
              value: 1,
            }
          - { labels: '{alertname="RutileLogBackupInexact",instance="import"}', value: 1 }
          - { labels: '{alertname="RutileLogBackupIncomplete",instance="raw"}', value: 1 }
          - { labels: '{alertname="RutileLogBackupNotStarted",instance="new"}', value: 1 }
          - { labels: '{alertname="RutileNodeDown",instance="ended"}', value: 1 }
  # One certificate has 30 days and an hour left, and another a year.
  - interval: 1m
    input_series:
      - { series: 'tls_certificate_expiry_timestamp_seconds{instance="old"}', values: 2595600x90 }
      - { series: 'tls_certificate_expiry_timestamp_seconds{instance="new"}', values: 31536000x90 }
    promql_expr_test:
      - expr: ALERTS{alertname="RutileCertificateExpiring"}
        eval_time: 50m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="RutileCertificateExpiring"})
        eval_time: 70m
        exp_samples: [{ labels: '{instance="old"}', value: 1 }]
