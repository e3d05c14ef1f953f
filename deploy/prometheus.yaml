# The alerts take each job whose name begins with sierradb for one cluster.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: sierradb
    basic_auth:
      username: monitor
      password_file: monitor.password
    static_configs: # Name each node, and take it out when it is removed.
      - targets: ["db-0:9090", "db-1:9090", "db-2:9090"]
