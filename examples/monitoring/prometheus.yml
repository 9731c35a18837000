# Scrapes three members on this machine: prometheus --config.file=examples/monitoring/prometheus.yml
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [alerts.yml, client-alerts.yml]

scrape_configs:
  - job_name: etcd # one job for each cluster; the rules and the dashboard find all that begin with etcd
    static_configs:
      - targets: ["127.0.0.1:2379", "127.0.0.1:22379", "127.0.0.1:32379"]
