# "What to watch" in docs/operating/monitoring.md says what to do about each of these.
groups:
  - name: sierradb
    rules:
      - alert: SierraDown
        expr: up{job=~"sierradb.*"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} gives no metrics"

      # A node that is cut off knows no leader while the others serve, so all have to say so.
      - alert: SierraNoLeader
        expr: min by (job) (sierradb_buckets_leaderless) > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "Buckets have no leader, and take no requests"

      - alert: SierraBucketsWaiting
        expr: sierradb_buckets_waiting > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} may have lost acknowledged events, and its buckets wait for a node that is down"
          description: >-
            sierradb status names that node: start it. If it won't come back, ECLUSTER ACCEPT-LOSS on
            {{ $labels.instance }} goes on without it.

      - alert: SierraLogsDiffer
        expr: sierradb_log_differs_at_entry > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: >-
            The log of bucket {{ $labels.bucket }} on {{ $labels.instance }} differs from that of another node,
            from entry {{ $value | printf "%.0f" }} on

      # A copy that is refused at its start does not last a minute.
      - alert: SierraCopyRunning
        expr: max by (job) (sierradb_copy_running) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Another site runs a copy of this store, and both may take appends: sierradb status names a host"

      - alert: SierraWrongStore
        expr: sierradb_other_store_calling > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} serves a store of its own at the address of a cluster's node"

      # A node that is cut off misses all others, so the majority decides. A node without replicas endangers no bucket.
      - alert: SierraNodeGone
        expr: >-
          avg by (job, node) (sierradb_node_up) <= 0.5
          unless on (job, node) sierradb_node_role{role=~"joining|drained"}
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.node }} is unreachable: do not stop another node"

      - alert: SierraNodeUnused
        expr: max by (job, node, role) (sierradb_node_role{role=~"joining|drained"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.node }} has been {{ $labels.role }} for an hour, and has no replicas"

      # A node that is cut off finds no place for any replica, so all have to say so.
      - alert: SierraMovesHeld
        expr: min by (job) (sierradb_moves_held) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Replica moves are blocked"

      # A restart puts buckets at risk too, but ends sooner.
      - alert: SierraZoneRisk
        expr: max by (job) (sierradb_buckets_at_zone_risk) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The loss of one zone would stop buckets"

      - alert: SierraMoveStuck
        expr: >-
          sierradb_move_remaining_bytes > 0
          and sierradb_move_remaining_bytes >= sierradb_move_remaining_bytes offset 5m
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A new replica on {{ $labels.instance }} does not catch up"

      - alert: SierraUnserved
        expr: sierradb_unserved_seconds > 10
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Requests wait on {{ $labels.instance }}"

      - alert: SierraReplicaBehind
        expr: max by (job, node) (sierradb_replica_behind_seconds) > 30
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.node }} does not keep up"

      - alert: SierraNoVote
        expr: sierradb_buckets_voteless > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not voting: do not stop another node"

      - alert: SierraEventsLost
        expr: sierradb_holes + sierradb_partitions_damaged > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "Events are corrupt on {{ $labels.instance }}, and were not repaired"

      - alert: SierraBucketFailed
        expr: sierradb_buckets{state!="ok"} > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Buckets of {{ $labels.instance }} are {{ $labels.state }}"

      - alert: SierraDiskSlow
        expr: histogram_quantile(0.99, rate(sierradb_sync_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"

      # Reads are left out, because their duration includes BLOCK. A delay by a user's rate does not count.
      - alert: SierraAppendsSlow
        expr: >
          histogram_quantile(0.9, sum without (command)
            (rate(sierradb_command_duration_seconds_bucket{command=~"E[MT]?APPEND"}[2m]))) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Appends are slow on {{ $labels.instance }}: sierradb status shows an admin the busiest clients"

      # A sync that never ends is in no histogram.
      - alert: SierraDiskHangs
        expr: sierradb_sync_waiting_seconds > 10
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "A sync hangs on {{ $labels.instance }}"

      # Restarts and moves change leaders too, but restarts end sooner.
      - alert: SierraLeadersChange
        expr: >-
          sum by (job) (increase(sierradb_leader_changes_total[15m])) > 0
          unless max by (job) (max_over_time(sierradb_moves[15m])) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Leaders have kept changing for an hour"

      # A repair at the start is over before the first scrape, so the counter shows no increase.
      - alert: SierraCorruptionRepaired
        expr: >-
          increase(sierradb_repairs_total[1h]) > 0
          or sierradb_repairs_total > 0 and time() - process_start_time_seconds < 3600
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has repaired corruption: check its disk"

      # For the default of scrub.days, which is 30.
      - alert: SierraScrubOverdue
        expr: sierradb_scrub_age_seconds > 45 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not checked all of its files for 45 days"

      # Replicas that move here fill the disk faster than appends will.
      - alert: SierraDiskFilling
        expr: >-
          predict_linear(sierradb_disk_free_bytes[6h], 3 * 86400) < 0
          unless on (job, instance) max_over_time(sierradb_moves[6h]) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within three days"

      - alert: SierraDiskLow
        expr: sierradb_disk_free_bytes < 2 ^ 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Less than 1 GiB is free on {{ $labels.instance }}"

      # A read model that is being rebuilt is far behind, too, but gets nearer.
      - alert: SierraConsumerBehind
        expr: >-
          max by (job, user) (sierradb_consumer_lag_events) > 1000
          and max by (job, user) (sierradb_consumer_lag_events)
          >= max by (job, user) (sierradb_consumer_lag_events offset 10m)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A consumer of {{ $labels.user }} is behind, and does not catch up"

      # The range bridges the pauses of a program that is restarted again and again.
      - alert: SierraConsumerStuck
        expr: max by (job, user, name) (max_over_time(sierradb_reader_stalled_seconds[5m])) > 300
        labels: {severity: ticket}
        annotations:
          summary: "The reader {{ $labels.name }} of {{ $labels.user }} gets events, and does not get past them"

      # A node that is cut off hears nothing of the archive, so all have to say so.
      - alert: SierraBackupFailing
        expr: min by (job) (sierradb_backup_failing) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The archive does not work: sierradb status says why"

      # A working archive is up to two intervals old.
      - alert: SierraBackupOld
        expr: >-
          min by (job) (sierradb_backup_age_seconds - 2 * sierradb_backup_interval_seconds) > 900
          unless max by (job) (sierradb_backup_state{state="filling"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive is more than 15 minutes behind: a lost site would lose the events since then"

      - alert: SierraBackupBroken
        expr: max by (job) (sierradb_backup_state{state="broken"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive can't be restored: sierradb status says why"

      - alert: SierraBackupRival
        expr: max by (job) (sierradb_backup_state{state="rival"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Another server runs a copy of this store, and both take appends: sierradb status names its archive"

      - alert: SierraBackupUnknown
        expr: min by (job) (sierradb_backup_state{state="unknown"}) > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "No node knows whether the archive can be restored: sierradb status says why"

      - alert: SierraBackupFilling
        expr: max by (job) (sierradb_backup_state{state="filling"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The archive is being filled, and can't be restored yet"

      - alert: SierraBackupStuck
        expr: >-
          max by (job) (sierradb_backup_state{state="filling"}) > 0
          and max by (job) (sierradb_backup_state{state="filling"} offset 15m) > 0
          and max by (job) (sierradb_backup_shipped_ratio) <= max by (job) (sierradb_backup_shipped_ratio offset 15m)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive can't be restored yet, and has made no progress in 15 minutes"

      # Versioning is a choice, so its warning would never end.
      - alert: SierraBackupWarning
        expr: max by (job, kind) (sierradb_backup_warning{kind!="versions"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The archive has the warning {{ $labels.kind }}: sierradb status says why"

      - alert: SierraBackupOff
        expr: >-
          min by (job) (sierradb_backup_state{state="off"}) > 0
          and min by (job) (min_over_time(sierradb_backup_state{state="off"}[1d])) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The store had an archive, and now no node has backup.to"

      # The comparison covers more than a day, so that a nightly job raises no alert after its first run.
      - alert: SierraMassTrim
        expr: >-
          sum by (job) (increase(sierradb_trimmed_events_total[1h])) > 10000
          unless sum by (job) (increase(sierradb_trimmed_events_total[1h]))
          <= 2 * sum by (job) (increase(sierradb_trimmed_events_total[25h] offset 1h))
        labels: {severity: ticket}
        annotations:
          summary: "Far more events were trimmed than usual: if that is a mistake, undo it while a backup has them"

      - alert: SierraDeletedEventsStay
        expr: sierradb_buckets_unswept > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "Deleted events stay in the files of {{ $labels.instance }}: EDELETED says why"

      - alert: SierraDeletionsNearLimit
        expr: sierradb_deletions_memory_bytes > 0.8 * (sierradb_deletions_memory_limit_bytes > 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} will soon trim no further streams: raise limits.memory"

      - alert: SierraRetentionPaused
        expr: sierradb_buckets_retention_paused > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No event expires on {{ $labels.instance }} (clock: {{ $labels.clock }}): sierradb status says what to do"

      - alert: SierraCommitTimesAhead
        expr: sierradb_commit_time_ahead_seconds > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Timeouts and expiry are late on {{ $labels.instance }}: if its clock is right, send ECLUSTER REWIND"

      - alert: SierraGroupBehind
        expr: >-
          max by (job, group) (sierradb_group_lag_seconds) > 600
          and max by (job, group) (sierradb_group_lag_events)
          >= max by (job, group) (sierradb_group_lag_events offset 10m)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} is behind, and does not catch up"

      - alert: SierraGroupFull
        expr: max by (job, group) (sierradb_group_full_buckets) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} is full of delayed events, and delivers no others"

      - alert: SierraGroupParks
        expr: max by (job, group) (sierradb_group_parked_events) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} has parked events"

      - alert: SierraGroupMisses
        expr: delta(max by (job, group) (sierradb_group_missed_events)[1h:1m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Events were deleted before group {{ $labels.group }} had handled them"

      - alert: SierraCertificateExpires
        expr: sierradb_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has less than 14 days left"

      - alert: SierraCredentialsFailing
        expr: sierradb_credentials_failing > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot use its file of users or its certificate"

      - alert: SierraJournalFailed
        expr: sierradb_journal_failed > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The buckets of {{ $labels.instance }} run without their journal"

      - alert: SierraUsersDiffer
        expr: max by (job) (sierradb_users_differ) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The nodes have different users, so a revoked password may still work"
