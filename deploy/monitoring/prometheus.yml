# Prometheus for the cluster of `tenon cluster start`. Docs/Guides/Monitor.md explains the setup,
# and the changes for nodes on other hosts.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
  external_labels:
    # Every node serves the runbooks. In production, name a copy that no failure of a node affects.
    tenon_runbooks: http://127.0.0.1:7601/console/runbooks

rule_files: [alerts.yml]

scrape_configs:
  - job_name: tenon
    authorization:
      credentials_file: prometheus.token
    static_configs:
      - targets: ['127.0.0.1:7601', '127.0.0.1:7602', '127.0.0.1:7603']
