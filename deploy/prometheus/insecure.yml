# Scrapes the cluster of ../compose.insecure.yaml. See prometheus.yml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: rutile-pd
    static_configs:
      - targets: ["pd1:2379", "pd2:2379", "pd3:2379"]
  - job_name: rutile-store
    static_configs:
      - targets: ["store1:20180", "store2:20180", "store3:20180"]
