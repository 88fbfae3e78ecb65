groups:
  - name: rutile
    rules:
      - alert: RutileNodeDown
        expr: up{job=~"rutile-.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} does not answer.
          description: Start it, or replace it if its data is lost.

      - alert: RutileStoreProcessDown
        expr: tikv_node_store_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Store {{ $labels.store_index }} of node {{ $labels.instance }} does not start.
          description: Its log has the cause. The node keeps restarting it.

      - alert: RutileNoPlacementLeader
        expr: absent(pd_server_is_leader == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The placement driver has no leader.
          description: No transaction can begin. Start a majority of the members.

      - alert: RutileStoreDisconnected
        expr: max by (store, address) (pd_store_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Store {{ $labels.store }} at {{ $labels.address }} cannot serve.
          description: It is cut off from PD or from other stores, or its disk is full. rutile ctl health has the cause.

      - alert: RutileMemberUnavailable
        expr: max by (member) (pd_member_unavailable) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Placement member {{ $labels.member }} does not count towards the quorum.
          description: Stop no other member. rutile ctl health has the cause.

      - alert: RutileDiskFailed
        expr: tikv_store_disk_trouble > 0
        labels: { severity: critical }
        annotations:
          summary: Store {{ $labels.instance }} {{ $labels.store_index }} stopped after a disk error.
          description: Its /status names the file. Check the disk and restart the store.

      - alert: RutileDiskHung
        expr: tikv_engine_disk_hung > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of store {{ $labels.instance }} {{ $labels.store_index }} hangs.
          description: A read or a log write does not complete. Check the device, or stop the store.

      - alert: RutileDiskFull
        expr: tikv_store_size_bytes{type="available"} < ignoring (type) tikv_store_size_bytes{type="reserved"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Store {{ $labels.instance }} {{ $labels.store_index }} refuses writes for lack of space.
          description: Delete data, enlarge the disk or add stores.

      - alert: RutileLowSpace
        expr: tikv_store_size_bytes{type="available"} / ignoring (type) tikv_store_size_bytes{type="capacity"} < 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.instance }} {{ $labels.store_index }} has less than 20 % of its capacity free.
          description: Enlarge the disk or add stores.

      - alert: RutileDamagedReplicas
        expr: tikv_store_damaged_regions > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.instance }} {{ $labels.store_index }} has {{ $value }} replicas with damaged data.
          description: They wait for a snapshot from a healthy replica. Check the disk.

      - alert: RutileUnderReplicated
        expr: max by (type) (pd_regions_status{type=~"miss-peer-region-count|down-peer-region-count"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: There are {{ $value }} regions that lack a working replica.
          description: Check that enough stores are up and match the placement rules.

      # A cluster within one zone, or on one node, is not meant to survive its loss.
      - alert: RutileWouldNotSurviveLoss
        expr: min by (level) (pd_survives_loss) == 0 and (max by (level) (pd_failure_domains) > 1)
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: The loss of one {{ $labels.level }} could stop the cluster.
          description: rutile ctl health names the cause. Add or label stores, or change the placement rules.

      - alert: RutileStoreLacksLabel
        expr: max(pd_stores_without_label) > 0
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: There are {{ $value }} stores that lack a location label.
          description: rutile ctl health names them. Set it with rutile ctl store label.

      - alert: RutileWritesQueued
        expr: tikv_store_writes_waiting > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Flow control delays writes on {{ $labels.instance }}.
          description: Flushes or compactions are behind, or memory is short.

      - alert: RutileSlowPointReads
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(tikv_grpc_msg_duration_seconds_bucket{type=~"KvGet|RawGet"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The p99 of point reads on {{ $labels.instance }} is above 250 ms.
          description: Check its CPU and disk, and the heat map of the dashboard.

      - alert: RutileStoreSaturated
        expr: rate(tikv_raftstore_busy_seconds_total[5m]) > 0.8
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The main thread of {{ $labels.instance }} is saturated.
          description: Add stores, or spread the hot keys.

      # A store refuses one request for 100 that it admits, or the mean wait exceeds 100 ms.
      - alert: RutileStoreOverloaded
        expr: >-
          sum without (reason) (rate(tikv_admission_refused_total[2m])) > 0.01 * rate(tikv_admission_admitted_total[2m])
          or (rate(tikv_admission_wait_seconds_total[2m]) > 0.1 * rate(tikv_admission_admitted_total[2m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Store {{ $labels.instance }} {{ $labels.store_index }} delays or refuses requests.
          description: Add stores, lower the load, or give batch jobs the priority "low". rutile ctl health names any hot key.

      - alert: RutileGcStalled
        expr: time() - max(tikv_gcworker_autogc_safe_point > 0) / 2^18 / 1000 > 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The GC safe point is more than a day old.
          description: Look for a GC barrier, a service safe point or a long transaction.

      - alert: RutileNodeRestarting
        expr: changes(process_start_time_seconds{job=~"rutile-.*"}[30m]) > 2
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} restarts repeatedly.
          description: Read its log, and check its memory limit.

  # Only nodes with TLS have this metric.
  - name: rutile-tls
    rules:
      - alert: RutileCertificateExpiring
        expr: min by (instance) (tls_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }}, or its authority, expires within 30 days.
          description: Renew it with rutile cert --replace. Clients' certificates that were made with it expire too.

  # For `rutile backup --follow --status-addr`. RutileNodeDown fires when that command has ended.
  - name: rutile-log-backup
    rules:
      - alert: RutileLogBackupLagging
        expr: rutile_log_backup_lag_seconds > ignoring (clock) group_left () (rutile_log_backup_flush_interval_seconds + 300)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The log backup {{ $labels.instance }} is {{ $value | humanizeDuration }} behind the {{ $labels.clock }} clock.
          description: Read its warnings, and look for a long transaction. If only the wall clock shows it, check the clocks of the placement driver.

      - alert: RutileLogBackupAheadOfClock
        expr: rutile_log_backup_lag_seconds{clock="wall"} < -60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The times in the log backup {{ $labels.instance }} lie in the future.
          description: A restore to a time would lack commits. Check the clocks of this machine and of the placement driver.

      - alert: RutileLogBackupInexact
        expr: rutile_log_backup_inexact_ranges > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The log backup {{ $labels.instance }} cannot restore {{ $value }} key ranges to the present.
          description: They are read again when their import or range deletion has ended.

      - alert: RutileLogBackupIncomplete
        expr: rutile_log_backup_lacks > 0
        labels: { severity: critical }
        annotations:
          summary: The cluster has data that the log backup {{ $labels.instance }} cannot hold.
          description: Its warnings name that data. Back it up separately, and restart the log with the flag that it names when it ends.

      - alert: RutileLogBackupNotStarted
        expr: rutile_log_backup_following == 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: The log backup {{ $labels.instance }} has not finished its snapshot.
          description: Nothing can be restored from it yet. Read its progress and its warnings.
