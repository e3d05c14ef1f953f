# Run by ".ci/run lint", on the rules without their descriptions, which are fixed texts.
# Most series have a value for each minute.
# Each expr is a query of dashboard.json, for the job sierradb and rates over 5m. TestMonitoring_Dashboard checks that.
rule_files: [alerts.yaml]
evaluation_interval: 30s

tests:
  - name: one node does not answer, and other jobs are not ours
    interval: 1m
    input_series:
      - {series: 'up{job="sierradb",instance="a"}', values: 1 0x9}
      - {series: 'up{job="sierradb",instance="b"}', values: 1x9}
      - {series: 'up{job="other",instance="c"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraDown, eval_time: 1m, exp_alerts: []}
      - alertname: SierraDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a gives no metrics"}

  - name: one node keeps crashing, one is restarted twice, and one misses a few scrapes
    interval: 30s
    input_series:
      - {series: 'up{job="sierradb",instance="a"}', values: 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1x30}
      - {series: 'up{job="sierradb",instance="b"}', values: 1 0 0 1 0 0 1x39}
      - {series: 'up{job="sierradb",instance="c"}', values: 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1x30}
    alert_rule_test:
      - alertname: SierraDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: a}
            exp_annotations: {summary: "a gives no metrics"}
      - {alertname: SierraDown, eval_time: 15m, exp_alerts: []}

  - name: the pods disappear one after the other, and come back
    interval: 1m
    input_series:
      - {series: 'up{job="sierradb",instance="a"}', values: 1x9 stale _x9 1x5}
      - {series: 'up{job="sierradb",instance="b"}', values: 1x4 stale}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="0"}', values: 1x9 stale _x9 1x5}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="1"}', values: 1x4 0x4 stale _x9 1x5}
      - {series: 'up{job="other",instance="c"}', values: 1x4 stale}
    alert_rule_test:
      - {alertname: SierraStoreGone, eval_time: 9m, exp_alerts: []}
      - {alertname: SierraStoreGone, eval_time: 11m, exp_alerts: []}
      - alertname: SierraStoreGone
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb}
            exp_annotations: {summary: "All nodes of the job sierradb have disappeared from Prometheus"}
      - {alertname: SierraStoreGone, eval_time: 21m, exp_alerts: []}
    promql_expr_test:
      - eval_time: 3m
        expr: >-
          count(avg by (node)
          (label_replace(sierradb_node_up{job="sierradb"}, "node", "$1", "exported_node", "(.+)")) <= 0.5)
          > sum(1 - up{job="sierradb"}) or sum(1 - up{job="sierradb"})
          or last_over_time(max(count by (instance) (sierradb_node_up{job="sierradb"}))[1d:1m])
        exp_samples: [{value: 0}]
      - eval_time: 8m
        expr: >-
          count(avg by (node)
          (label_replace(sierradb_node_up{job="sierradb"}, "node", "$1", "exported_node", "(.+)")) <= 0.5)
          > sum(1 - up{job="sierradb"}) or sum(1 - up{job="sierradb"})
          or last_over_time(max(count by (instance) (sierradb_node_up{job="sierradb"}))[1d:1m])
        exp_samples: [{value: 1}]
      - eval_time: 18m
        expr: >-
          count(avg by (node)
          (label_replace(sierradb_node_up{job="sierradb"}, "node", "$1", "exported_node", "(.+)")) <= 0.5)
          > sum(1 - up{job="sierradb"}) or sum(1 - up{job="sierradb"})
          or last_over_time(max(count by (instance) (sierradb_node_up{job="sierradb"}))[1d:1m])
        exp_samples: [{value: 2}]

  - name: no node answers in a job with our name, and in a job that is shared with other programs
    interval: 1m
    input_series:
      - {series: 'up{job="sierradb",instance="a"}', values: 1 0x9}
      - {series: 'sierradb_build_info{job="sierradb",instance="a"}', values: 1 stale}
      - {series: 'up{job="pods",instance="b"}', values: 1 0x9}
      - {series: 'sierradb_build_info{job="pods",instance="b"}', values: 1 stale}
      - {series: 'up{job="pods",instance="other"}', values: 1x10}
      - {series: 'sierradb_build_info{job="healthy",instance="c"}', values: 1x10}
    alert_rule_test:
      - alertname: SierraStoreGone
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: pods}
            exp_annotations: {summary: "All nodes of the job pods have disappeared from Prometheus"}
    promql_expr_test:
      - eval_time: 5m
        expr: >-
          count(avg by (node)
          (label_replace(sierradb_node_up{job="sierradb"}, "node", "$1", "exported_node", "(.+)")) <= 0.5)
          > sum(1 - up{job="sierradb"}) or sum(1 - up{job="sierradb"})
          or last_over_time(max(count by (instance) (sierradb_node_up{job="sierradb"}))[1d:1m])
        exp_samples: [{value: 1}]

  - name: a job has its own label node, while node 1 is behind, node 2 is gone, and node 3 is drained
    interval: 1m
    input_series:
      - {series: 'up{job="sierradb",instance="a",node="host-a"}', values: 1x65}
      - {series: 'up{job="sierradb",instance="b",node="host-b"}', values: 1x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="host-a",exported_node="0"}', values: 1x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="host-a",exported_node="1"}', values: 1x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="host-a",exported_node="2"}', values: 0x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="host-a",exported_node="3"}', values: 0x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="host-b",exported_node="0"}', values: 1x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="host-b",exported_node="1"}', values: 1x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="host-b",exported_node="2"}', values: 0x65}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="host-b",exported_node="3"}', values: 0x65}
      - series: 'sierradb_node_role{job="sierradb",instance="a",node="host-a",exported_node="0",role="active"}'
        values: 1x65
      - series: 'sierradb_node_role{job="sierradb",instance="a",node="host-a",exported_node="1",role="active"}'
        values: 1x65
      - series: 'sierradb_node_role{job="sierradb",instance="a",node="host-a",exported_node="2",role="active"}'
        values: 1x65
      - series: 'sierradb_node_role{job="sierradb",instance="a",node="host-a",exported_node="3",role="drained"}'
        values: 1x65
      - series: 'sierradb_replica_behind_seconds{job="sierradb",instance="a",node="host-a",exported_node="1"}'
        values: 60x65
    alert_rule_test:
      - alertname: SierraNodeGone
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, node: "2"}
            exp_annotations: {summary: "Node 2 is unreachable: do not stop another node"}
      - alertname: SierraReplicaBehind
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, node: "1"}
            exp_annotations: {summary: "Node 1 does not keep up"}
      - alertname: SierraNodeUnused
        eval_time: 62m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, node: "3", role: drained}
            exp_annotations: {summary: "Node 3 has been drained for an hour, and has no replicas"}
      - {alertname: SierraLabelsRenamed, eval_time: 10m, exp_alerts: []}
    promql_expr_test:
      - eval_time: 3m
        expr: >-
          count(avg by (node)
          (label_replace(sierradb_node_up{job="sierradb"}, "node", "$1", "exported_node", "(.+)")) <= 0.5)
          > sum(1 - up{job="sierradb"}) or sum(1 - up{job="sierradb"})
          or last_over_time(max(count by (instance) (sierradb_node_up{job="sierradb"}))[1d:1m])
        exp_samples: [{value: 2}]
      - eval_time: 3m
        expr: >-
          max by (node)
          (label_replace(sierradb_replica_behind_seconds{job="sierradb"}, "node", "$1", "exported_node", "(.+)"))
        exp_samples: [{labels: '{node="1"}', value: 60}]
      - eval_time: 3m
        expr: >-
          count by (role) (max by (node, role)
          (label_replace(sierradb_node_role{job="sierradb"}, "node", "$1", "exported_node", "(.+)")))
        exp_samples: [{labels: '{role="active"}', value: 3}, {labels: '{role="drained"}', value: 1}]

  - name: two jobs overwrite labels of the server, and one has honor_labels
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets{job="states",instance="a",state="texas",exported_state="ok"}', values: 4x9}
      - series: 'sierradb_group_lag_events{job="groups",instance="a",group="canary",exported_group="mail"}'
        values: 0x9
      - {series: 'sierradb_group_lag_events{job="honors",instance="a",group="mail",state="texas"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraLabelsRenamed, eval_time: 4m, exp_alerts: []}
      - alertname: SierraLabelsRenamed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: states}
            exp_annotations:
              summary: >-
                The job states overwrites labels of the server, so other alerts may be wrong or missing
          - exp_labels: {severity: ticket, job: groups}
            exp_annotations:
              summary: >-
                The job groups overwrites labels of the server, so other alerts may be wrong or missing

  - name: the dashboard shows appends with conditions, and damaged partitions
    interval: 1m
    input_series:
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="a",command="ETAPPEND",le="1"}'
        values: 0x9
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="a",command="ETAPPEND",le="+Inf"}'
        values: 0+60x9
      - {series: 'sierradb_partitions_damaged{job="sierradb",instance="a"}', values: 8x9}
    promql_expr_test:
      - eval_time: 6m
        expr: >-
          histogram_quantile(0.5, sum by (le)
          (rate(sierradb_command_duration_seconds_bucket{job="sierradb",command=~"E[MT]?APPEND"}[5m])))
        exp_samples: [{value: 1}]
      - eval_time: 6m
        expr: >-
          histogram_quantile(0.99, sum by (le)
          (rate(sierradb_command_duration_seconds_bucket{job="sierradb",command=~"E[MT]?APPEND"}[5m])))
        exp_samples: [{value: 1}]
      - eval_time: 6m
        expr: >-
          sum(sierradb_partitions_damaged{job="sierradb"})
        exp_samples: [{value: 8}]

  - name: one node is cut off, and later the others lose their leaders, too
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_leaderless{job="sierradb",instance="a"}', values: 4x9}
      - {series: 'sierradb_buckets_leaderless{job="sierradb",instance="b"}', values: 0x4 4x4}
    alert_rule_test:
      - {alertname: SierraNoLeader, eval_time: 4m, exp_alerts: []}
      - alertname: SierraNoLeader
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb}
            exp_annotations: {summary: "Buckets have no leader, and take no requests"}

  - name: a node waits for another one that may have the only replica with some events
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_waiting{job="sierradb",instance="a"}', values: 0x9}
      - {series: 'sierradb_buckets_waiting{job="sierradb",instance="b"}', values: 0x4 2x4}
    alert_rule_test:
      - {alertname: SierraBucketsWaiting, eval_time: 4m, exp_alerts: []}
      - alertname: SierraBucketsWaiting
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: b}
            exp_annotations:
              summary: "b may have lost acknowledged events, and its buckets wait for a node that is down"

  - name: the first entry that differs is named
    interval: 1m
    input_series:
      - {series: 'sierradb_log_differs_at_entry{job="sierradb",instance="a",bucket="2"}', values: _x4 123456789x4}
    alert_rule_test:
      - {alertname: SierraLogsDiffer, eval_time: 3m, exp_alerts: []}
      - alertname: SierraLogsDiffer
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: a, bucket: "2"}
            exp_annotations:
              summary: "The log of bucket 2 on a differs from that of another node, from entry 123456789 on"

  - name: only the node that is cut off is named
    interval: 1m
    input_series:
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="0"}', values: 1x9}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="0"}', values: 1x9}
      - {series: 'sierradb_node_up{job="sierradb",instance="c",node="0"}', values: 1 0x9}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="2"}', values: 1 0x9}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="2"}', values: 1 0x9}
      - {series: 'sierradb_node_up{job="sierradb",instance="c",node="2"}', values: 1x9}
    alert_rule_test:
      - {alertname: SierraNodeGone, eval_time: 1m, exp_alerts: []}
      - alertname: SierraNodeGone
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, node: "2"}
            exp_annotations: {summary: "Node 2 is unreachable: do not stop another node"}

  - name: a node is lost, and its replicas are rebuilt
    interval: 1m
    input_series:
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="3"}', values: 0x80}
      - {series: 'sierradb_node_role{job="sierradb",instance="a",node="3",role="active"}', values: 1x11 stale}
      - {series: 'sierradb_node_role{job="sierradb",instance="a",node="3",role="drained"}', values: _x12 1x68}
      - {series: 'sierradb_node_role{job="sierradb",instance="a",node="0",role="active"}', values: 1x80}
    alert_rule_test:
      - alertname: SierraNodeGone
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, node: "3"}
            exp_annotations: {summary: "Node 3 is unreachable: do not stop another node"}
      - {alertname: SierraNodeGone, eval_time: 14m, exp_alerts: []}
      - {alertname: SierraNodeUnused, eval_time: 70m, exp_alerts: []}
      - alertname: SierraNodeUnused
        eval_time: 75m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, node: "3", role: drained}
            exp_annotations: {summary: "Node 3 has been drained for an hour, and has no replicas"}

  - name: one node is cut off, and later there is no room for replicas
    interval: 1m
    input_series:
      - {series: 'sierradb_moves_held{job="sierradb",instance="a"}', values: 1x40}
      - {series: 'sierradb_moves_held{job="sierradb",instance="b"}', values: 0x19 1x20}
    alert_rule_test:
      - {alertname: SierraMovesHeld, eval_time: 30m, exp_alerts: []}
      - alertname: SierraMovesHeld
        eval_time: 36m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb}
            exp_annotations: {summary: "Replica moves are blocked"}

  - name: buckets depend on one zone during a restart, and later for good
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_at_zone_risk{job="sierradb",instance="a"}', values: 32x19 0x9 4x70}
    alert_rule_test:
      - {alertname: SierraZoneRisk, eval_time: 70m, exp_alerts: []}
      - alertname: SierraZoneRisk
        eval_time: 95m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb}
            exp_annotations: {summary: "The loss of one zone would stop buckets"}

  - name: one new replica falls behind, one catches up, and one node gets none
    interval: 1m
    input_series:
      - {series: 'sierradb_move_remaining_bytes{job="sierradb",instance="a"}', values: 5000+10x30}
      - {series: 'sierradb_move_remaining_bytes{job="sierradb",instance="b"}', values: 5000-10x30}
      - {series: 'sierradb_move_remaining_bytes{job="sierradb",instance="c"}', values: 0x30}
    alert_rule_test:
      - {alertname: SierraMoveStuck, eval_time: 19m, exp_alerts: []}
      - alertname: SierraMoveStuck
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "A new replica on a does not catch up"}

  - name: requests wait for long on one node, and for a moment on another
    interval: 1m
    input_series:
      - {series: 'sierradb_unserved_seconds{job="sierradb",instance="a"}', values: 0+60x9}
      - {series: 'sierradb_unserved_seconds{job="sierradb",instance="b"}', values: 0 2 0 2}
    alert_rule_test:
      - {alertname: SierraUnserved, eval_time: 1m, exp_alerts: []}
      - alertname: SierraUnserved
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Requests wait on a"}

  - name: a node is behind one of two leaders
    interval: 1m
    input_series:
      - {series: 'sierradb_replica_behind_seconds{job="sierradb",instance="a",node="2"}', values: 0+60x9}
      - {series: 'sierradb_replica_behind_seconds{job="sierradb",instance="b",node="2"}', values: 0x9}
      - {series: 'sierradb_replica_behind_seconds{job="sierradb",instance="a",node="1"}', values: 1x9}
    alert_rule_test:
      - {alertname: SierraReplicaBehind, eval_time: 5m, exp_alerts: []}
      - alertname: SierraReplicaBehind
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, node: "2"}
            exp_annotations: {summary: "Node 2 does not keep up"}

  - name: one node gets its vote in time, and one does not
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_voteless{job="sierradb",instance="a"}', values: 4x20}
      - {series: 'sierradb_buckets_voteless{job="sierradb",instance="b"}', values: 4x9 0x9}
    alert_rule_test:
      - {alertname: SierraNoVote, eval_time: 14m, exp_alerts: []}
      - alertname: SierraNoVote
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a is not voting: do not stop another node"}

  - name: one node is repaired, and one is not
    interval: 1m
    input_series:
      - {series: 'sierradb_holes{job="sierradb",instance="a"}', values: 1x20}
      - {series: 'sierradb_partitions_damaged{job="sierradb",instance="a"}', values: 0x20}
      - {series: 'sierradb_holes{job="sierradb",instance="b"}', values: 1 0x20}
      - {series: 'sierradb_partitions_damaged{job="sierradb",instance="b"}', values: 8 0x20}
    alert_rule_test:
      - {alertname: SierraEventsLost, eval_time: 14m, exp_alerts: []}
      - alertname: SierraEventsLost
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Events are corrupt on a, and were not repaired"}

  - name: a write fails
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets{job="sierradb",instance="a",state="ok"}', values: 4 3x9}
      - {series: 'sierradb_buckets{job="sierradb",instance="a",state="read_only"}', values: 0 1x9}
      - {series: 'sierradb_buckets{job="sierradb",instance="a",state="full"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraBucketFailed, eval_time: 1m, exp_alerts: []}
      - alertname: SierraBucketFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a", state: "read_only"}
            exp_annotations: {summary: "Buckets of a are read_only"}

  - name: a tenth of the syncs are slow on one node, and a thousandth on another
    interval: 1m
    input_series:
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="a",le="0.1"}', values: 0+900x9}
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="a",le="1"}', values: 0+1000x9}
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="a",le="+Inf"}', values: 0+1000x9}
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="b",le="0.1"}', values: 0+999x9}
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="b",le="1"}', values: 0+1000x9}
      - {series: 'sierradb_sync_duration_seconds_bucket{job="sierradb",instance="b",le="+Inf"}', values: 0+1000x9}
    alert_rule_test:
      - {alertname: SierraDiskSlow, eval_time: 5m, exp_alerts: []}
      - alertname: SierraDiskSlow
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "The disk of a is slow"}

  - name: one sync hangs, and others take two seconds
    interval: 1m
    input_series:
      - {series: 'sierradb_sync_waiting_seconds{job="sierradb",instance="a"}', values: 0+60x9}
      - {series: 'sierradb_sync_waiting_seconds{job="sierradb",instance="b"}', values: 2x9}
    alert_rule_test:
      - {alertname: SierraDiskHangs, eval_time: 1m, exp_alerts: []}
      - alertname: SierraDiskHangs
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "A sync hangs on a"}

  - name: leaders change all the time, during a rolling restart, and while replicas move
    interval: 1m
    input_series:
      - {series: 'sierradb_leader_changes_total{job="sierradb",instance="a"}', values: 0+1x80}
      - {series: 'sierradb_leader_changes_total{job="sierradb-restarted",instance="b"}', values: 0+9x20 180x60}
      - {series: 'sierradb_leader_changes_total{job="sierradb-growing",instance="c"}', values: 0+1x80}
      - {series: 'sierradb_moves{job="sierradb-growing",instance="c",reason="balance"}', values: 1x80}
    alert_rule_test:
      - {alertname: SierraLeadersChange, eval_time: 50m, exp_alerts: []}
      - alertname: SierraLeadersChange
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb}
            exp_annotations: {summary: "Leaders have kept changing for an hour"}

  - name: one node repairs while it runs, and one at its start
    interval: 1m
    input_series:
      - {series: 'sierradb_repairs_total{job="sierradb",instance="a"}', values: 0x4 1x80}
      - {series: 'sierradb_repairs_total{job="sierradb",instance="b"}', values: 2x85}
      - {series: 'process_start_time_seconds{job="sierradb",instance="b"}', values: 0x85}
    alert_rule_test:
      - alertname: SierraCorruptionRepaired
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a has repaired corruption: check its disk"}
          - exp_labels: {severity: ticket, job: sierradb, instance: "b"}
            exp_annotations: {summary: "b has repaired corruption: check its disk"}
      - {alertname: SierraCorruptionRepaired, eval_time: 80m, exp_alerts: []}

  - name: one scrub is overdue, and one is on time
    interval: 1m
    input_series:
      - {series: 'sierradb_scrub_age_seconds{job="sierradb",instance="a"}', values: 3900000+60x70}
      - {series: 'sierradb_scrub_age_seconds{job="sierradb",instance="b"}', values: 2700000+60x70}
    alert_rule_test:
      - alertname: SierraScrubOverdue
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a has not checked all of its files for 45 days"}

  - name: one disk lasts for a day, one for months, and one has got a replica
    interval: 1m
    input_series:
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="a"}', values: 15000000000-10000000x70}
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="b"}', values: 15000000000-100000x70}
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="c"}', values: 15000000000-500000000x9 10000000000x60}
      - {series: 'sierradb_moves{job="sierradb",instance="a",reason="balance"}', values: 0x70}
      - {series: 'sierradb_moves{job="sierradb",instance="c",reason="balance"}', values: 1x9 0x60}
    alert_rule_test:
      - {alertname: SierraDiskFilling, eval_time: 59m, exp_alerts: []}
      - alertname: SierraDiskFilling
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "The disk of a will be full within three days"}

  - name: disks of a cluster are 75% and 65% full, and that of a single server 75%
    interval: 1m
    input_series:
      - {series: 'sierradb_copies_bytes{job="sierradb",instance="a"}', values: 75000000000x70}
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="a"}', values: 25000000000x70}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="0"}', values: 1x70}
      - {series: 'sierradb_node_up{job="sierradb",instance="a",node="1"}', values: 1x70}
      - {series: 'sierradb_copies_bytes{job="sierradb",instance="b"}', values: 65000000000x70}
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="b"}', values: 35000000000x70}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="0"}', values: 1x70}
      - {series: 'sierradb_node_up{job="sierradb",instance="b",node="1"}', values: 1x70}
      - {series: 'sierradb_copies_bytes{job="sierradb-single",instance="c"}', values: 75000000000x70}
      - {series: 'sierradb_disk_free_bytes{job="sierradb-single",instance="c"}', values: 25000000000x70}
      - {series: 'sierradb_node_up{job="sierradb-single",instance="c",node="0"}', values: 1x70}
    alert_rule_test:
      - {alertname: SierraDiskTooFullToReplace, eval_time: 59m, exp_alerts: []}
      - alertname: SierraDiskTooFullToReplace
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Replicas fill more than 70% of the disk of a"}

  - name: a disk is nearly full
    interval: 1m
    input_series:
      - {series: 'sierradb_disk_free_bytes{job="sierradb",instance="a"}', values: 2000000000x2 1000000000x5}
    alert_rule_test:
      - {alertname: SierraDiskLow, eval_time: 3m, exp_alerts: []}
      - alertname: SierraDiskLow
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Less than 1 GiB is free on a"}

  - name: one consumer is stuck, one catches up, and one is near the end
    interval: 1m
    input_series:
      - {series: 'sierradb_consumer_lag_events{job="sierradb",instance="a",user="mail"}', values: 5000x20}
      - {series: 'sierradb_consumer_lag_events{job="sierradb",instance="a",user="search"}', values: 900000-1000x20}
      - {series: 'sierradb_consumer_lag_events{job="sierradb",instance="a",user="app"}', values: 10+1x20}
    alert_rule_test:
      - {alertname: SierraConsumerBehind, eval_time: 14m, exp_alerts: []}
      - alertname: SierraConsumerBehind
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, user: "mail"}
            exp_annotations: {summary: "A consumer of mail is behind, and does not catch up"}

  - name: one reader fails after each restart, and one is only slow
    interval: 1m
    input_series:
      - series: 'sierradb_reader_stalled_seconds{job="sierradb",instance="a",user="app",name="sales"}'
        values: 150 stale _x3 450 stale _x10
      - {series: 'sierradb_reader_stalled_seconds{job="sierradb",instance="a",user="app",name="search"}', values: 40x20}
    alert_rule_test:
      - {alertname: SierraConsumerStuck, eval_time: 4m, exp_alerts: []}
      - alertname: SierraConsumerStuck
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, user: app, name: sales}
            exp_annotations: {summary: "The reader sales of app gets events, and does not get past them"}
      - {alertname: SierraConsumerStuck, eval_time: 12m, exp_alerts: []}

  - name: one read model is stuck, one has stopped, and one fails for a moment
    interval: 1m
    input_series:
      - {series: 'sierradb_reader_stalled_seconds{job="sierradb",instance="a",user="app",name="sales"}', values: 0+60x9}
      - series: 'sierradb_reader_failed_seconds{job="sierradb",instance="a",user="app",name="sales",code="STUCK"}'
        values: 0+60x9
      - series: 'sierradb_reader_failed_seconds{job="sierradb",instance="b",user="app",name="stock",code="WRONGPOS"}'
        values: 0+60x9
      - series: 'sierradb_reader_failed_seconds{job="sierradb",instance="b",user="app",name="mail",code="STUCK"}'
        values: _x5 1 stale
    alert_rule_test:
      - alertname: SierraConsumerStuck
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, user: app, name: sales, code: STUCK}
            exp_annotations: {summary: "The reader sales of app fails with STUCK"}
          - exp_labels: {severity: ticket, job: sierradb, user: app, name: stock, code: WRONGPOS}
            exp_annotations: {summary: "The reader stock of app fails with WRONGPOS"}

  - name: one group is stuck and has parked an event, and one catches up
    interval: 1m
    input_series:
      - {series: 'sierradb_group_lag_events{job="sierradb",instance="a",group="mail"}', values: 3x20}
      - {series: 'sierradb_group_lag_seconds{job="sierradb",instance="a",group="mail"}', values: 700+60x20}
      - {series: 'sierradb_group_parked_events{job="sierradb",instance="a",group="mail"}', values: 1x20}
      - {series: 'sierradb_group_lag_events{job="sierradb",instance="a",group="search"}', values: 900000-1000x20}
      - {series: 'sierradb_group_lag_seconds{job="sierradb",instance="a",group="search"}', values: 90000x20}
      - {series: 'sierradb_group_parked_events{job="sierradb",instance="a",group="search"}', values: 0x20}
      - {series: 'sierradb_group_held_streams{job="sierradb",instance="a",group="mail"}', values: 1x20}
      - {series: 'sierradb_group_held_streams{job="sierradb",instance="a",group="search"}', values: 2x9 0x10}
      - {series: 'sierradb_group_full_buckets{job="sierradb",instance="a",group="mail"}', values: 2x20}
      - {series: 'sierradb_group_full_buckets{job="sierradb",instance="a",group="search"}', values: 1x2 0x17}
      - {series: 'sierradb_group_missed_events{job="sierradb",instance="a",group="mail"}', values: 7x20}
      - {series: 'sierradb_group_missed_events{job="sierradb",instance="a",group="search"}', values: 0x9 40x10}
    alert_rule_test:
      - {alertname: SierraGroupMisses, eval_time: 8m, exp_alerts: []}
      - alertname: SierraGroupMisses
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "search"}
            exp_annotations: {summary: "Events were deleted before group search had handled them"}
      - {alertname: SierraGroupBehind, eval_time: 14m, exp_alerts: []}
      - alertname: SierraGroupBehind
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "mail"}
            exp_annotations: {summary: "Group mail is behind, and does not catch up"}
      - {alertname: SierraGroupFull, eval_time: 4m, exp_alerts: []}
      - alertname: SierraGroupFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "mail"}
            exp_annotations: {summary: "Group mail is full of delayed events or held streams, and delivers no others"}
      - {alertname: SierraGroupParks, eval_time: 4m, exp_alerts: []}
      - alertname: SierraGroupParks
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "mail"}
            exp_annotations: {summary: "Group mail has parked events"}
      - {alertname: SierraGroupHolds, eval_time: 14m, exp_alerts: []}
      - alertname: SierraGroupHolds
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "mail"}
            exp_annotations: {summary: "Group mail delivers nothing of the streams that its parked events hold back"}

  - name: workers keep pausing one group and postponing the events of another, and one pause is short
    interval: 1m
    input_series:
      - {series: 'sierradb_group_paused{job="sierradb",instance="a",group="mail"}', values: 1x5 0 1x14}
      - {series: 'sierradb_group_lag_events{job="sierradb",instance="a",group="mail"}', values: 3x20}
      - {series: 'sierradb_group_lag_seconds{job="sierradb",instance="a",group="mail"}', values: 700+60x20}
      - {series: 'sierradb_group_paused{job="sierradb",instance="a",group="search"}', values: 1x9 0x10}
      - {series: 'sierradb_group_delayed_seconds{job="sierradb",instance="a",group="charge"}', values: 3700+60x20}
      - {series: 'sierradb_group_delayed_seconds{job="sierradb",instance="a",group="search"}', values: 30x20}
    alert_rule_test:
      - {alertname: SierraGroupPaused, eval_time: 14m, exp_alerts: []}
      - alertname: SierraGroupPaused
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "mail"}
            exp_annotations: {summary: "Group mail has been paused for 15 minutes"}
      - {alertname: SierraGroupBehind, eval_time: 18m, exp_alerts: []}
      - {alertname: SierraGroupPostpones, eval_time: 14m, exp_alerts: []}
      - alertname: SierraGroupPostpones
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, group: "charge"}
            exp_annotations: {summary: "Group charge keeps postponing events that are more than an hour old"}

  - name: one certificate is renewed, and one is not
    interval: 1m
    input_series:
      - {series: 'sierradb_certificate_expiry_timestamp_seconds{job="sierradb",instance="a"}', values: 1209900x20}
      - {series: 'sierradb_certificate_expiry_timestamp_seconds{job="sierradb",instance="b"}', values: 1209900x7 9000000x9}
    alert_rule_test:
      - {alertname: SierraCertificateExpires, eval_time: 9m, exp_alerts: []}
      - alertname: SierraCertificateExpires
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "The certificate of a has less than 14 days left"}

  - name: one archive fails, one recovers, and one node is cut off
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_failing{job="sierradb",instance="a"}', values: 1x9}
      - {series: 'sierradb_backup_failing{job="sierradb-short",instance="b"}', values: 1x3 0x6}
      - {series: 'sierradb_backup_failing{job="sierradb-cut",instance="c"}', values: 1x9}
      - {series: 'sierradb_backup_failing{job="sierradb-cut",instance="d"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraBackupFailing, eval_time: 4m, exp_alerts: []}
      - alertname: SierraBackupFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb}
            exp_annotations: {summary: "The archive does not work: sierradb status says why"}

  - name: one archive falls behind, and one has an interval of an hour
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_age_seconds{job="sierradb",instance="a"}', values: 0+60x30}
      - {series: 'sierradb_backup_interval_seconds{job="sierradb",instance="a"}', values: 5x30}
      - {series: 'sierradb_backup_age_seconds{job="sierradb-hourly",instance="b"}', values: 0+60x30}
      - {series: 'sierradb_backup_interval_seconds{job="sierradb-hourly",instance="b"}', values: 3600x30}
    alert_rule_test:
      - {alertname: SierraBackupOld, eval_time: 15m, exp_alerts: []}
      - alertname: SierraBackupOld
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb}
            exp_annotations:
              summary: "The archive is more than 15 minutes behind: a lost site would lose the events since then"

  - name: one archive is broken, one is unknown, and one node is cut off
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_state{job="broken",instance="a",state="broken"}', values: 1x20}
      - {series: 'sierradb_backup_state{job="unknown",instance="a",state="unknown"}', values: 1x20}
      - {series: 'sierradb_backup_state{job="cut",instance="a",state="unknown"}', values: 1x20}
      - {series: 'sierradb_backup_state{job="cut",instance="b",state="unknown"}', values: 0x20}
    alert_rule_test:
      - alertname: SierraBackupBroken
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: broken}
            exp_annotations: {summary: "The archive can't be restored: sierradb status says why"}
      - alertname: SierraBackupUnknown
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: page, job: unknown}
            exp_annotations: {summary: "No node knows whether the archive can be restored: sierradb status says why"}

  - name: a second site runs for five minutes, and leaves its archive
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_state{job="split",instance="a",state="rival"}', values: 1x5 0x25}
      - {series: 'sierradb_backup_warning{job="split",instance="a",kind="side"}', values: 0x5 1x25}
    alert_rule_test:
      - alertname: SierraBackupRival
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: split}
            exp_annotations:
              summary: "Another server runs a copy of this store, and both take appends: sierradb status names its archive"
      - {alertname: SierraBackupRival, eval_time: 10m, exp_alerts: []}
      - alertname: SierraBackupWarning
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: ticket, job: split, kind: side}
            exp_annotations: {summary: "The archive has the warning side: sierradb status says why"}

  - name: one archive fills, and one is stuck
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_state{job="fills",instance="a",state="filling"}', values: 1x30}
      - {series: 'sierradb_backup_shipped_ratio{job="fills",instance="a"}', values: 0+0.01x30}
      - {series: 'sierradb_backup_age_seconds{job="fills",instance="a"}', values: 0+60x30}
      - {series: 'sierradb_backup_interval_seconds{job="fills",instance="a"}', values: 5x30}
      - {series: 'sierradb_backup_state{job="stuck",instance="a",state="filling"}', values: 1x30}
      - {series: 'sierradb_backup_shipped_ratio{job="stuck",instance="a"}', values: 0.4x30}
    alert_rule_test:
      - {alertname: SierraBackupOld, eval_time: 25m, exp_alerts: []}
      - {alertname: SierraBackupStuck, eval_time: 14m, exp_alerts: []}
      - alertname: SierraBackupFilling
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: fills}
            exp_annotations: {summary: "The archive is being filled, and can't be restored yet"}
          - exp_labels: {severity: ticket, job: stuck}
            exp_annotations: {summary: "The archive is being filled, and can't be restored yet"}
      - alertname: SierraBackupStuck
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: page, job: stuck}
            exp_annotations: {summary: "The archive can't be restored yet, and has made no progress in 15 minutes"}

  - name: one archive has warnings, one is turned off, and one store never had any
    interval: 1m
    input_series:
      - {series: 'sierradb_backup_warning{job="warns",instance="a",kind="locked"}', values: 1x20}
      - {series: 'sierradb_backup_warning{job="warns",instance="a",kind="versions"}', values: 1x20}
      - {series: 'sierradb_backup_state{job="ended",instance="a",state="off"}', values: 0x3 1x16}
      - {series: 'sierradb_backup_state{job="never",instance="a",state="off"}', values: 1x20}
    alert_rule_test:
      - alertname: SierraBackupWarning
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: ticket, job: warns, kind: locked}
            exp_annotations: {summary: "The archive has the warning locked: sierradb status says why"}
      - alertname: SierraBackupOff
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: ended}
            exp_annotations: {summary: "The store had an archive, and now no node has backup.to"}

  - name: one store suddenly trims many events, one always does, and one trims a few
    interval: 1m
    input_series:
      - {series: 'sierradb_trimmed_events_total{job="sudden",instance="a"}', values: 0+10x170 500000x20}
      - {series: 'sierradb_trimmed_events_total{job="steady",instance="a"}', values: 0+9000x190}
      - {series: 'sierradb_trimmed_events_total{job="few",instance="a"}', values: 0x170 500x20}
    alert_rule_test:
      - {alertname: SierraMassTrim, eval_time: 165m, exp_alerts: []}
      - alertname: SierraMassTrim
        eval_time: 175m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sudden}
            exp_annotations:
              summary: "Far more events were trimmed than usual: if that is a mistake, undo it while a backup has them"

  - name: deletions near their limit, below it, and without one
    interval: 1m
    input_series:
      - {series: 'sierradb_deletions_memory_bytes{job="sierradb",instance="a"}', values: 81x9}
      - {series: 'sierradb_deletions_memory_limit_bytes{job="sierradb",instance="a"}', values: 100x9}
      - {series: 'sierradb_deletions_memory_bytes{job="sierradb",instance="b"}', values: 79x9}
      - {series: 'sierradb_deletions_memory_limit_bytes{job="sierradb",instance="b"}', values: 100x9}
      - {series: 'sierradb_deletions_memory_bytes{job="sierradb",instance="c"}', values: 81x9}
      - {series: 'sierradb_deletions_memory_limit_bytes{job="sierradb",instance="c"}', values: 0x9}
    alert_rule_test:
      - alertname: SierraDeletionsNearLimit
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a will soon trim no further streams: raise limits.memory"}

  - name: one clock returns, and one does not
    interval: 1m
    input_series:
      - {series: 'sierradb_buckets_retention_paused{job="sierradb",instance="a",clock="jumped"}', values: 0 4x9}
      - {series: 'sierradb_buckets_retention_paused{job="sierradb",instance="b",clock="disagree"}', values: 2x3 0x6}
    alert_rule_test:
      - {alertname: SierraRetentionPaused, eval_time: 4m, exp_alerts: []}
      - alertname: SierraRetentionPaused
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a", clock: jumped}
            exp_annotations: {summary: "No event expires on a (clock: jumped): sierradb status says what to do"}

  - name: one clock was two hours ahead, and one a minute
    interval: 1m
    input_series:
      - {series: 'sierradb_commit_time_ahead_seconds{job="sierradb",instance="a"}', values: 0 7200-60x9}
      - {series: 'sierradb_commit_time_ahead_seconds{job="sierradb",instance="b"}', values: 0 60 0x8}
    alert_rule_test:
      - {alertname: SierraCommitTimesAhead, eval_time: 4m, exp_alerts: []}
      - alertname: SierraCommitTimesAhead
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Timeouts and expiry are late on a: if its clock is right, send ECLUSTER REWIND"}

  - name: appends are slow on one node, and reads block on another
    interval: 1m
    input_series:
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="a",command="EMAPPEND",le="0.25"}'
        values: 0+50x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="a",command="EMAPPEND",le="0.5"}'
        values: 0+100x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="a",command="EMAPPEND",le="+Inf"}'
        values: 0+100x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EAPPEND",le="0.25"}'
        values: 0+95x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EAPPEND",le="0.5"}'
        values: 0+100x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EAPPEND",le="+Inf"}'
        values: 0+100x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EREAD",le="0.25"}'
        values: 0+0x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EREAD",le="0.5"}'
        values: 0+100x12
      - series: 'sierradb_command_duration_seconds_bucket{job="sierradb",instance="b",command="EREAD",le="+Inf"}'
        values: 0+100x12
    alert_rule_test:
      - {alertname: SierraAppendsSlow, eval_time: 4m, exp_alerts: []}
      - alertname: SierraAppendsSlow
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "Appends are slow on a: sierradb status shows an admin the busiest clients"}

  - name: a journal has failed
    interval: 1m
    input_series:
      - {series: 'sierradb_journal_failed{job="sierradb",instance="a"}', values: 0 1x9}
      - {series: 'sierradb_journal_failed{job="sierradb",instance="b"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraJournalFailed, eval_time: 3m, exp_alerts: []}
      - alertname: SierraJournalFailed
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb, instance: "a"}
            exp_annotations: {summary: "The buckets of a run without their journal"}

  - name: a file has a mistake
    interval: 1m
    input_series:
      - {series: 'sierradb_credentials_failing{job="sierradb",instance="a"}', values: 0 1x9}
      - {series: 'sierradb_credentials_failing{job="sierradb",instance="b"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraCredentialsFailing, eval_time: 1m, exp_alerts: []}
      - alertname: SierraCredentialsFailing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a cannot use its file of users or its certificate"}

  - name: a copy is refused for a moment, and later another site goes on
    interval: 1m
    input_series:
      - {series: 'sierradb_copy_running{job="sierradb",instance="a"}', values: 1 0x3 1x4}
      - {series: 'sierradb_copy_running{job="sierradb",instance="b"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraCopyRunning, eval_time: 1m, exp_alerts: []}
      - alertname: SierraCopyRunning
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb}
            exp_annotations:
              summary: "Another site runs a copy of this store, and both may take appends: sierradb status names a host"

  - name: a machine with a new disk has founded a store of its own
    interval: 1m
    input_series:
      - {series: 'sierradb_other_store_calling{job="sierradb",instance="a"}', values: 0x2 1x6}
      - {series: 'sierradb_other_store_calling{job="sierradb",instance="b"}', values: 0x9}
    alert_rule_test:
      - {alertname: SierraWrongStore, eval_time: 2m, exp_alerts: []}
      - alertname: SierraWrongStore
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: sierradb, instance: "a"}
            exp_annotations: {summary: "a serves a store of its own at the address of a cluster's node"}

  - name: one change of users reaches all nodes, and the next does not
    interval: 1m
    input_series:
      - {series: 'sierradb_users_differ{job="sierradb",instance="a"}', values: 1x2 0 1x9}
      - {series: 'sierradb_users_differ{job="sierradb",instance="b"}', values: 1x2 0 1x9}
    alert_rule_test:
      - {alertname: SierraUsersDiffer, eval_time: 8m, exp_alerts: []}
      - alertname: SierraUsersDiffer
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: sierradb}
            exp_annotations: {summary: "The nodes have different users, so a revoked password may still work"}
