# The summary of an alert says what has happened, and its description what to do. "make golden PKG=./cmd/sierradb/cli"
# prints docs/reference/alerts.md from this file.
#
# If a job has its own label node, and lacks honor_labels, Prometheus renames the server's label to exported_node. Many
# jobs for Kubernetes do, so each label_replace below undoes that. SierraLabelsRenamed reports the other labels.
groups:
  - name: sierradb
    rules:
      # A node that crashes again and again may answer a scrape in each minute.
      - alert: SierraDown
        expr: >-
          up{job=~"sierradb.*"} == 0
          or avg_over_time(up{job=~"sierradb.*"}[10m]) < 0.5 and changes(up{job=~"sierradb.*"}[10m]) > 4
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} gives no metrics"
          description: >-
            If /readyz of that node answers, the node is running, so check the password and the TLS settings of
            Prometheus. Otherwise read the node's log, and start it again. The alert also fires for a node that keeps
            crashing, and has missed most scrapes of the last ten minutes.

      # A pod that is deleted or pending is no target, so it has no series up. While one node is left, that node reports
      # the others. The range ends the alert for a store that was removed on purpose.
      - alert: SierraStoreGone
        expr: >-
          count by (job) (count_over_time(up{job=~"sierradb.*"}[1d]) or count_over_time(sierradb_build_info[1d]))
          unless on (job) (up{job=~"sierradb.*"} or sierradb_build_info)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "All nodes of the job {{ $labels.job }} have disappeared from Prometheus"
          description: >-
            Start the nodes again. On Kubernetes, look for pods that are pending or deleted. If the nodes run, check the
            service discovery of Prometheus. If you have removed the store or renamed its job, silence this alert for a
            day. The alert ends a day after the last scrape, even if the store is still gone.

      # One metric stands for each label that the rules or the dashboard use.
      - alert: SierraLabelsRenamed
        expr: >-
          count by (job) (
          sierradb_buckets{exported_state!=""}
          or sierradb_node_role{exported_role!=""}
          or sierradb_group_lag_events{exported_group!=""}
          or sierradb_user_connections{exported_user!=""}
          or sierradb_reader_lag_events{exported_name!=""}
          or sierradb_backup_warning{exported_kind!=""}
          or sierradb_log_differs_at_entry{exported_bucket!=""}
          or sierradb_buckets_retention_paused{exported_clock!=""}
          or sierradb_moves{exported_reason!=""}
          or sierradb_command_duration_seconds_count{exported_command!=""}
          or sierradb_command_errors_total{exported_code!=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.job }} overwrites labels of the server, so other alerts may be wrong or missing"
          description: >-
            Set honor_labels to true in that job of Prometheus. The job adds a label that the server uses too, such as
            group, role or state. Without honor_labels, Prometheus renames the server's label, and the rules miss it.

      # A node that is cut off knows no leader while the others serve, so all have to say so.
      - alert: SierraNoLeader
        expr: min by (job) (sierradb_buckets_leaderless) > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "Buckets have no leader, and take no requests"
          description: >-
            Start the nodes that sierradb status shows as down. Only if their disks are lost for good, recover the
            cluster. See "Most nodes are lost" in docs/operating/backup-and-restore.md.

      - alert: SierraBucketsWaiting
        expr: sierradb_buckets_waiting > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} may have lost acknowledged events, and its buckets wait for a node that is down"
          description: >-
            Start the node that is down, which sierradb status names. Only if that node will never come back, send
            ECLUSTER ACCEPT-LOSS to the waiting node. That command gives up the events that only the absent node has.
            See "A bucket waits for a node" in docs/operating/failures.md.

      - alert: SierraLogsDiffer
        expr: sierradb_log_differs_at_entry > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: >-
            The log of bucket {{ $labels.bucket }} on {{ $labels.instance }} differs from that of another node,
            from entry {{ $value | printf "%.0f" }} on
          description: >-
            Start all nodes, and compare the events in the two logs before you replace a node. See "A replica has
            diverged" in docs/operating/failures.md.

      # A copy that is refused at its start does not last a minute.
      - alert: SierraCopyRunning
        expr: max by (job) (sierradb_copy_running) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Another site runs a copy of this store, and both may take appends: sierradb status names a host"
          description: >-
            Find out which site has the newest events. Stop all nodes of the other site, and keep their directories.
            See "Two sites run one store" in docs/operating/failures.md.

      - alert: SierraWrongStore
        expr: sierradb_other_store_calling > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} serves a store of its own at the address of a cluster's node"
          description: >-
            Nodes of a cluster keep calling this server, which has a different store. If you have restored this server
            to replace that cluster, keep it running, and stop the old machine that sierradb status names. Only if the
            cluster is still in use, stop this server, keep its data directory, and let the machine join the cluster
            with a new directory. See "Replace a node" in docs/operating/cluster.md.

      # A node that is cut off misses all others, so the majority decides. A node without replicas endangers no bucket.
      - alert: SierraNodeGone
        expr: >-
          avg by (job, node) (label_replace(sierradb_node_up, "node", "$1", "exported_node", "(.+)")) <= 0.5
          unless on (job, node)
          label_replace(sierradb_node_role{role=~"joining|drained"}, "node", "$1", "exported_node", "(.+)")
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.node }} is unreachable: do not stop another node"
          description: >-
            Start the node again, or replace it if its disk is lost. Stop no other node meanwhile. See "Replace a
            node" in docs/operating/cluster.md.

      - alert: SierraNodeUnused
        expr: >-
          max by (job, node, role)
          (label_replace(sierradb_node_role{role=~"joining|drained"}, "node", "$1", "exported_node", "(.+)")) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.node }} has been {{ $labels.role }} for an hour, and has no replicas"
          description: >-
            If the node is joining, start it or read its log. If it is drained or not needed, remove it with ECLUSTER
            REMOVE. See "Remove a node" in docs/operating/cluster.md.

      # A node that is cut off finds no place for any replica, so all have to say so.
      - alert: SierraMovesHeld
        expr: min by (job) (sierradb_moves_held) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Replica moves are blocked"
          description: >-
            Run sierradb status. Its lines that begin with "waiting:" say what each move needs, such as a node or disk
            space.

      # A restart puts buckets at risk too, but ends sooner.
      - alert: SierraZoneRisk
        expr: max by (job) (sierradb_buckets_at_zone_risk) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The loss of one zone would stop buckets"
          description: >-
            Follow the advice of sierradb status, such as to add a node in another zone. With only two zones, this
            alert always fires. See "Zones" in docs/operating/cluster.md.

      - alert: SierraMoveStuck
        expr: >-
          sierradb_move_remaining_bytes > 0
          and sierradb_move_remaining_bytes >= sierradb_move_remaining_bytes offset 5m
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A new replica on {{ $labels.instance }} does not catch up"
          description: >-
            Check the disk and the network of that node, and read its log. See "Stalled moves and erasures" in
            docs/operating/troubleshooting.md.

      - alert: SierraUnserved
        expr: sierradb_unserved_seconds > 10
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Requests wait on {{ $labels.instance }}"
          description: >-
            Run sierradb status with the address of that node. It names the buckets for which clients wait, and
            usually the cause. See "A slow store" in docs/operating/troubleshooting.md.

      - alert: SierraReplicaBehind
        expr: >-
          max by (job, node)
          (label_replace(sierradb_replica_behind_seconds, "node", "$1", "exported_node", "(.+)")) > 30
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.node }} does not keep up"
          description: >-
            Check the disk and the network of that node. Stop no other node until it has caught up.

      - alert: SierraNoVote
        expr: sierradb_buckets_voteless > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not voting: do not stop another node"
          description: >-
            Stop no other node. Check with sierradb status that this node is catching up. If another node is down, start
            it, because this node may be waiting for it.

      - alert: SierraEventsLost
        expr: sierradb_holes + sierradb_partitions_damaged > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "Events are corrupt on {{ $labels.instance }}, and were not repaired"
          description: >-
            Start all nodes that are down, since one may have the only intact replica. Otherwise repair the node from
            the archive or a backup. See "Corrupt events" in docs/operating/troubleshooting.md.

      - alert: SierraBucketFailed
        expr: sierradb_buckets{state!="ok"} > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Buckets of {{ $labels.instance }} are {{ $labels.state }}"
          description: >-
            Read the log of that node. If its buckets are full, make room on the disk. If they are read_only, check
            the disk, and restart the node unless the log says that a file was deleted. If they are damaged, repair
            them. If they are unavailable, follow the advice of sierradb status. See "DISKFULL" in
            docs/operating/troubleshooting.md. See "READONLY" in docs/operating/troubleshooting.md. See "Corrupt
            events" in docs/operating/troubleshooting.md.

      - alert: SierraDiskSlow
        expr: histogram_quantile(0.99, rate(sierradb_sync_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: >-
            Look for other programs that use the disk, and for a limit on its operations in a second (IOPS).

      # Reads are left out, because their duration includes BLOCK. A delay by a user's rate does not count.
      - alert: SierraAppendsSlow
        expr: >
          histogram_quantile(0.9, sum without (command)
            (rate(sierradb_command_duration_seconds_bucket{command=~"E[MT]?APPEND"}[2m]))) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Appends are slow on {{ $labels.instance }}: sierradb status shows an admin the busiest clients"
          description: >-
            Run sierradb status as an admin, and limit the client that asks for too much. If none stands out, check
            the disks. See "A slow store" in docs/operating/troubleshooting.md.

      # A sync that never ends is in no histogram.
      - alert: SierraDiskHangs
        expr: sierradb_sync_waiting_seconds > 10
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "A sync hangs on {{ $labels.instance }}"
          description: >-
            Check the disk and the kernel's log of that machine. The other nodes of a cluster take over its buckets
            meanwhile.

      # Restarts and moves change leaders too, but restarts end sooner.
      - alert: SierraLeadersChange
        expr: >-
          sum by (job) (increase(sierradb_leader_changes_total[15m])) > 0
          unless max by (job) (max_over_time(sierradb_moves[15m])) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Leaders have kept changing for an hour"
          description: >-
            Run sierradb status --all, which has the reason of each bucket's last change. Usually a machine or the
            network is overloaded. See "The log of a cluster" in docs/operating/monitoring.md.

      # A repair at the start is over before the first scrape, so the counter shows no increase.
      - alert: SierraCorruptionRepaired
        expr: >-
          increase(sierradb_repairs_total[1h]) > 0
          or sierradb_repairs_total > 0 and time() - process_start_time_seconds < 3600
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has repaired corruption: check its disk"
          description: >-
            Check the disk and the kernel's log. If this alert comes again, replace the node's disk. See "Corruption"
            in docs/operating/failures.md.

      # For the default of scrub.days, which is 30.
      - alert: SierraScrubOverdue
        expr: sierradb_scrub_age_seconds > 45 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not checked all of its files for 45 days"
          description: >-
            Look for read errors in the node's log. If the node has more than 10 TB, or scrub.days is above 30, a
            complete check can take that long, so raise the threshold of this alert.

      # Replicas that move here fill the disk faster than appends will.
      - alert: SierraDiskFilling
        expr: >-
          predict_linear(sierradb_disk_free_bytes[6h], 3 * 86400) < 0
          unless on (job, instance) max_over_time(sierradb_moves[6h]) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within three days"
          description: >-
            Enlarge the disks, add nodes, or delete events that you no longer need. See "DISKFULL" in
            docs/operating/troubleshooting.md.

      # Moves stop at 80 % of the space that the replicas could take. A single server makes none.
      - alert: SierraDiskTooFullToReplace
        expr: >-
          sierradb_copies_bytes / (sierradb_copies_bytes + sierradb_disk_free_bytes) > 0.7
          and on (job, instance) count by (job, instance) (sierradb_node_up) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Replicas fill more than 70% of the disk of {{ $labels.instance }}"
          description: >-
            Enlarge the disks, add nodes, or delete events that you no longer need. The cluster moves no replica to a
            disk that would then be more than 80% full. So once the replicas fill 80% of this disk, you could replace it
            only with a larger one. See "Disk space" in docs/operating/sizing.md.

      - alert: SierraDiskLow
        expr: sierradb_disk_free_bytes < 2 ^ 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Less than 1 GiB is free on {{ $labels.instance }}"
          description: >-
            Enlarge the disk now. Never delete files from the data directory. See "DISKFULL" in
            docs/operating/troubleshooting.md.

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
          description: >-
            Find the reader on the console's page Consumers, or with ECLUSTER READERS. Read the log of the reader's
            program, and restart that program. See "Stuck readers" in docs/operating/monitoring.md.

      # The range bridges the pauses of a program that is restarted again and again. Only a read model reports a code.
      - alert: SierraConsumerStuck
        expr: >-
          max by (job, user, name, code) (max_over_time(sierradb_reader_failed_seconds[5m])) > 300
          or on (job, user, name)
          max by (job, user, name) (max_over_time(sierradb_reader_stalled_seconds[5m])) > 300
        labels: {severity: ticket}
        annotations:
          summary: >-
            The reader {{ $labels.name }} of {{ $labels.user }}
            {{ with $labels.code }}fails with {{ . }}{{ else }}gets events, and does not get past them{{ end }}
          description: >-
            Run sierradb status as an admin, or open the console. If the reader is a read model, you see the event, the
            error and the remedy. The error STUCK means that you must correct the model. For any other reader, you see
            the first event that it has not got past. Look for that event in the reader's log, and fix its handler. See
            "Stuck readers" in docs/operating/monitoring.md.

      # A node that is cut off hears nothing of the archive, so all have to say so.
      - alert: SierraBackupFailing
        expr: min by (job) (sierradb_backup_failing) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The archive does not work: sierradb status says why"
          description: >-
            Remove the cause that sierradb status names. New events have no backup until then. See "The archive fails"
            in docs/operating/troubleshooting.md.

      # A working archive is up to two intervals old.
      - alert: SierraBackupOld
        expr: >-
          min by (job) (sierradb_backup_age_seconds - 2 * sierradb_backup_interval_seconds) > 900
          unless max by (job) (sierradb_backup_state{state="filling"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive is more than 15 minutes behind: a lost site would lose the events since then"
          description: >-
            If sierradb status shows an error of the archive, remove its cause. Otherwise the upload is slower than
            the appends, and needs more bandwidth. See "The archive fails" in docs/operating/troubleshooting.md.

      - alert: SierraBackupBroken
        expr: max by (job) (sierradb_backup_state{state="broken"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive can't be restored: sierradb status says why"
          description: >-
            Take a directory backup now, with sierradb backup. Then remove the cause that sierradb status names. See
            "The archive fails" in docs/operating/troubleshooting.md.

      - alert: SierraBackupRival
        expr: max by (job) (sierradb_backup_state{state="rival"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Another server runs a copy of this store, and both take appends: sierradb status names its archive"
          description: >-
            Find out which site your clients must use, and stop the other one. See "Several archives in one target" in
            docs/operating/archive.md.

      - alert: SierraBackupUnknown
        expr: min by (job) (sierradb_backup_state{state="unknown"}) > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "No node knows whether the archive can be restored: sierradb status says why"
          description: >-
            Check that the nodes can list and read the target of backup.to, and remove the cause that sierradb status
            names. See "State and warnings" in docs/operating/archive.md.

      - alert: SierraBackupFilling
        expr: max by (job) (sierradb_backup_state{state="filling"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The archive is being filled, and can't be restored yet"
          description: >-
            Wait, and keep your other backups until the archive has its first point. sierradb status shows how much is
            uploaded.

      - alert: SierraBackupStuck
        expr: >-
          max by (job) (sierradb_backup_state{state="filling"}) > 0
          and max by (job) (sierradb_backup_state{state="filling"} offset 15m) > 0
          and max by (job) (sierradb_backup_shipped_ratio) <= max by (job) (sierradb_backup_shipped_ratio offset 15m)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The archive can't be restored yet, and has made no progress in 15 minutes"
          description: >-
            Remove the cause that sierradb status names, and keep your other backups. See "The archive fails" in
            docs/operating/troubleshooting.md.

      # Versioning is a choice, so its warning would never end.
      - alert: SierraBackupWarning
        expr: max by (job, kind) (sierradb_backup_warning{kind!="versions"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The archive has the warning {{ $labels.kind }}: sierradb status says why"
          description: >-
            Remove the cause that sierradb status names. Uploads and restores still work. See "State and warnings" in
            docs/operating/archive.md.

      - alert: SierraBackupOff
        expr: >-
          min by (job) (sierradb_backup_state{state="off"}) > 0
          and min by (job) (min_over_time(sierradb_backup_state{state="off"}[1d])) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The store had an archive, and now no node has backup.to"
          description: >-
            Set backup.to on all nodes again, unless you meant to remove it.

      # The comparison covers more than a day, so that a nightly job raises no alert after its first run.
      - alert: SierraMassTrim
        expr: >-
          sum by (job) (increase(sierradb_trimmed_events_total[1h])) > 10000
          unless sum by (job) (increase(sierradb_trimmed_events_total[1h]))
          <= 2 * sum by (job) (increase(sierradb_trimmed_events_total[25h] offset 1h))
        labels: {severity: ticket}
        annotations:
          summary: "Far more events were trimmed than usual: if that is a mistake, undo it while a backup has them"
          description: >-
            The log of the nodes says who has trimmed what. If that was a mistake, remove the retention policy or stop
            the program, and undo the deletion. See "A wrong deletion" in docs/operating/backup-and-restore.md.

      - alert: SierraDeletedEventsStay
        expr: sierradb_buckets_unswept > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "Deleted events stay in the files of {{ $labels.instance }}: EDELETED says why"
          description: >-
            Send EDELETED with the latest position. Its reply says why that node still has the events, so remove that
            cause. See "A deletion is not done" in docs/operating/troubleshooting.md.

      - alert: SierraDeletionsNearLimit
        expr: sierradb_deletions_memory_bytes > 0.8 * (sierradb_deletions_memory_limit_bytes > 0)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} will soon trim no further streams: raise limits.memory"
          description: >-
            Free disk space on that node, or set limits.memory to six times the metric
            sierradb_deletions_memory_bytes. See "Deletions" in docs/reference/limits.md.

      - alert: SierraRetentionPaused
        expr: sierradb_buckets_retention_paused > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No event expires on {{ $labels.instance }} (clock: {{ $labels.clock }}): sierradb status says what to do"
          description: >-
            Correct the clocks of all nodes first. Then follow the advice of sierradb status. See "Wrong clocks" in
            docs/operating/troubleshooting.md.

      - alert: SierraCommitTimesAhead
        expr: sierradb_commit_time_ahead_seconds > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Timeouts and expiry are late on {{ $labels.instance }}: if its clock is right, send ECLUSTER REWIND"
          description: >-
            Compare the node's clock with the true time. Only if the clock is right, send ECLUSTER REWIND. See "Wrong
            clocks" in docs/operating/troubleshooting.md.

      - alert: SierraGroupBehind
        expr: >-
          max by (job, group) (sierradb_group_lag_seconds) > 600
          and max by (job, group) (sierradb_group_lag_events)
          >= max by (job, group) (sierradb_group_lag_events offset 10m)
          unless max by (job, group) (sierradb_group_paused) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} is behind, and does not catch up"
          description: >-
            Check with EGROUP CONSUMERS that the group has workers, and with EGROUP PENDING whether one of them hangs.
            If its workers are running normally, add more. See "Watch a group" in docs/operating/consumer-groups.md.

      - alert: SierraGroupPaused
        expr: max by (job, group) (max_over_time(sierradb_group_paused[2m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} has been paused for 15 minutes"
          description: >-
            The node that received EGROUP PAUSE has logged who sent it. If that was an operator, send EGROUP RESUME when
            the cause is fixed. If the workers keep pausing it, check the service that they call. See "Pause a group" in
            docs/operating/consumer-groups.md.

      - alert: SierraGroupPostpones
        expr: max by (job, group) (sierradb_group_delayed_seconds) > 3600
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} keeps postponing events that are more than an hour old"
          description: >-
            List the events with EGROUP PENDING, and check what their handler waits for. EGROUP RETRY ends the delays.
            See "Come again later" in docs/guides/consumer-groups.md.

      - alert: SierraGroupFull
        expr: max by (job, group) (sierradb_group_full_buckets) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} is full of delayed events or held streams, and delivers no others"
          description: >-
            Deliver the delayed events now with EGROUP RETRY, and replay or discard the parked events. If your handlers
            postpone every job, as for a deadline, give the group a delay with AFTER instead. See "Come again later" in
            docs/guides/consumer-groups.md.

      - alert: SierraGroupParks
        expr: max by (job, group) (sierradb_group_parked_events) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} has parked events"
          description: >-
            Read the reasons with EGROUP PARKED, fix the worker, and send EGROUP REPLAY. See "Parked events" in
            docs/operating/consumer-groups.md.

      - alert: SierraGroupHolds
        expr: max by (job, group) (sierradb_group_held_streams) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.group }} delivers nothing of the streams that its parked events hold back"
          description: >-
            Replay or discard the events that EGROUP PARKED lists. If the jobs of a stream are independent, send EGROUP
            UPDATE with ONPARK OVERTAKE, so that events which are parked in future don't hold back their streams. See
            "Parked events" in docs/operating/consumer-groups.md.

      - alert: SierraGroupMisses
        expr: delta(max by (job, group) (sierradb_group_missed_events)[1h:1m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Events were deleted before group {{ $labels.group }} had handled them"
          description: >-
            Add workers to the group, or let the retention policy keep events for longer. See "Watch a group" in
            docs/operating/consumer-groups.md.

      - alert: SierraCertificateExpires
        expr: sierradb_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has less than 14 days left"
          description: >-
            Renew the certificate for clients, which the node reloads without a restart. Check the certificates
            between the nodes, too, since no alert covers them. See "TLS" in docs/operating/security.md.

      - alert: SierraCredentialsFailing
        expr: sierradb_credentials_failing > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot use its file of users or its certificate"
          description: >-
            Correct the mistake that the node's log names. The running node still uses the last valid file, but it can't
            start with the faulty one, so correct the file before you restart the node.

      - alert: SierraJournalFailed
        expr: sierradb_journal_failed > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The buckets of {{ $labels.instance }} run without their journal"
          description: >-
            Remove the cause that the node's log names, and restart the node. Appends are slower until then.

      - alert: SierraUsersDiffer
        expr: max by (job) (sierradb_users_differ) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The nodes have different users, so a revoked password may still work"
          description: >-
            Give all nodes the same users file. See "Change and revoke" in docs/operating/security.md.
