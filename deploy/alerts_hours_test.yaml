# The cases of alerts_test.yaml that last for many hours. promtool evaluates all rules at each interval from the start
# of a case, and has one interval for a whole file. So these cases would take too long there.
rule_files: [alerts.yaml]
evaluation_interval: 10m

tests:
  - name: a store is removed on purpose
    interval: 1m
    input_series:
      - {series: 'up{job="sierradb-staging",instance="a"}', values: 1x4 stale}
      - {series: 'sierradb_build_info{job="sierradb-staging",instance="a"}', values: 1x4 stale}
    alert_rule_test:
      - alertname: SierraStoreGone
        eval_time: 24h
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb-staging}
            exp_annotations: {summary: "All nodes of the job sierradb-staging have disappeared from Prometheus"}
      - {alertname: SierraStoreGone, eval_time: 24h10m, exp_alerts: []}

  - name: one compaction takes an hour, and one never ends
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_unswept{job="sierradb",instance="a"}', values: 1x400}
      - {series: 'sierradb_buckets_unswept{job="sierradb",instance="b"}', values: 1x60 0x339}
    alert_rule_test:
      - {alertname: SierraDeletedEventsStay, eval_time: 1h, exp_alerts: []}
      - alertname: SierraDeletedEventsStay
        eval_time: 370m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Deleted events stay in the files of a: EDELETED says why"}
