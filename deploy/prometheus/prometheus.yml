# Scrapes the cluster of ../compose.yaml. The alerts and the Grafana board rely on the job names.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: rutile-pd
    scheme: https
    # This certificate needs no role.
    tls_config: &tls
      ca_file: /etc/rutile/certs/ca.pem
      cert_file: /etc/rutile/certs/prometheus.pem
      key_file: /etc/rutile/certs/prometheus-key.pem
    static_configs:
      - targets: ["pd1:2379", "pd2:2379", "pd3:2379"]
  - job_name: rutile-store
    scheme: https
    tls_config: *tls
    static_configs:
      - targets: ["store1:20180", "store2:20180", "store3:20180"]
  # For `rutile backup DIRECTORY --follow --status-addr 0.0.0.0:20190`:
  # - job_name: rutile-log-backup
  #   static_configs:
  #     - targets: ["backup:20190"]
