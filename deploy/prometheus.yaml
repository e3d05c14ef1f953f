# This scrapes the cluster of docs/operating/production.md. For nodes without TLS, remove scheme and tls_config,
# and list the address of Prometheus in their network.trusted.
# The alerts take each job whose name begins with sierradb for one cluster.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: sierradb
    honor_labels: true # Labels that you give the targets must not replace those of the server.
    scheme: https
    tls_config:
      ca_file: ca.crt
    basic_auth:
      username: monitor
      password_file: monitor.password
    static_configs: # "sierradb setup" names each node here, and takes out those that have left cluster.join.
      - targets: ["db1:9090", "db2:9090", "db3:9090"]
