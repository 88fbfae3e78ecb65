/**
 * The names of PD's configuration keys, by table. They tell a key without effect from a misspelt
 * one. The schema is consulted first, so implementing a key needs no change here.
 */
import type { KeyNames } from "./upstream.ts";

export const PD_KEYS: KeyNames = {
  "": `
    advertise-client-urls advertise-peer-urls auto-compaction-mode auto-compaction-retention
    client-urls cluster-version controller data-dir election-interval enable-grpc-gateway
    enable-local-tso enable-prevote initial-cluster initial-cluster-state initial-cluster-token
    join label-property labels lease log-file log-level max-concurrent-tso-proxy-streamings
    max-request-bytes metering name namespace-classifier peer-urls quota-backend-bytes
    tick-interval tso-proxy-recv-from-client-timeout tso-save-interval
    tso-update-physical-interval`,
  "pd-server": `
    block-safe-point-v1 dashboard-address enable-gogc-tuner flow-round-by-digit
    gc-tuner-threshold key-type max-gap-reset-ts metric-storage
    min-resolved-ts-persistence-interval runtime-services server-memory-limit
    server-memory-limit-gc-trigger use-region-storage`,
  dashboard: `
    disable-custom-prom-addr enable-experimental enable-telemetry internal-proxy
    public-path-prefix temp-dir tidb-cacert-path tidb-cert-path tidb-key-path`,
  "replication-mode": `
    dr-auto-sync replication-mode`,
  "micro-service": `
    enable-resource-manager-fallback enable-scheduling-fallback enable-tso-dynamic-switching`,
  // The sample files of PD 7.1 to 8.1 have the table `keyspaces`, which PD itself ignores.
  keyspaces: "pre-alloc",
  keyspace: `
    check-region-split-interval meta-service-groups pre-alloc wait-region-split
    wait-region-split-timeout`,
  schedule: `
    affinity-schedule-limit default-store-limit disable-location-replacement
    disable-make-up-replica disable-raft-learner disable-remove-down-replica
    disable-remove-extra-replica disable-replace-offline-replica enable-cross-table-merge
    enable-debug-metrics enable-diagnostic enable-heartbeat-breakdown-metrics
    enable-heartbeat-concurrent-runner enable-joint-consensus enable-location-replacement
    enable-make-up-replica enable-one-way-merge enable-remove-down-replica
    enable-remove-extra-replica enable-replace-offline-replica enable-tikv-split-region
    enable-witness halt-scheduling high-space-ratio hot-region-cache-hits-threshold
    hot-region-schedule-limit hot-regions-reserved-days hot-regions-write-interval
    leader-schedule-limit leader-schedule-policy low-space-ratio max-affinity-merge-region-size
    max-merge-region-keys max-merge-region-size max-movable-hot-peer-size max-pending-peer-count
    max-snapshot-count max-store-down-time max-store-preparing-time merge-schedule-limit
    patrol-region-interval patrol-region-worker-count region-schedule-limit
    region-score-formula-version replica-schedule-limit scheduler-max-waiting-operator schedulers
    slow-store-evicting-affected-store-ratio-threshold split-merge-interval
    split-scatter-schedule-limit store-balance-rate store-limit store-limit-version
    switch-witness-interval tolerant-size-ratio witness-schedule-limit`,
  replication: `
    enable-placement-rules enable-placement-rules-cache isolation-level location-labels
    max-replicas strictly-match-label`,
  metric: `
    address interval job`,
  "security.encryption": `
    data-encryption-method data-key-rotation-period master-key`,
  log: `
    development disable-caller disable-error-verbose disable-stacktrace disable-timestamp
    error-output-path sampling timeout`,
  "log.file": `
    buffer-flush-interval buffer-size compression is-buffered log-rotate`,
};
